package client

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"strconv"

	"github.com/redis/rueidis"
)

// Script is a Lua script that is sent once a server and then called by its
// digest.
type Script struct {
	c *Client
	script
	kind kind
}

// Script returns a script to run on the server. Its keys must all be given to
// Run; in a Redis Cluster they must share a slot.
func (c *Client) Script(source string) *Script {
	return &Script{c: c, script: newScript(source)}
}

// ReadOnly has the script run as one that changes nothing, which the server
// checks: it may then be repeated after a broken link.
func (s *Script) ReadOnly() *Script {
	s.kind = read
	return s
}

// Run runs the script. Arguments are as to Client.Do.
func (s *Script) Run(ctx context.Context, keys []string, args ...any) (Value, error) {
	words := make([]string, len(args))
	for i, a := range args {
		w, err := word(a)
		if err != nil {
			return Value{}, err
		}
		words[i] = w
	}
	m, err := s.call(ctx, s.c, keys, words, s.kind)
	if err == ErrNotFound {
		return Value{}, nil
	}
	return Value{m}, err
}

// script is a source and its digest.
type script struct{ source, sha string }

func newScript(source string) script {
	sum := sha1.Sum([]byte(source))
	return script{source, hex.EncodeToString(sum[:])}
}

// request is the call by digest.
func (s script) request(keys, args []string, k kind) *request {
	return s.form("EVALSHA", s.sha, keys, args, k)
}

// full is the call that brings the source.
func (s script) full(keys, args []string, k kind) *request {
	return s.form("EVAL", s.source, keys, args, k)
}

func (s script) form(name, what string, keys, args []string, k kind) *request {
	if k == read {
		name += "_RO"
	}
	words := make([]string, 0, 2+len(keys)+len(args))
	words = append(words, what, strconv.Itoa(len(keys)))
	words = append(append(words, keys...), args...)
	q := &request{name: name, args: words, keys: len(keys), kind: k, route: -1}
	if len(keys) > 0 {
		q.route = 2
	}
	return q
}

func (s script) call(ctx context.Context, c *Client, keys, args []string, k kind) (rueidis.RedisMessage, error) {
	m, err := c.call(ctx, s.request(keys, args, k))
	if unknownScript(err) {
		m, err = c.call(ctx, s.full(keys, args, k))
	}
	return m, err
}

func (s script) run(ctx context.Context, c *Client, keys, args []string, k kind) error {
	_, err := s.call(ctx, c, keys, args, k)
	return err
}

// unknownScript: the server has not got it, or has lost it since.
func unknownScript(err error) bool {
	var answer *ServerError
	return errors.As(err, &answer) && answer.Code == "NOSCRIPT"
}

package stack

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
)

// The embedded cluster answers over TLS, and only users with a password. Each role has its own
// (package access). A cache from outside is used as its URL says.

// Access is the folder with what lets into the embedded cluster.
func (s *Stack) Access() access.Dir { return access.Dir(filepath.Join(s.Dir, "access")) }

// valueKeys is the file with the keys that values with names of people are encrypted with.
func (s *Stack) valueKeys() string { return filepath.Join(s.Dir, "values.keys") }

// Secured tells whether the cluster asks who comes.
func (s *Stack) Secured() bool { return s.options.Cache == "" && !s.options.Open }

// secure makes the keys and passwords that are not there yet.
func (s *Stack) secure() error {
	if s.options.Open {
		return nil
	}
	if err := access.MakeKeys(s.valueKeys()); err != nil || !s.Secured() {
		return err
	}
	return s.Access().Make(s.options.Space)
}

// accessFlags are what web servers and workers need to use the cache.
func (s *Stack) accessFlags() (flags []string) {
	if !s.options.Open {
		flags = append(flags, "--value-keys", s.valueKeys())
	}
	if s.Secured() {
		flags = append(flags, "--cache-access", string(s.Access()))
	}
	return flags
}

// Scheme begins the URL of the embedded cluster.
func (s *Stack) Scheme() string {
	if s.Secured() {
		return "rediss://"
	}
	return "redis://"
}

// Dial connects to a region's cache as a user of package access.
func (s *Stack) Dial(ctx context.Context, region int, user string, options ...client.Option) (*client.Client, error) {
	return s.dial(ctx, s.Cache(region), user, options...)
}

func (s *Stack) dial(ctx context.Context, url, user string, options ...client.Option) (*client.Client, error) {
	if s.Secured() {
		own, err := s.Access().Options(user)
		if err != nil {
			return nil, err
		}
		options = append(options, own...)
	}
	return client.Dial(ctx, url, options...)
}

// DialNode connects to a node alone.
func (s *Stack) DialNode(ctx context.Context, addr, user string, options ...client.Option) (*client.Client, error) {
	return s.dial(ctx, s.Scheme()+addr, user, append(options, client.WithRouting(client.Single))...)
}

// NewWatch makes a Watch; the node need not be there.
func (s *Stack) NewWatch(addr string) (*Watch, error) {
	if s.options.Cache == "" {
		addr = clusterAddr(addr)
	}
	c, err := s.DialNode(context.Background(), addr, access.Ops, client.WithLazyDial(),
		client.WithTimeouts(500*time.Millisecond, time.Second), client.WithRetry(client.RetryPolicy{Attempts: 1}))
	if err != nil {
		return nil, err
	}
	return &Watch{c}, nil
}

// Shell is the command by which people look into the embedded cluster; "" if there will be none.
func (s *Stack) Shell() string {
	if s.options.Cache != "" {
		return ""
	}
	port := "PORT" // of the first node, when it is there
	if nodes := s.Nodes(); len(nodes) > 0 {
		port = fmt.Sprint(portOf(nodes[0].Addr))
	}
	if !s.Secured() {
		return "redis-cli -p " + port
	}
	return fmt.Sprintf("REDISCLI_AUTH=$(cat %s) redis-cli --user %s --tls --cacert %s -p %s",
		quoted(s.Access().Password(access.Admin)), access.Admin, quoted(s.Access().Certificate()), port)
}

// listenArgs say where a node listens, and whom it lets in.
func (s *Stack) listenArgs(port int, name string) []string {
	files := []string{"--dir", s.NodeDir(name)} // nodes have no files in common
	if !s.Secured() {
		return append(files, "--port", strconv.Itoa(port))
	}
	return append(append([]string{s.Access().Config()}, files...), "--tls-port", strconv.Itoa(port))
}

// mirrorLogin is what MIRROR ADD is told of the user in the other region.
func (s *Stack) mirrorLogin() ([]any, error) {
	if !s.Secured() {
		return nil, nil
	}
	password, err := os.ReadFile(s.Access().Password(access.Mirror))
	return []any{"AUTH", access.Mirror, password}, err
}

// quoted is text as one word of a shell.
func quoted(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool {
		return !strings.ContainsRune("/._-", r) && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

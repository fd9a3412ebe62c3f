package load

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// longValue is the sink for a value that is too long for one command, because a cluster limits
// writes to cluster-max-write, and Redis to proto-max-bulk-len. It sends the value in parts of
// about a megabyte, and waits for each reply. A part whose reply was lost is sent again, so every
// command must be safe to repeat.
type longValue struct {
	l    *Loader
	key  Key
	kind rdb.Kind

	begun   bool                // the key is ours to write
	refusal respconn.ReplyError // the rest of the value is dropped, so that the input stays readable

	words  []string // of the command that is being gathered, without name and key
	bytes  int
	pushed int64              // elements of a list that were sent
	ends   map[int64][]string // fields of a hash, by when they expire
	stream longStream
}

const (
	partBytes = 1 << 20
	partWords = 4000 // Lua passes no more than some thousands to a call
)

// finish completes the key after its value was read with the given result. Like RESTORE, it leaves
// no part of a value that the target refuses or that cannot be read.
func (v *longValue) finish(err error) error {
	defer v.stream.close()
	if errors.Is(err, rdb.ErrEmpty) {
		return nil
	}
	if err == nil {
		err = v.noteRefusal(v.complete())
	}
	if v.begun && (err != nil || v.refusal != "") {
		v.exchange("DEL", v.key.Name) //nolint:errcheck // the first error is reported
	}
	if err != nil {
		return err
	}
	return v.l.settle(v.key, v.refusal, false)
}

func (v *longValue) complete() error {
	err := v.end()
	if err == nil && v.kind == rdb.Stream {
		err = v.sendStream()
	}
	if err != nil || v.key.ExpireAt == 0 {
		return err
	}
	return v.do("PEXPIREAT", v.key.Name, strconv.FormatInt(v.key.ExpireAt, 10))
}

// noteRefusal records an error reply, and returns any other error.
func (v *longValue) noteRefusal(err error) error {
	if v.l.ctx.Err() == nil && errors.As(err, &v.refusal) {
		return nil
	}
	return err
}

// begin makes room for the key, or returns errExists.
func (v *longValue) begin() error {
	if err := v.l.to.Select(v.l.o.Databases.Target(v.key.DB)); err != nil {
		return err
	}
	v.l.o.Writing(v.key)
	name := "EXISTS"
	if v.l.o.Replace {
		name = "DEL"
	}
	r, _, err := v.exchange(name, v.key.Name)
	if err == nil && r.Int > 0 && !v.l.o.Replace {
		return errExists
	}
	v.begun = err == nil
	return err
}

// exchange sends one command. again means that an earlier attempt may have applied it. If the
// target is unreachable, the Loader fails.
func (v *longValue) exchange(words ...string) (reply protocol.Reply, again bool, err error) {
	to := v.l.to
	to.out.Command(words...)
	to.add(&command{key: v.key.Name, slot: slotOf(v.key.Name), done: func(r protocol.Reply, retried bool) error {
		reply, again = r, retried
		return nil
	}})
	if err := to.Flush(); err != nil {
		v.begun = false // a DEL would fail too
		v.l.fail(err)
	}
	if err := context.Cause(v.l.ctx); err != nil {
		return reply, again, err
	}
	if refusal := refusalIn(reply); refusal != "" {
		return reply, again, refusal
	}
	return reply, again, nil
}

// ask is exchange for a part of the value.
func (v *longValue) ask(words ...string) (reply protocol.Reply, again bool, err error) {
	if v.refusal != "" {
		return reply, false, v.refusal
	}
	if !v.begun {
		if err := v.begin(); err != nil {
			return reply, false, err
		}
	}
	return v.exchange(words...)
}

func (v *longValue) do(words ...string) error {
	_, _, err := v.ask(words...)
	return err
}

func (v *longValue) gather(words ...string) error {
	for _, w := range words {
		v.bytes += len(w)
	}
	v.words = append(v.words, words...)
	if v.bytes >= partBytes || len(v.words) >= partWords {
		return v.noteRefusal(v.end())
	}
	return nil
}

// end sends what is gathered.
func (v *longValue) end() error {
	if len(v.words) == 0 {
		return nil
	}
	words := v.words
	v.words, v.bytes = nil, 0
	switch v.kind {
	case rdb.List:
		return v.push(words)
	case rdb.Set:
		return v.do(append([]string{"SADD", v.key.Name}, words...)...)
	case rdb.ZSet:
		return v.do(append([]string{"ZADD", v.key.Name}, words...)...)
	case rdb.Hash:
		return v.set(words)
	case rdb.JSON: // one text, which has no parts that could follow each other
		return v.do("JSON.SET", v.key.Name, "$", words[0])
	}
	return v.stream.spool(words)
}

// push adds to a list. If that was done twice, the list is cut to what it is to have.
func (v *longValue) push(words []string) error {
	v.pushed += int64(len(words))
	n, _, err := v.ask(append([]string{"RPUSH", v.key.Name}, words...)...)
	if err != nil || n.Int == v.pushed {
		return err
	}
	if n.Int < v.pushed {
		return fmt.Errorf("the list holds only %d of the %d elements written. Check that no other client modifies it", n.Int, v.pushed)
	}
	return v.do("LTRIM", v.key.Name, "0", strconv.FormatInt(v.pushed-1, 10))
}

// set adds fields to a hash, and says when they expire.
func (v *longValue) set(words []string) error {
	err := v.do(append([]string{"HSET", v.key.Name}, words...)...)
	for at, fields := range v.ends { // order: each stands for itself
		if err == nil {
			err = v.do(append([]string{"HPEXPIREAT", v.key.Name, strconv.FormatInt(at, 10), "FIELDS", strconv.Itoa(len(fields))}, fields...)...)
		}
	}
	v.ends = nil
	return err
}

// Begin is told of any value but a string.
func (v *longValue) Begin(kind rdb.Kind, _ int) error {
	v.kind = kind
	return nil
}

func (v *longValue) String(text []byte) error {
	for at := 0; at < len(text); at += partBytes {
		if err := v.do("SETRANGE", v.key.Name, strconv.Itoa(at), string(text[at:min(at+partBytes, len(text))])); err != nil {
			return v.noteRefusal(err)
		}
	}
	return nil
}

// Element is one of a list or set.
func (v *longValue) Element(e []byte) error { return v.gather(string(e)) }

// Member is one of a sorted set.
func (v *longValue) Member(m []byte, score float64) error {
	return v.gather(strconv.FormatFloat(score, 'g', 17, 64), string(m))
}

// Field is one of a hash.
func (v *longValue) Field(name, text []byte, expireAt int64) error {
	v.l.fieldExpires(v.key.Name, expireAt)
	if expireAt != 0 {
		if expireAt <= time.Now().UnixMilli() {
			return nil
		}
		if v.ends == nil {
			v.ends = map[int64][]string{}
		}
		v.ends[expireAt] = append(v.ends[expireAt], string(name))
	}
	return v.gather(string(name), string(text))
}

package writerules

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

type call = []string

// conn is a RESP3 connection that collects push messages. An I/O error ends the test.
type conn struct {
	net.Conn
	t       *testing.T
	decoder *protocol.Decoder
	pushes  []protocol.Reply
	db      int
}

func dial(t *testing.T, n *testcluster.Node) *conn {
	t.Helper()
	socket, err := net.Dial("tcp", n.Addr())
	noError(t, err)
	t.Cleanup(func() { socket.Close() })
	c := &conn{Conn: socket, t: t, decoder: protocol.NewDecoder(socket)}
	c.must("HELLO", "3")
	return c
}

func (c *conn) send(calls ...call) {
	var request []byte
	for _, args := range calls {
		request = fmt.Appendf(request, "*%d\r\n", len(args))
		for _, a := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(a), a)
		}
	}
	noError(c.t, c.SetDeadline(time.Now().Add(testcluster.Timeout)))
	_, err := c.Write(request)
	noError(c.t, err)
}

func (c *conn) receive(n int) (replies []protocol.Reply) {
	for len(replies) < n {
		r, err := c.decoder.Read()
		noError(c.t, err)
		if r.Kind == protocol.PushKind {
			c.pushes = append(c.pushes, r)
		} else {
			replies = append(replies, r)
		}
	}
	return replies
}

func (c *conn) pipeline(calls ...call) (replies []protocol.Reply) {
	for chunk := range slices.Chunk(calls, 500) {
		c.send(chunk...)
		replies = append(replies, c.receive(len(chunk))...)
	}
	return replies
}

func (c *conn) do(args ...string) protocol.Reply { return c.pipeline(args)[0] }

// must is do for a call that has to succeed.
func (c *conn) must(args ...string) protocol.Reply {
	c.t.Helper()
	r := c.do(args...)
	if err := errorsIn(r); err != "" {
		c.t.Fatalf("%.80q: %s", args, err)
	}
	return r
}

// in selects a database and returns c.
func (c *conn) in(db int) *conn {
	if c.db != db {
		c.must("SELECT", strconv.Itoa(db))
		c.db = db
	}
	return c
}

// errorsIn returns the text of all errors in the replies, including nested ones.
func errorsIn(replies ...protocol.Reply) (all string) {
	for _, r := range replies {
		if r.Kind == protocol.ErrorKind {
			all += string(r.Str) + "; "
		}
		all += errorsIn(r.Elems...)
	}
	return all
}

// text formats replies for comparisons and messages.
func text(replies ...protocol.Reply) string {
	words := make([]string, len(replies))
	for i, r := range replies {
		switch {
		case r.Kind == protocol.IntKind:
			words[i] = strconv.FormatInt(r.Int, 10)
		case r.Kind == protocol.NullKind:
			words[i] = "nil"
		case len(r.Elems) > 0:
			words[i] = "[" + text(r.Elems...) + "]"
		default:
			words[i] = string(r.Str)
		}
	}
	return strings.Join(words, " ")
}

func noError(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testcluster.Timeout); !done(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

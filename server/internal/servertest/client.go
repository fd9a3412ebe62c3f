// Package servertest has the helpers that the tests of packages server and session share. It does not import
// package server, so that the tests inside that package can use it.
package servertest

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
)

// Client is one connection to a node under test.
type Client struct {
	T    testing.TB
	Conn net.Conn
	Dec  *protocol.Decoder
}

// NewClient returns a Client that closes conn when the test ends.
func NewClient(t testing.TB, conn net.Conn) *Client {
	t.Cleanup(func() { conn.Close() })
	return &Client{t, conn, protocol.NewDecoder(conn)}
}

// Send writes commands without waiting for their replies.
func (c *Client) Send(commands ...string) {
	c.T.Helper()
	var w protocol.Writer
	for _, line := range commands {
		words, ok := protocol.SplitLine(line)
		if !ok {
			c.T.Fatalf("unbalanced quotes: %s", line)
		}
		w.Array(len(words))
		for _, word := range words {
			w.BulkString(word)
		}
	}
	b, _ := w.Bytes()
	if _, err := c.Conn.Write(b); err != nil {
		c.T.Fatal(err)
	}
}

// Reply reads one reply.
func (c *Client) Reply() protocol.Reply {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(SureToCome))
	r, err := c.Dec.Read()
	if err != nil {
		c.T.Fatal(err)
	}
	return r
}

// Do sends a command and reads its reply.
func (c *Client) Do(command string) protocol.Reply {
	c.T.Helper()
	c.Send(command)
	return c.Reply()
}

// Text is a reply's bytes, or redis-cli's form of what has none.
func (c *Client) Text(command string) string {
	c.T.Helper()
	r := c.Do(command)
	if r.Str != nil {
		return string(r.Str)
	}
	return protocol.Format(r)
}

// Expect runs pairs of a command and the text it is to answer.
func (c *Client) Expect(pairs ...string) {
	c.T.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := c.Text(pairs[i]); got != pairs[i+1] {
			c.T.Errorf("%s: got %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

// Silent tells whether nothing arrives for a while.
func (c *Client) Silent(d time.Duration) bool {
	c.Conn.SetReadDeadline(time.Now().Add(d))
	_, err := c.Dec.Read()
	var timeout net.Error
	return err != nil && asTimeout(err, &timeout)
}

// Gone tells whether the server closes the connection, soon.
func (c *Client) Gone() bool {
	c.Conn.SetReadDeadline(time.Now().Add(SureToCome))
	for {
		if _, err := c.Dec.Read(); err != nil {
			var timeout net.Error
			return !asTimeout(err, &timeout)
		}
	}
}

// Info returns one field of INFO.
func (c *Client) Info(field string) string {
	_, rest, _ := strings.Cut(c.Text("INFO everything"), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// Write sends bytes as they are.
func (c *Client) Write(b []byte) {
	c.T.Helper()
	if _, err := c.Conn.Write(b); err != nil {
		c.T.Fatal(err)
	}
}

// AwaitReplies reads replies, and compares them without printing megabytes.
func (c *Client) AwaitReplies(want ...string) {
	c.T.Helper()
	for i, w := range want {
		r := c.Reply()
		got := string(r.Str)
		if r.Str == nil {
			got = protocol.Format(r)
		}
		if got != w {
			c.T.Fatalf("reply %d: %d bytes %.100q, want %d bytes %.100q", i, len(got), got, len(w), w)
		}
	}
}

// Exec runs commands in a transaction and returns the reply of the last one.
func (c *Client) Exec(lines ...string) protocol.Reply {
	c.Do("MULTI")
	for _, line := range lines {
		c.Do(line)
	}
	r := c.Do("EXEC")
	if len(r.Elems) != len(lines) {
		c.T.Fatalf("EXEC: %s", r.Str)
	}
	return r.Elems[len(lines)-1]
}

// SureToCome is how long a test waits for what is sure to come, also on a busy machine.
const SureToCome = 30 * time.Second

func asTimeout(err error, target *net.Error) bool {
	for e := err; e != nil; {
		if n, ok := e.(net.Error); ok {
			*target = n
			return n.Timeout()
		}
		u, ok := e.(interface{ Unwrap() error })
		if !ok {
			return false
		}
		e = u.Unwrap()
	}
	return false
}

// Eventually polls until ok says so.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if ok() {
			return
		}
	}
	t.Errorf("did not happen: %s", what)
}

// FillReplyLane keeps all lanes full for over a minute, or until release is called.
func FillReplyLane(pool *reserve.Pool) (release func()) {
	var turns []*reserve.ReplyTurn
	for i := range 3000 {
		turn := pool.NewReplyTurn(reserve.ReplyLane.Min() / 2 >> (i % 3))
		turn.Request(func(bool) {})
		turns = append(turns, turn)
	}
	return func() {
		for _, turn := range turns {
			turn.Release()
		}
	}
}

package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// patience is how long a client waits for an answer; longer than nodes wait.
const patience = 7 * time.Second

// outcome is what a client knows of a call.
type outcome int

const (
	done    outcome = iota // answered
	nothing                // surely without effect
	unknown                // perhaps done, perhaps done later, perhaps never
	wrong                  // an answer that there must not be
)

// client is a plain connection to one node.
type client struct {
	conn  net.Conn
	in    *protocol.Decoder
	waits time.Duration // for a reply

	hasScript bool // appendScript has run on this connection
}

func dial(addr string) (*client, error) {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return nil, err
	}
	return &client{conn: conn, in: protocol.NewDecoder(conn), waits: patience}, nil
}

func (c *client) close() { c.conn.Close() }

func encode(words ...string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, w := range words {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b
}

// do sends one command and reads its answer; an error leaves the connection of no use.
func (c *client) do(words ...string) (protocol.Reply, error) {
	r, err := c.pipeline([][]string{words})
	if err != nil {
		return protocol.Reply{}, err
	}
	return r[0], nil
}

// pipeline sends commands together; fewer answers than commands come with an error.
func (c *client) pipeline(commands [][]string) (replies []protocol.Reply, err error) {
	var b []byte
	for _, words := range commands {
		b = append(b, encode(words...)...)
	}
	c.conn.SetDeadline(time.Now().Add(c.waits))
	if _, err := c.conn.Write(b); err != nil {
		return nil, err
	}
	for range commands {
		r, err := c.in.Read()
		if err != nil {
			return replies, err
		}
		replies = append(replies, r)
	}
	return replies, nil
}

// judge says what an answer means for the call.
func judge(r protocol.Reply, err error) outcome {
	if err != nil {
		return unknown
	}
	if r.Kind != protocol.ErrorKind && r.Kind != protocol.BlobErrKind {
		return done
	}
	if "!"+string(r.Str) == noKey { // RENAME had nothing to do
		return done
	}
	code, _, _ := strings.Cut(string(r.Str), " ")
	switch code {
	case "CLUSTERDOWN", "LOADING", "TRYAGAIN", "MOVED", "ASK", "MASTERDOWN", "MISCONF", "UNBLOCKED":
		return nothing
	case "UNKNOWNOUTCOME":
		return unknown
	case "EXECABORT":
		return nothing
	}
	return wrong
}

var errWrong = errors.New("an answer that there must not be")

// text is an answer as it is noted; "" for none.
func text(r protocol.Reply) string {
	if len(r.Elems) > 0 {
		return protocol.Format(r)
	}
	if r.Kind == protocol.IntKind {
		return fmt.Sprint(r.Int)
	}
	return string(r.Str)
}

func newReader(b []byte) *bytes.Reader { return bytes.NewReader(b) }

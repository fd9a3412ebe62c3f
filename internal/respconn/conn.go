// Package respconn is the client side of one RESP connection. The command-line tools, MIGRATE and
// mirrors use it to talk to other servers.
//
// A Conn encodes commands, decodes replies and enforces timeouts. The caller dials, and so chooses
// TLS and the source address. The caller also decides what to retry: unlike the SDK in package client,
// a Conn never reconnects or resends, so the caller knows exactly which commands got a reply.
package respconn

import (
	"bytes"
	"cmp"
	"net"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// OutagePrefix precedes the precise error when a cluster reports an outage as a standalone Redis would.
const OutagePrefix = "LOADING The dataset is unavailable: "

// ReplyError is the text of an error reply. The connection remains usable after it.
type ReplyError string

// Error returns the reply without its leading "-".
func (e ReplyError) Error() string { return string(e) }

// Conn is a connection to a server. Only Close may be called concurrently with other methods.
type Conn struct {
	conn net.Conn
	dec  *protocol.Decoder
}

// New returns a Conn that owns conn. It has no timeout until the caller sets one.
func New(conn net.Conn) *Conn {
	return &Conn{conn: conn, dec: protocol.NewDecoder(conn)}
}

// NewWithStallTimeout returns a Conn whose reads and writes fail when neither has made progress for
// timeout. A slow transfer may take any time. SetTimeout and SetReadTimeout have no effect on it.
func NewWithStallTimeout(conn net.Conn, timeout time.Duration) *Conn {
	return New(&progressConn{Conn: conn, timeout: timeout})
}

// AuthCommand returns the AUTH command for the credentials, or nil if the password is empty.
func AuthCommand(user, password string) []string {
	switch {
	case password == "":
		return nil
	case user == "":
		return []string{"AUTH", password}
	}
	return []string{"AUTH", user, password}
}

// SetTimeout makes all reads and writes fail once d has passed, counted from now.
func (c *Conn) SetTimeout(d time.Duration) {
	c.conn.SetDeadline(time.Now().Add(d)) //nolint:errcheck // the next read or write fails too
}

// SetReadTimeout is like SetTimeout, but applies only to reads.
func (c *Conn) SetReadTimeout(d time.Duration) {
	c.conn.SetReadDeadline(time.Now().Add(d)) //nolint:errcheck // the next read fails too
}

// Do sends a command and returns the result of Receive.
func (c *Conn) Do(args ...string) (protocol.Reply, error) {
	if err := c.Send(args...); err != nil {
		return protocol.Reply{}, err
	}
	return c.Receive()
}

// Send writes a command without waiting for its reply.
func (c *Conn) Send(args ...string) error {
	var w protocol.Writer
	w.Command(args...)
	encoded, _ := w.Bytes()
	return c.SendEncoded(encoded)
}

// SendEncoded writes commands that are already encoded, without copying them.
func (c *Conn) SendEncoded(commands []byte) error {
	_, err := c.conn.Write(commands)
	return err
}

// Receive reads the next reply. For an error reply it returns both the reply and a ReplyError.
func (c *Conn) Receive() (protocol.Reply, error) {
	r, err := c.ReceiveAny()
	if err == nil && r.Kind == protocol.ErrorKind {
		err = ReplyError(r.Str)
	}
	return r, err
}

// ReceiveAny reads the next reply, and treats an error reply like any other. It removes an OutagePrefix.
func (c *Conn) ReceiveAny() (protocol.Reply, error) {
	r, err := c.dec.Read()
	if r.Kind == protocol.ErrorKind {
		r.Str = bytes.TrimPrefix(r.Str, []byte(OutagePrefix))
	}
	return r, err
}

// Pipeline writes n encoded commands and passes each reply to handle, error replies included. It reads
// while it writes, because a server may stop reading until its replies are consumed.
//
// Pipeline returns the first error. It continues after an error from handle, so that the connection
// remains usable. A failed read closes the connection.
func (c *Conn) Pipeline(commands []byte, n int, handle func(i int, r protocol.Reply) error) error {
	written := make(chan error, 1)
	go func() { written <- c.SendEncoded(commands) }()
	var first error
	for i := range n {
		r, err := c.ReceiveAny()
		if err != nil {
			c.Close() // unblocks the writer
			<-written
			return cmp.Or(first, err)
		}
		first = cmp.Or(first, handle(i, r))
	}
	return cmp.Or(first, <-written)
}

// Detach clears the timeouts and returns the underlying connection. All replies must have been
// received, and c must not be used afterwards.
func (c *Conn) Detach() (net.Conn, error) { return c.conn, c.conn.SetDeadline(time.Time{}) }

// Close closes the connection, which interrupts any blocked read or write.
func (c *Conn) Close() error { return c.conn.Close() }

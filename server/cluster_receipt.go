package server

import (
	"io"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
)

// receiptPoll is the interval at which a receipt checks its socket.
const receiptPoll = 5 * time.Millisecond

// receipt is the wait for the TCP acknowledgment of a pop's reply, after the client has stopped sending. A client
// that has half-closed acknowledges the reply. A client that has exited looks the same until it answers the reply
// with a reset, and the element is then put back.
type receipt struct {
	pending
	cmd      *command.Command
	args     [][]byte
	popped   protocol.Writer
	deadline time.Time
	wasReset bool // before the reply was written
}

// needsReceipt reports whether the reply of cmd may carry elements to a client that no longer exists.
func (s *session) needsReceipt(cmd *command.Command) bool {
	return s.hungUp && isBlockingPop(cmd) && !s.srv.runsInline
}

// awaitReceipt suspends the session. It returns reply, which the caller must then write.
func (s *session) awaitReceipt(cmd *command.Command, args [][]byte, reply []byte) []byte {
	r := &receipt{cmd: cmd, args: copyArgs(args), deadline: time.Now().Add(s.srv.callTimeout())}
	r.session, r.work = s, r
	r.popped.Raw(reply)
	_, r.wasReset = s.conn.Delivery()
	s.suspend(&r.pending)
	s.conn.Post(r.poll)
	return reply
}

func (r *receipt) poll(c *network.Conn) {
	switch outstanding, reset := c.Delivery(); {
	case r.wasReset || reset && outstanding:
		c.Kill(io.EOF)
	case outstanding && time.Now().Before(r.deadline):
		time.AfterFunc(receiptPoll, func() { c.Post(r.poll) })
	default:
		r.finish(c)
	}
}

// closed puts the element back if the client has rejected the reply. After any other error, it may still arrive.
func (r *receipt) closed(err error) {
	if s := r.session; err == io.EOF {
		s.srv.mode.putBack(int(s.db.Load()), r.cmd, r.args, &r.popped)
	}
}

func (*receipt) reply(*network.Conn) {}
func (*receipt) abandon()            {}

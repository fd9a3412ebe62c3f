package server

import (
	"io"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// deliveryPoll is the interval at which a popDelivery checks its socket.
const deliveryPoll = 5 * time.Millisecond

// popDelivery is the wait for the TCP acknowledgment of a pop's reply, after the client has stopped sending. A client
// that has half-closed acknowledges the reply. A client that has exited looks the same until it answers the reply
// with a reset, and the element is then put back.
type popDelivery struct {
	pending
	cmd      *command.Command
	args     [][]byte
	popped   protocol.Writer
	deadline time.Time
	wasReset bool // before the reply was written
}

// checksDelivery reports whether the reply of cmd may carry elements to a client that no longer exists.
func (s *session) checksDelivery(cmd *command.Command) bool {
	return s.wait.hungUp && isBlockingPop(cmd) && !s.srv.runsInline
}

// awaitDelivery suspends the session. It returns reply, which the caller must then write.
func (s *session) awaitDelivery(cmd *command.Command, args [][]byte, reply []byte) []byte {
	r := &popDelivery{cmd: cmd, args: copyArgs(args), deadline: time.Now().Add(s.srv.callTimeout())}
	r.session, r.work = s, r
	r.popped.Raw(reply)
	_, r.wasReset = s.conn.Delivery()
	s.wait.call.Store(&r.pending)
	s.park(forDelivery, nil, stats.Nanotime())
	s.conn.Post(r.poll)
	return reply
}

func (r *popDelivery) poll(c *network.Conn) {
	switch outstanding, reset := c.Delivery(); {
	case r.wasReset || reset && outstanding:
		c.Kill(io.EOF)
	case outstanding && time.Now().Before(r.deadline):
		time.AfterFunc(deliveryPoll, func() { c.Post(r.poll) })
	default:
		r.finish(c)
	}
}

// closed puts the element back if the client has rejected the reply. After any other error, it may still arrive.
func (r *popDelivery) closed(err error) {
	if s := r.session; err == io.EOF {
		s.srv.mode.putBack(int(s.db.Load()), r.cmd, r.args, &r.popped)
	}
}

func (*popDelivery) reply(*network.Conn) {}
func (*popDelivery) abandon()            {}

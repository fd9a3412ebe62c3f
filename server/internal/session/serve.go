package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// connHandler is one listener's use of its connections: network calls it, and it calls
// nothing back but Conn's methods.
type connHandler struct{ srv *Service }

// Handler returns the handler of a port's connections. It returns nil if the node has no such port.
func (srv *Service) Handler(port batch.Port) network.Handler {
	switch {
	case port == batch.ClientPort:
		return connHandler{srv}
	case srv.clustered:
		return clusterListener{connHandler{srv}, port}
	}
	return nil
}

// Opened makes the session of a new connection.
func (d connHandler) Opened(c *network.Conn) (any, []byte) {
	return d.srv.newSession(c, batch.ClientPort), d.srv.ProtectedModeRefusal(c)
}

// Serve parses, admits and runs the commands that arrived, and then hands over their replies.
func (d connHandler) Serve(c *network.Conn, in []byte) (used int) {
	s := c.Session.(*session)
	if s.wait.reason() != notWaiting && !s.tryResume() {
		return 0
	}
	l := d.srv.enter(c)
	l.iteration.Add(1)
	defer l.iteration.Add(1)
	defer d.srv.leave(c, l)
	l.beginServe(s)
	mark := c.Out().Mark()
	used = s.serve(l, in)
	l.endServe(s, mark, used, len(in))
	return used
}

// HungUp applies the hang-up rule of the session's wait.
func (d connHandler) HungUp(c *network.Conn) (keep bool) {
	s := c.Session.(*session)
	s.wait.hungUp = true
	return s.interrupt(s.wait.rule().hangUp)
}

// AllowsBacklog keeps the memory for long pipelines from clients that have not logged in.
func (d connHandler) AllowsBacklog(c *network.Conn) bool {
	return c.Session.(*session).is(authenticated)
}

// Closed ends the session.
func (d connHandler) Closed(c *network.Conn, _ error) { c.Session.(*session).close() }

// serve takes whole commands from in until it is used up, or the session has to
// wait, or others' turn has come.
func (s *session) serve(l *execContext, in []byte) (used int) {
	used = min(int(s.answered), len(in))
	s.answered -= int32(used)
	for {
		if long := s.long.Load(); long != nil {
			if used += s.serveLong(l, long, in[used:]); s.long.Load() != nil {
				break
			}
		}
		if used += s.serveShort(l, in[used:]); s.long.Load() == nil {
			break
		}
	}
	s.showLastCommand(l)
	return used
}

// serveShort is serve until a command has a long argument that is still to come.
func (s *session) serveShort(l *execContext, in []byte) (used int) {
	for used < len(in) && s.conn.More() {
		c, err := l.readAhead.Take(&s.parser, in[used:], s.limits(), s.srv.table, l.call.DB)
		confirming := s.push.Confirming()
		if (l.pipeline != nil || confirming) && (err != nil || c.Size == 0) { // it is read again after the wait
			s.parser.Reset()
			break
		}
		if err != nil {
			return s.abort(l, len(in), err)
		}
		if c.Size == 0 {
			used = s.receiveRest(l, in, used)
			break
		}
		l.following = in[used+c.Size:]
		if s.viaSentinel.inspects() && s.awaitsHandshake(c.Args, l.following) {
			s.parser.Reset()
			break
		}
		taken := true
		switch {
		case len(c.Args) == 0:
		case confirming:
			taken = s.dispatchUnconfirmed(l, c.Args)
		default:
			taken = s.dispatch(l, c.Args)
		}
		if !taken {
			s.parser.Reset()
			break
		}
		if l.pipeline != nil && l.pipeline.endsWithPop() {
			l.pipeline.popSize = c.Size
			s.parser.Reset()
			break
		}
		if c.Size > l.largeRequest {
			s.noteLargeRequest(l, c)
		}
		s.dispatched(l)
		used += c.Size
	}
	l.following = nil
	l.readAhead.Drop(&s.parser)
	s.endRun(l)
	if s.push.Confirming() {
		s.awaitConfirmations()
	}
	return used
}

// receiveRest decides when and where the rest of the incomplete command at in[used:] is read. It returns the new
// value of used.
func (s *session) receiveRest(l *execContext, in []byte, used int) int {
	text := in[used:]
	announced, projected := s.incoming(nil, int64(s.parser.Need())), request.ProjectedSize(&s.parser, text)

	switch {
	case s.awaitsTurnToRead(l, used), s.awaitClaim(s.claim.Receive(announced, text, projected, l.begun != nil)) != nil: // it stays in the socket
	case s.awaitsLong(text):
		s.beginLong(text)
	case s.needsSpool(text, 0):
		s.beginLong(text)
		return len(in) - s.beginSpool(s.long.Load(), text)
	default:
		s.conn.Expect(s.parser.Need())
	}
	return used
}

// showLastCommand shows CLIENT LIST what ran last.
func (s *session) showLastCommand(l *execContext) {
	if cmd := l.call.Cmd; cmd != s.last.Load() {
		s.last.Store(cmd)
	}
}

// requestLimits are what the parser allows clients that proved who they are,
// and the others.
type requestLimits struct{ known, unknown protocol.Limits }

// SetMaxBulk applies proto-max-bulk-len to the requests of clients.
func (srv *Service) SetMaxBulk(bytes int) {
	srv.limits.Store(&requestLimits{
		known:   protocol.Limits{MaxBulk: bytes},
		unknown: protocol.Limits{Unauthenticated: true},
	})
}

// limits are what one command may ask for.
func (s *session) limits() *protocol.Limits {
	if s.is(authenticated) {
		return &s.srv.limits.Load().known
	}
	return &s.srv.limits.Load().unknown
}

// abort answers bytes that are no RESP; nothing behind them can be understood.
func (s *session) abort(l *execContext, all int, err error) int {
	l.times.End()
	l.out.Error(err)
	s.srv.stats.Errors.Add(l.out.LastErrorCode())
	s.conn.CloseAfterFlush()
	return all
}

// close forgets what the server holds for the session.
func (s *session) close() {
	if s.is(monitoring) {
		s.srv.monitors.Remove(s.conn)
	}
	s.wait.set(&s.srv.waits, notWaiting, nil, stats.Nanotime()) // resume would write to a connection that its loop may still read
	s.releaseTurn()
	s.claim.Close()
	s.batch.Discard()
	s.push.Close()
	if !s.onWorker() { // otherwise the worker still uses the memory
		s.claim.Finish()
	}
	if long := s.long.Swap(nil); long != nil {
		long.closeSpool()
		long.Release()
	}
	if r := s.replica.Load(); r != nil {
		r.Left()
	}
	if p := s.wait.call.Load(); p != nil {
		p.abandon()
	}
}

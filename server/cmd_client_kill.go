package server

import (
	"errors"

	"github.com/cachedserver/cached/server/engine"
)

// Reasons that the server gives for closing a connection.
var (
	errKilled  = errors.New("server: killed by CLIENT KILL")
	errEvicted = errors.New("server: client evicted because client buffers exceed maxmemory-clients")
	errAttack  = errors.New("server: cross-protocol request")
)

// clientKill has two forms: the old one names an address and may hit the caller
// itself, the new one has filters and answers how many were hit.
func (s *session) clientKill(c *engine.Call) {
	r := filterReader{srv: s.srv, now: c.Now}
	args := c.Args[2:]
	if len(args) == 1 {
		if err := r.readOption("ADDR", false, args[0]); err != nil || s.kill(&r.clientFilter) == 0 {
			c.Out.Error(errNoSuchClient)
			return
		}
		c.Out.OK()
		return
	}
	r.skipMe = true
	if err := r.read(args); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Int(int64(s.kill(&r.clientFilter)))
}

// kill closes the sessions that fit, the caller's own when its reply is sent, and the
// connection to a master, which is then made again.
func (s *session) kill(f *clientFilter) (n int) {
	for _, o := range s.srv.sessions() {
		switch {
		case !f.fits(o.connected()), o == s && f.skipMe:
			continue
		case o == s:
			s.set(closing)
		default:
			o.conn.Kill(errKilled)
		}
		n++
	}
	l := s.srv.master.current()
	if l != nil && l.Break(func(remote, local string) bool { return f.fits(connected{remote, local, classMaster, nil}) }) {
		n++
	}
	return n
}

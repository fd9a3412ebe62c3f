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
	filter := c.Args[2:]
	byAddress := len(filter) == 1
	if byAddress {
		filter = [][]byte{[]byte("ADDR"), filter[0]}
	}
	r := filterReader{srv: s.srv, now: c.Now}
	r.skipMe = !byAddress
	if err := r.read(filter); err != nil {
		c.Out.Error(err)
		return
	}
	n := s.srv.killClients(&r.clientFilter, s)
	if s.coversAllNodes(c.Cmd) && (n == 0 || !byAddress) {
		n += s.srv.killClientsElsewhere(filter)
	}
	switch {
	case !byAddress:
		c.Out.Int(int64(n))
	case n == 0:
		c.Out.Error(errNoSuchClient)
	default:
		c.Out.OK()
	}
}

// killClients closes the sessions that fit, the caller's own when its reply is sent, and the
// connection to a master, which is then made again. caller is nil if it is on another node.
func (srv *Server) killClients(f *clientFilter, caller *session) (n int) {
	for _, o := range srv.sessions() {
		switch {
		case !f.fits(o.connected()), o == caller && f.skipMe:
			continue
		case o == caller:
			o.set(closing)
		default:
			o.conn.Kill(errKilled)
		}
		n++
	}
	l := srv.master.Link()
	if l != nil && l.Break(func(remote, local string) bool { return f.fits(connected{remote, local, classMaster, nil}) }) {
		n++
	}
	return n
}

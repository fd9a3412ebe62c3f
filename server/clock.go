package server

import "time"

// now is the node's clock: the machine's, moved by Advance. It gives commands, expiry and
// leases their time; timeouts of connections stay on the machine's.
func (srv *Server) now() time.Time {
	wall := time.Now
	if srv.o.WallClock != nil {
		wall = srv.o.WallClock
	}
	return wall().Add(time.Duration(srv.clockOffset.Load()) * time.Millisecond)
}

// Now is the node's clock.
func (srv *Server) Now() time.Time { return srv.now() }

// Advance moves the node's clock forward, so that tests need not wait for what expires.
func (srv *Server) Advance(d time.Duration) { srv.clockOffset.Add(d.Milliseconds()) }

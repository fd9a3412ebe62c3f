package server

import (
	"net/netip"
	"time"

	"github.com/cachedserver/cached/server/network"
)

// guardHandshakes counts and logs failed TLS handshakes.
func (srv *Server) guardHandshakes(o *network.Options) {
	l := &srv.handshakes
	o.HandshakeFailed = func(from netip.Addr, err error) {
		if n := l.Failed(from, time.Now()); n > 0 {
			srv.logger.Warn("TLS handshake with a client failed (logged at most once per minute per address)",
				"client", from.String(), "err", err, "failed_since_last_line", n)
		}
	}
}

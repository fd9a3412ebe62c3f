package server

import (
	"net/netip"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/ratelimit"
)

// rejected are those who were refused: for wrong passwords or failed TLS handshakes. Refused
// nodes are counted by the bus.
type rejected struct {
	logins, handshakes ratelimit.Limiter
}

// addressOf is a client's, invalid on a Unix socket, whose clients are never slowed down.
func addressOf(remote string) netip.Addr {
	ap, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr()
}

// checkLoginDelay has a session wait before a password that it gives is looked at, the longer the more
// of its address were wrong.
func (s *session) checkLoginDelay(cmd *command.Command, args [][]byte) error {
	if s.is(slowed) { // and has waited
		s.clear(slowed)
		return nil
	}
	from := addressOf(s.conn.RemoteAddr())
	if !from.IsValid() || !s.givesSecret(cmd, args) {
		return nil
	}
	now := time.Now()
	delay := s.srv.rejected.logins.Delay(from, now)
	if s.inMulti() {
		s.srv.rejected.logins.Failed(from, now) // EXEC runs many at once, and asks nobody
	}
	if delay == 0 {
		return nil
	}
	s.set(slowed)
	s.conn.Park()
	time.AfterFunc(delay, s.conn.Wake)
	return errWait
}

// givesSecret tells whether a command has an argument that nobody may see.
func (s *session) givesSecret(cmd *command.Command, args [][]byte) bool {
	secret := s.srv.locals[cmd.ID()].secret
	if secret == nil {
		return false
	}
	i := 0
	return slices.ContainsFunc(args, func([]byte) bool { i++; return secret(s, args, i-1) })
}

// loginFailed counts a wrong password, and logs some of them. A name that no user has is not
// logged: it may be a password in the wrong place.
func (srv *Server) loginFailed(remote, name string) {
	n := srv.rejected.logins.Failed(addressOf(remote), time.Now())
	if n == 0 {
		return
	}
	if srv.users.Lookup(name) == nil {
		name = "(unknown)"
	}
	srv.logger.Warn("authentication failed (logged at most once per minute per address)", "client", remote, "user", name, "failed_since_last_line", n)
}

// guardHandshakes has failed TLS handshakes counted, logged and slowed down.
func (srv *Server) guardHandshakes(o *network.Options) {
	l := &srv.rejected.handshakes
	o.HandshakeDelay = func(from netip.Addr) time.Duration { return l.Delay(from, time.Now()) }
	o.HandshakeFailed = func(from netip.Addr, err error) {
		if n := l.Failed(from, time.Now()); n > 0 {
			srv.logger.Warn("TLS handshake with a client failed (logged at most once per minute per address)",
				"client", from.String(), "err", err, "failed_since_last_line", n)
		}
	}
}

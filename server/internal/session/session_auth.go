package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/network"
)

// This file has the per-session checks that dispatch calls. Package auth makes the decisions.

// user returns the user that the session is logged in as.
func (s *session) user() *acl.User { return s.caller.Identity().User }

// limited reports whether the user's permissions need checking. Every command calls it.
func (s *session) limited() bool { return !s.user().Rules().Unlimited() }

// may reports whether the user may make a call in the database of its next command.
func (s *session) may(cmd *command.Command, args [][]byte) bool {
	return auth.Allowed(s.user(), s.batch.NextDB(), cmd, args)
}

// forbid logs a call that may has rejected, and returns its error reply.
func (s *session) forbid(cmd *command.Command, args [][]byte, now int64) error {
	return s.srv.auth.Deny(authConn{s}, s.batch.NextDB(), cmd, args, now)
}

// forbidQueued returns an error if a command in EXEC is no longer allowed.
func (s *session) forbidQueued(exec *engine.Call, cmd *command.Command, args [][]byte) error {
	if !s.limited() {
		return nil
	}
	return s.srv.auth.CheckQueued(authConn{s}, exec.DB.Index(), cmd, args, exec.Now)
}

// forbidScript returns an error if the script that the given call runs may not call a command.
func (s *session) forbidScript(script *engine.Call, cmd *command.Command, args [][]byte) error {
	if !s.limited() {
		return nil
	}
	return s.srv.auth.CheckScripted(authConn{s}, script, cmd, args)
}

// login authenticates the session with credentials from call c.
func (s *session) login(c *engine.Call, name, password []byte) error {
	if !s.srv.auth.Login(authConn{s}, c, string(name), password) {
		return s.srv.unsure(protocol.ErrWrongPass)
	}
	if s.takesLastConnections() {
		s.set(closing)
		s.conn.CloseAfterFlush()
		return protocol.ErrMaxClients
	}

	s.set(authenticated)
	c.DB.Select(s.caller.DB()) // for the rest of a transaction
	return nil
}

// lastConnectionsDivisor gives the share of maxclients that no application can fill by itself.
const lastConnectionsDivisor = 10

// takesLastConnections reports whether the node is nearly full, and the session's user is confined to some databases
// and has more connections than are free.
func (s *session) takesLastConnections() bool {
	if s.user().Rules().MayUseAll() {
		return false
	}

	limit := int(s.srv.config.Int("maxclients"))
	free, own := limit-s.srv.net.Len(), 0
	if free > limit/lastConnectionsDivisor {
		return false
	}

	for _, other := range s.srv.sessions() {
		if other != s && other.user() == s.user() {
			own++
		}
	}
	return own > free
}

// loginByCertificate authenticates a new session if its TLS certificate names a user.
func (s *session) loginByCertificate() {
	if s.srv.auth.LoginByCertificate(authConn{s}, s.conn) {
		s.set(authenticated)
	}
}

// checkLoginDelay suspends a session that sends a password while failed logins are being throttled.
func (s *session) checkLoginDelay(cmd *command.Command, args [][]byte) error {
	if s.wait.ended == forLogin { // it has already waited
		s.wait.ended = notWaiting
		return nil
	}
	user, password, given := credentialsOf(cmd, args)
	if !given {
		return nil
	}
	delay := s.srv.auth.LoginDelay(authConn{s}, string(user), password)
	if delay == 0 {
		return nil
	}
	s.parkFor(forLogin, delay)
	return errWait
}

// credentialsOf returns the user name and password that a call of AUTH or HELLO would check.
func credentialsOf(cmd *command.Command, args [][]byte) (user, password []byte, given bool) {
	switch cmd.FullName() {
	case "auth":
		return userOfAuth(args), args[len(args)-1], true
	case "hello":
		h, _ := parseHello(args[1:]) // the handler reports the error
		return h.user, h.password, h.password != nil
	}
	return nil, nil, false
}

// audit records an administrative command before it runs. It skips replicas, which send one every second.
func (s *session) audit(cmd *command.Command, args [][]byte) {
	if !cmd.Is(command.Admin) || s.replica.Load() != nil || !s.srv.auth.Auditing() {
		return
	}
	var subjects []string
	if names := s.srv.locals[cmd.ID()].names; names != nil {
		subjects = names(s, args)
	}
	s.srv.auth.AuditCommand(authConn{s}, cmd, subjects)
}

// auditRejected records a command that a check has denied. An unauthenticated client is recorded only
// once, so that it cannot flood the log.
func (s *session) auditRejected(cmd *command.Command, err error) {
	switch {
	case cmd == nil:
	case err == errDebugOff:
		s.srv.auth.AuditDenied(authConn{s}, cmd, "disabled")
	case err == protocol.ErrNoAuth && !s.is(reported):
		s.set(reported)
		s.srv.auth.AuditDenied(authConn{s}, cmd, "not logged in")
	}
}

// ProtectedModeRefusal returns the reply for a new connection that protected mode keeps out, or nil.
func (srv *Service) ProtectedModeRefusal(c *network.Conn) []byte {
	if err := srv.auth.CheckProtectedMode(c); err != nil {
		return refusalOf(err)
	}
	return nil
}

// refusalOf encodes the error for a connection that is refused before its first command.
func refusalOf(err error) []byte {
	var w protocol.Writer
	w.Error(err)
	b, _ := w.Bytes()
	return b
}

// mayRun reports whether the user's rights allow a command. See acl.Words for its form.
func (s *session) mayRun(words string) bool {
	db, args := acl.Words(words)
	cmd, err := s.srv.table.Resolve(args)
	return err == nil && auth.Allowed(s.user(), db, cmd, args)
}

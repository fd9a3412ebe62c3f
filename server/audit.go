package server

import (
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
)

// With audit-log the node's log tells of each administrative command before it runs, so that
// nobody gets past it by hanging up or by ending the node, and of each command that was denied:
// who, from where, and what. Of arguments it shows names of users and settings, never a value
// or a key.

// audit tells of a command that is about to run, if it is one for operators. What a replica
// reports each second is none.
func (s *session) audit(cmd *command.Command, args [][]byte) {
	if cmd.Is(command.Admin) && s.replica.Load() == nil && s.srv.config.Bool("audit-log") {
		s.srv.logger.Info("audit: command", "user", s.user().Name(), "client", s.conn.RemoteAddr(),
			"command", cmd.FullName(), "of", strings.Join(s.subjects(cmd, args), " "))
	}
}

// auditDenied tells of a command that was not run, and why.
func (s *session) auditDenied(cmd *command.Command, why string) {
	if s.srv.config.Bool("audit-log") {
		s.srv.logger.Info("audit: denied", "user", s.user().Name(), "client", s.conn.RemoteAddr(), "command", cmd.FullName(), "reason", why)
	}
}

// auditCertificate tells of a client's certificate that names nobody who may log in.
func (s *session) auditCertificate(name string) {
	if s.srv.config.Bool("audit-log") {
		s.srv.logger.Info("audit: denied", "user", name, "client", s.conn.RemoteAddr(), "reason", acl.ByCertificate.String())
	}
}

// auditRejected tells of a command that a check refused for the client's sake. One that has not
// logged in is told of once: it can send a million.
func (s *session) auditRejected(cmd *command.Command, err error) {
	switch {
	case cmd == nil:
	case err == errDebugOff:
		s.auditDenied(cmd, "disabled")
	case err == protocol.ErrNoAuth && !s.is(reported):
		s.set(reported)
		s.auditDenied(cmd, "not logged in")
	}
}

// subjects are the names that a command is about, as far as its row tells them.
func (s *session) subjects(cmd *command.Command, args [][]byte) []string {
	names := s.srv.locals[cmd.ID()].names
	if names == nil {
		return nil
	}
	return names(s, args)
}

// namedUsers are the users that ACL SETUSER and DELUSER change.
func namedUsers(_ *session, args [][]byte) []string {
	if argv.Is(args[1], "SETUSER") {
		return argv.Strings(args[2:3]) // rules follow, with passwords
	}
	return argv.Strings(args[2:])
}

// namedSettings are those that CONFIG SET changes. What is no setting may be a value in the
// wrong place.
func namedSettings(caller *session, args [][]byte) (names []string) {
	for i := 2; i < len(args); i += 2 {
		if name := string(args[i]); caller.srv.config.Known(name) {
			names = append(names, name)
		}
	}
	return names
}

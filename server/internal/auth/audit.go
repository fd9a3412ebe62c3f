package auth

import (
	"strings"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
)

// With audit-log, the server log records every denied command and every administrative command. A command
// is logged before it runs, so a client cannot avoid the record by disconnecting or stopping the node.
// Records contain the names of users and settings, but never keys or values.

// Auditing reports whether audit-log is enabled.
func (a *Authority) Auditing() bool { return a.config.Bool("audit-log") }

// AuditCommand records an administrative command that is about to run. subjects are the names that it
// acts on. The caller checks Auditing first, to avoid collecting them in vain.
func (a *Authority) AuditCommand(conn Conn, cmd *command.Command, subjects []string) {
	a.logger.Info("audit: command", "user", conn.User().Name(), "client", conn.RemoteAddr(),
		"command", cmd.FullName(), "of", strings.Join(subjects, " "))
}

// AuditDenied records a denied command, if audit-log is enabled.
func (a *Authority) AuditDenied(conn Conn, cmd *command.Command, reason string) {
	if a.Auditing() {
		a.logger.Info("audit: denied", "user", conn.User().Name(), "client", conn.RemoteAddr(), "command", cmd.FullName(), "reason", reason)
	}
}

// auditCertificate records a client certificate that names no enabled user.
func (a *Authority) auditCertificate(conn Conn, name string) {
	if a.Auditing() {
		a.logger.Info("audit: denied", "user", name, "client", conn.RemoteAddr(), "reason", acl.ByCertificate.String())
	}
}

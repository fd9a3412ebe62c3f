package auth

import (
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// Allowed reports whether the user's current rules allow a call in database db. It logs nothing.
func Allowed(user *acl.User, db int, cmd *command.Command, args [][]byte) bool {
	d, err := check(user, db, cmd, args)
	return !d.Denied() && err == nil
}

// check returns the permission that a call lacks. It returns an error instead if the call may use
// keys that it does not name, and the user has no access to all keys.
func check(user *acl.User, db int, cmd *command.Command, args [][]byte) (acl.Denial, error) {
	rules := user.Rules()
	d := rules.Check(db, cmd, args)
	if d.Denied() || cmd.Beyond == nil || rules.CheckAnyKey(db, cmd, args) {
		return d, nil
	}
	return d, cmd.Beyond(args)
}

// Deny logs a call that Allowed has rejected, and returns its error reply.
func (a *Authority) Deny(conn Conn, db int, cmd *command.Command, args [][]byte, now int64) error {
	d, err := check(conn.User(), db, cmd, args)
	if err != nil {
		return err
	}
	if !d.Denied() { // the permission was granted in the meantime
		d.Reason = acl.ByCommand
	}
	conn.SetLastCommand(cmd)
	a.logDeniedCall(conn, d, cmd, args, contextOf(conn), now)
	return errNoPermission(d.Explain(conn.User().Name(), cmd, args, false))
}

// CheckQueued checks a command again during EXEC, because the rules may have changed since it was queued.
func (a *Authority) CheckQueued(conn Conn, db int, cmd *command.Command, args [][]byte, now int64) error {
	d, err := check(conn.User(), db, cmd, args)
	if d.Denied() {
		a.logDeniedCall(conn, d, cmd, args, "multi", now)
		return errRevoked(d)
	}
	return err
}

// CheckScripted checks a command that a script calls on behalf of conn. script is the call that runs the script.
func (a *Authority) CheckScripted(conn Conn, script *engine.Call, cmd *command.Command, args [][]byte) error {
	d, err := check(conn.User(), script.DB.Index(), cmd, args)
	if d.Denied() {
		conn.SetLastCommand(script.Cmd)
		a.logDeniedCall(conn, d, cmd, args, "lua", script.Now)
		return errScriptDenied(d.Explain(conn.User().Name(), cmd, args, false))
	}
	return err
}

// DenyUse logs a call of a command that the user may run only in other ways, and returns its error reply.
// why continues a sentence about the user. scripted reports whether a script made the call.
func (a *Authority) DenyUse(conn Conn, cmd *command.Command, why string, scripted bool, now int64) error {
	d := acl.Denial{Reason: acl.ByCommand}
	why = "User " + conn.User().Name() + " " + why
	if scripted {
		a.logDeniedCall(conn, d, cmd, nil, "lua", now)
		return errScriptDenied(why)
	}

	conn.SetLastCommand(cmd)
	a.logDeniedCall(conn, d, cmd, nil, contextOf(conn), now)
	return errNoPermission(why)
}

// logDeniedCall records a denied call in the audit log and in the ACL log.
func (a *Authority) logDeniedCall(conn Conn, d acl.Denial, cmd *command.Command, args [][]byte, context string, now int64) {
	a.AuditDenied(conn, cmd, d.Reason.String())
	a.logDenial(conn, d.Reason, d.Object(cmd, args), conn.User().Name(), context, now)
}

// logDenial adds an entry to the ACL log.
func (a *Authority) logDenial(conn Conn, reason acl.Reason, object, username, context string, now int64) {
	a.denials.Add(acl.Entry{
		Reason: reason, Context: context, Object: object, Username: username,
		Client: conn.Describe(now), Updated: now,
	})
}

// contextOf returns the context that ACL LOG reports for the connection's current command.
func contextOf(conn Conn) string {
	if conn.InMulti() {
		return "multi"
	}
	return "toplevel"
}

package auth

import (
	"time"

	"github.com/cachedserver/cached/server/acl"
)

// MayReadMetrics reports whether the HTTP port shows this node's statistics to a client at address from.
// The user must have a password and permission to run INFO. The statistics cover all databases, so it must have all.
func (a *Authority) MayReadMetrics(from, name, password string) bool {
	rules, ok := a.authenticateHTTP(from, name, password)
	if ok && !rules.NoPassword() && a.allows(rules, "INFO") && rules.MayUseAll() {
		return true
	}
	a.countFailure(from, name, []byte(password))
	a.denials.Add(acl.Entry{
		Reason: acl.ByAuth, Context: "http", Object: "INFO", Username: name,
		Client: "addr=" + from, Updated: a.now().UnixMilli(),
	})
	return false
}

// HTTPPermissions returns a function that reports whether a user of the HTTP port may run a command.
// It allows nothing if the password is wrong, or if the user has none and therefore proved nothing.
func (a *Authority) HTTPPermissions(from, name, password string) func(command string) bool {
	rules, ok := a.authenticateHTTP(from, name, password)
	if !ok {
		a.countFailure(from, name, []byte(password))
	}
	return func(command string) bool { return ok && !rules.NoPassword() && a.allows(rules, command) }
}

// AnonymousHTTPPermissions is HTTPPermissions for a request without credentials. A direct request from
// this machine has the default user's permissions, if it could get them by connecting to the client port.
func (a *Authority) AnonymousHTTPPermissions(from string, direct bool) func(command string) bool {
	rules := a.defaultUser.Rules()
	trusted := rules.Open() && isLoopback(from) && direct && a.config.Int("port") != 0
	return func(command string) bool { return trusted && a.allows(rules, command) }
}

// authenticateHTTP sleeps for the login delay, then checks the password.
func (a *Authority) authenticateHTTP(from, name, password string) (*acl.Rules, bool) {
	if d := a.logins.Delay(attemptOf(from, name, []byte(password)), time.Now()); d > 0 {
		time.Sleep(d)
	}
	_, rules, ok := a.authenticate(name, []byte(password))
	return rules, ok
}

// allows reports whether rules allow a command. See acl.Words for its form.
func (a *Authority) allows(rules *acl.Rules, words string) bool {
	db, args := acl.Words(words)
	cmd, err := a.table.Resolve(args)
	return err == nil && !rules.Check(db, cmd, args).Denied()
}

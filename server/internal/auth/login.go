package auth

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"strings"
	"time"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/ratelimit"
)

// Socket is a connection that has just been accepted.
type Socket interface {
	Unix() bool
	RemoteAddr() string
	TLS() *tls.ConnectionState
}

// CheckProtectedMode returns ErrProtected for a client on another machine, if protected mode is on and
// the default user needs no password.
func (a *Authority) CheckProtectedMode(s Socket) error {
	if s.Unix() || a.NeedsPassword() || isLoopback(s.RemoteAddr()) || a.config.Exposed() == nil {
		return nil
	}
	return ErrProtected
}

// Login switches conn to the named user and reports whether the password was correct.
// call is the command that carried the password.
func (a *Authority) Login(conn Conn, call *engine.Call, name string, password []byte) bool {
	for {
		user, rules, ok := a.authenticate(name, password)
		if !ok {
			a.countFailure(conn.RemoteAddr(), name, password)
			conn.SetLastCommand(call.Cmd)
			a.AuditDenied(conn, call.Cmd, acl.ByAuth.String())
			a.logDenial(conn, acl.ByAuth, string(call.Args[0]), name, contextOf(conn), call.Now)
			return false
		}
		previous := conn.User()
		conn.SetUser(user)
		if a.users.Lookup(user.Name()) == user && user.Rules() == rules {
			return true
		}
		conn.SetUser(previous) // a concurrent change to the user may have missed this connection
	}
}

// Verify reports whether the credentials are those of a user that has a password. It logs nothing.
func (a *Authority) Verify(name string, password []byte) bool {
	_, rules, ok := a.authenticate(name, password)
	return ok && !rules.NoPassword()
}

// TakesPasswordAlone reports whether AUTH without a user name has a password to check.
func (a *Authority) TakesPasswordAlone() bool {
	return !a.defaultUser.Rules().NoPassword() || a.config.String("auth-fallback-user") != "" || len(a.users.WithNamespace()) > 0
}

// authenticate returns the user that the credentials log in as, and the rules against which the password was checked.
// Clients without a user name send "default" in HELLO, so that name also reaches auth-fallback-user and the users with a
// namespace. Several libraries drop the name from an application's URL.
func (a *Authority) authenticate(name string, password []byte) (user *acl.User, rules *acl.Rules, ok bool) {
	user, rules, ok = a.checkPassword(name, password)
	if name != acl.DefaultName || ok && !rules.NoPassword() {
		return user, rules, ok
	}

	others := a.users.WithNamespace()
	if fallback := a.users.Lookup(a.config.String("auth-fallback-user")); fallback != nil && !ok {
		others = append([]*acl.User{fallback}, others...)
	}
	for _, other := range others {
		// A user without a password would turn every wrong password into a login.
		if r := other.Rules(); r.Opens(password) && !r.NoPassword() {
			return other, r, true
		}
	}
	return user, rules, ok
}

// checkPassword is like authenticate, but tries only the named user.
func (a *Authority) checkPassword(name string, password []byte) (user *acl.User, rules *acl.Rules, ok bool) {
	// The password is checked for unknown users too, so that timing does not reveal which names exist.
	user, rules = a.users.Lookup(name), a.defaultUser.Rules()
	if user != nil {
		rules = user.Rules()
	}
	correct := rules.Opens(password)
	return user, rules, correct && user != nil
}

// LoginDelay returns how long conn must wait before its password is checked; see ratelimit.Logins.
// Clients on a Unix socket never wait.
func (a *Authority) LoginDelay(conn Conn, name string, password []byte) time.Duration {
	attempt := attemptOf(conn.RemoteAddr(), name, password)
	if !attempt.From.IsValid() {
		return 0
	}
	now := time.Now()
	delay := a.logins.Delay(attempt, now)
	if conn.InMulti() {
		a.logins.Failed(attempt, now) // counted in advance, because EXEC runs its commands without a delay
	}
	return delay
}

// countFailure records a failed login and logs it, subject to a rate limit. An unknown name is not
// logged, because it may be a misplaced password.
func (a *Authority) countFailure(remote, name string, password []byte) {
	n := a.logins.Failed(attemptOf(remote, name, password), time.Now())
	if n == 0 {
		return
	}
	if a.users.Lookup(name) == nil {
		name = "(unknown)"
	}
	a.logger.Warn("authentication failed (logged at most once per minute per address)", "client", remote, "user", name, "failed_since_last_line", n)
}

// LoginByCertificate switches a new connection to the user that its verified client certificate names,
// as configured by tls-auth-clients-user, and reports whether it did. A certificate that names no
// enabled user is logged as a denial.
func (a *Authority) LoginByCertificate(conn Conn, s Socket) bool {
	field := a.config.String("tls-auth-clients-user")
	if field == "off" {
		return false
	}
	state := s.TLS()
	if state == nil || len(state.VerifiedChains) == 0 {
		return false
	}
	names := certificateNames(state.VerifiedChains[0][0], field)
	for _, name := range names {
		if a.loginAs(conn, name) {
			return true
		}
	}
	if len(names) > 0 {
		a.auditCertificate(conn, names[0])
		a.logDenial(conn, acl.ByCertificate, "", names[0], contextOf(conn), a.now().UnixMilli())
	}
	return false
}

// certificateNames returns the user names in the URI or CN field of a certificate.
func certificateNames(c *x509.Certificate, field string) (names []string) {
	if field == "URI" {
		for _, u := range c.URIs {
			names = append(names, u.String())
		}
	} else if c.Subject.CommonName != "" {
		names = append(names, c.Subject.CommonName)
	}
	return names
}

// loginAs switches conn to an enabled user without a password. It rejects names with a zero byte,
// because the certificate authority may have checked only the part before it.
func (a *Authority) loginAs(conn Conn, name string) bool {
	user := a.users.Lookup(name)
	if user == nil || !user.Rules().Enabled() || strings.IndexByte(name, 0) >= 0 {
		return false
	}
	conn.SetUser(user)
	if a.users.Lookup(name) != user || !user.Rules().Enabled() { // changed concurrently
		conn.SetUser(a.defaultUser)
		return false
	}
	return true
}

func attemptOf(remote, name string, password []byte) ratelimit.Attempt {
	return ratelimit.Attempt{From: addressOf(remote), User: []byte(name), Password: password}
}

// addressOf returns the IP address in remote. The result is invalid for a Unix socket.
func addressOf(remote string) netip.Addr {
	ap, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr()
}

func isLoopback(remote string) bool { return addressOf(remote).Unmap().IsLoopback() }

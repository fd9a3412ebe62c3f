package auth

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin/admintest"
	"github.com/cachedserver/cached/server/pubsub"
)

// fixture is an Authority on a standalone node with fake sessions.
type fixture struct {
	*Authority
	t    *testing.T
	ring atrest.Ring
	open []Session
	log  bytes.Buffer
}

func newFixture(t *testing.T, flags ...string) *fixture {
	t.Helper()
	f, cfg := &fixture{t: t}, config.New()
	err := cfg.Load(flags, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	f.Authority, err = New(Options{
		Config: cfg, Table: admintest.Table(t, Commands()), Keys: f, Sessions: f,
		Logger: slog.New(slog.NewTextHandler(&f.log, nil)), Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) Ring() *atrest.Ring        { return &f.ring }
func (*fixture) RingFor(string) *atrest.Ring { return nil }
func (f *fixture) All() []Session            { return f.open }

func (f *fixture) ChangeUsers(caller Session, plan func() (Change, error)) error {
	change, err := plan()
	if err == nil {
		f.Apply(change, caller)
	}
	return err
}

func (f *fixture) connect(user string) *fakeSession {
	s := &fakeSession{user: f.users.Lookup(user), addr: "127.0.0.1:1"}
	f.open = append(f.open, s)
	return s
}

// expect runs an ACL command and checks that its reply contains want.
func (f *fixture) expect(caller Session, line, want string) {
	f.t.Helper()
	if got := admintest.Run(f.t, Commands(), Handler{f.Authority, f, caller, nil}, line); !strings.Contains(got, want) {
		f.t.Errorf("%s = %q, want %q", line, got, want)
	}
}

func (f *fixture) call(line string) *engine.Call {
	f.t.Helper()
	args := bytes.Fields([]byte(line))
	cmd, err := f.table.Resolve(args)
	if err != nil {
		f.t.Fatal(err)
	}
	return &engine.Call{Call: command.Call{Cmd: cmd, Args: args}}
}

type fakeSession struct {
	user            *acl.User
	addr            string
	tls             *tls.ConnectionState
	wait            *Wait
	killed, closing bool
}

func (s *fakeSession) User() *acl.User                          { return s.user }
func (s *fakeSession) SetUser(u *acl.User)                      { s.user = u }
func (s *fakeSession) RemoteAddr() string                       { return s.addr }
func (*fakeSession) Unix() bool                                 { return false }
func (s *fakeSession) TLS() *tls.ConnectionState                { return s.tls }
func (*fakeSession) InMulti() bool                              { return false }
func (*fakeSession) SetLastCommand(*command.Command)            {}
func (*fakeSession) Describe(int64) string                      { return "fake" }
func (s *fakeSession) Kill()                                    { s.killed = true }
func (s *fakeSession) CloseAfterReply()                         { s.closing = true }
func (s *fakeSession) Blocked() *Wait                           { return s.wait }
func (*fakeSession) WithSubscriptions(func(*pubsub.Subscriber)) {}

func TestLoginSwitchesUserOnlyWithTheRightPassword(t *testing.T) {
	f := newFixture(t)
	f.expect(nil, "ACL SETUSER bob on >secret", "+OK")
	s, call := f.connect("default"), f.call("ACL WHOAMI")
	if f.Login(s, call, "misplaced", []byte("secret")) || f.Login(s, call, "bob", []byte("wrong")) || s.user != f.Default() {
		t.Error("logged in with wrong credentials")
	}
	if n := f.Denials(acl.ByAuth); n != 2 || strings.Contains(f.log.String(), "misplaced") {
		t.Errorf("%d denials, log: %s", n, &f.log)
	}
	if !f.Login(s, call, "bob", []byte("secret")) {
		t.Error("the right password was rejected")
	}
	f.expect(s, "ACL WHOAMI", "bob")
}

func TestCertificateMustNameAnEnabledUser(t *testing.T) {
	f := newFixture(t, "--tls-auth-clients-user", "CN")
	f.expect(nil, "ACL SETUSER alice on", "+OK")
	f.expect(nil, "ACL SETUSER dave off", "+OK")
	for name, want := range map[string]bool{"alice": true, "dave": false, "bob": false} {
		s := f.connect("default")
		s.tls = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: name}}}}}
		if got := f.LoginByCertificate(s, s); got != want || (s.user.Name() == name) != want {
			t.Errorf("%s: logged in: %t, as %s", name, got, s.user.Name())
		}
	}
}

func TestInvalidRuleChangesNothing(t *testing.T) {
	f := newFixture(t)
	f.expect(nil, "ACL SETUSER bob on +nosuchcommand", "-ERR")
	f.expect(nil, "ACL DELUSER default", "-ERR")
	f.expect(nil, "ACL USERS", "*1 $7 default")
}

func TestDeletedUserIsDisconnected(t *testing.T) {
	f := newFixture(t)
	f.expect(nil, "ACL SETUSER bob on", "+OK")
	caller, other, unrelated := f.connect("bob"), f.connect("bob"), f.connect("default")
	f.expect(caller, "ACL DELUSER bob nobody", ":1")
	if caller.killed || !caller.closing || !other.killed || unrelated.killed || unrelated.closing {
		t.Errorf("caller %+v, other %+v, unrelated %+v", caller, other, unrelated)
	}
}

func TestRevokedPermissionAbortsBlockingCommand(t *testing.T) {
	f := newFixture(t, "--audit-log", "yes")
	f.expect(nil, "ACL SETUSER bob on +@all ~*", "+OK")
	s, call := f.connect("bob"), f.call("BLPOP queue 0")
	var aborted protocol.Error
	s.wait = &Wait{Cmd: call.Cmd, Args: call.Args, Abort: func(err protocol.Error) bool { aborted = err; return true }}
	f.expect(nil, "ACL SETUSER bob resetkeys", "+OK")
	if aborted.Code() != CodeNoPermission || Allowed(s.user, 0, call.Cmd, call.Args) {
		t.Errorf("aborted with %q", aborted)
	}
	f.expect(nil, "ACL LOG", "queue")
	if log := f.log.String(); !strings.Contains(log, "audit: denied") || strings.Contains(log, "queue") {
		t.Errorf("the audit log must record the denial without the key: %s", log)
	}
}

func TestProtectedModeRefusesOnlyRemoteClients(t *testing.T) {
	f := newFixture(t)
	if err := f.config.Put("bind", "0.0.0.0"); err != nil {
		t.Fatal(err)
	}
	if err := f.CheckProtectedMode(&fakeSession{addr: "[::ffff:127.0.0.1]:1"}); err != nil {
		t.Errorf("local client: %v", err)
	}
	if err := f.CheckProtectedMode(&fakeSession{addr: "192.0.2.1:1"}); !errors.Is(err, ErrProtected) {
		t.Errorf("remote client: %v", err)
	}
}

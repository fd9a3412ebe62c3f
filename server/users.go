package server

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
)

// access is who may do what.
type access struct {
	users    *acl.Users
	root     *acl.User // the default one, always the same
	nobody   *identity // who a client is before it says more
	refusals acl.Log

	rejected rejected
}

// openUsers makes the users that the configuration names.
func (srv *Server) openUsers() (err error) {
	srv.users, err = usersOf(srv.config, srv.table, srv.encryption.Ring())
	for _, w := range srv.config.Warnings() {
		srv.logger.Warn(w)
	}
	srv.root = srv.users.Default()
	srv.nobody = &identity{user: srv.root}
	srv.refusals.SetMax(int(srv.config.Int("acllog-max-len")))
	for _, u := range srv.users.List() {
		if !u.Rules().Enabled() {
			srv.logger.Info("ACL user is disabled and cannot log in", "user", u.Name())
		}
	}
	return err
}

// CheckUsers tells what is wrong with the users of a configuration.
func CheckUsers(cfg *config.Config) error {
	table, _, err := newTable()
	keys, err2 := atrest.ReadKeys(cfg.String("encryption-key-file"))
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	ring := &atrest.Ring{}
	ring.Use(keys)
	_, err = usersOf(cfg, table, ring)
	return err
}

// usersOf are the default user with requirepass, those of user lines or those of
// the ACL file. All faults are told, and a server is refused that would be open
// to everybody.
func usersOf(cfg *config.Config, table *command.Table, keys *atrest.Ring) (*acl.Users, error) {
	users := acl.New(table)
	users.AllowChannels(cfg.String("acl-pubsub-default") == "allchannels")
	users.SetDefaultPassword(cfg.String("requirepass"))
	lines, file := cfg.Lines("user"), aclFile(cfg)
	if len(lines) > 0 && file != "" {
		return users, errors.New("users are defined both in the configuration and in the aclfile. Remove either the user directives or the aclfile setting")
	}
	if err := users.Declare(lines); err != nil {
		return users, err
	}
	if file != "" {
		if _, err := users.Load(file, keys); err != nil {
			if errors.Is(err, fs.ErrNotExist) {
				err = fmt.Errorf("%w; create the file (an empty file defines only the default user), or set aclfile to another path", err)
			}
			return users, fmt.Errorf("aclfile: %w", err)
		}
	}
	rules := users.Default().Rules()
	if !rules.Open() {
		return users, nil
	}
	if cfg.String("requirepass") != "" {
		cfg.Warn(passwordUnused(file))
	}
	return users, cfg.Exposed()
}

// passwordUnused warns of a requirepass that declared users leave without effect.
func passwordUnused(file string) string {
	where := "a user line in the configuration"
	if file != "" {
		where = "the aclfile " + file
	}
	return "requirepass has no effect: " + where + " defines the default user without a password. Set a password with `user default on >PASSWORD ~* &* +@all`, or disable the user with `user default off`"
}

// aclFile is where the users are kept, "" for nowhere.
func aclFile(cfg *config.Config) string {
	path := cfg.String("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(cfg.String("dir"), path)
}

// adoptACL puts settings of users in place.
func (srv *Server) adoptACL() error {
	srv.users.AllowChannels(srv.config.String("acl-pubsub-default") == "allchannels")
	srv.refusals.SetMax(int(srv.config.Int("acllog-max-len")))
	return nil
}

// adoptPassword makes requirepass the default user's password.
func (srv *Server) adoptPassword() error {
	password := srv.config.String("requirepass")
	if password == "" && srv.root.Rules().Enabled() {
		if err := srv.config.Exposed(); err != nil {
			return err
		}
	}
	srv.users.SetDefaultPassword(password)
	return nil
}

// userLines are the users as CONFIG REWRITE keeps them in the configuration's
// file: none if they are kept elsewhere, and no default user that is as
// requirepass alone would make it.
func (srv *Server) userLines() []string {
	if aclFile(srv.config) != "" {
		return nil
	}
	plain := acl.New(srv.table)
	plain.SetDefaultPassword(srv.config.String("requirepass"))
	lines := srv.users.Lines()
	for i, line := range lines {
		if line == plain.Lines()[0] {
			return append(lines[:i:i], lines[i+1:]...)
		}
	}
	return lines
}

// user is who the session proved to be.
func (s *session) user() *acl.User { return s.identity.Load().user }

// limited tells whether the user's rights have to be looked into.
func (s *session) limited() bool { return !s.user().Rules().Unlimited() }

// rights asks the user's rules, as they are now, about a call: what it lacks, or
// why the call is refused though it lacks nothing that it names.
func (s *session) rights(cmd *command.Command, args [][]byte) (acl.Denial, error) {
	rules := s.user().Rules()
	d := rules.Check(cmd, args)
	if d.Denied() || cmd.Beyond == nil || rules.CheckAnyKey(cmd, args) {
		return d, nil
	}
	return d, cmd.Beyond(args)
}

// may tells whether the user's rights allow a call.
func (s *session) may(cmd *command.Command, args [][]byte) bool {
	d, err := s.rights(cmd, args)
	return !d.Denied() && err == nil
}

// forbid is the answer to a call that may did not allow.
func (s *session) forbid(cmd *command.Command, args [][]byte, now int64) error {
	d, err := s.rights(cmd, args)
	if err != nil {
		return err
	}
	if !d.Denied() { // the rights have grown since
		d.Reason = acl.ByCommand
	}
	s.last.Store(cmd)
	s.noteDenial(d, cmd, args, s.context(), now)
	return errNoPermission(d.Explain(s.user().Name(), cmd, args, false))
}

// forbidQueued refuses a command of EXEC that was allowed when it was queued; nil
// lets it pass.
func (s *session) forbidQueued(cmd *command.Command, args [][]byte, now int64) error {
	if !s.limited() {
		return nil
	}
	d, err := s.rights(cmd, args)
	if d.Denied() {
		s.noteDenial(d, cmd, args, "multi", now)
		return errNoLonger(d)
	}
	return err
}

// forbidScript refuses a call that a script, which by runs, makes for the session;
// nil lets it pass.
func (s *session) forbidScript(by *engine.Call, cmd *command.Command, args [][]byte) error {
	if !s.limited() {
		return nil
	}
	d, err := s.rights(cmd, args)
	if d.Denied() {
		s.last.Store(by.Cmd)
		s.noteDenial(d, cmd, args, "lua", by.Now)
		return errScriptDenied(d.Explain(s.user().Name(), cmd, args, false))
	}
	return err
}

// noteDenial enters a refused call in the log. context is where it came from, as
// ACL LOG names it.
func (s *session) noteDenial(d acl.Denial, cmd *command.Command, args [][]byte, context string, now int64) {
	s.auditDenied(cmd, d.Reason.String())
	s.noteRefusal(d.Reason, d.Object(cmd, args), s.user().Name(), context, now)
}

func (s *session) noteRefusal(why acl.Reason, object, username, context string, now int64) {
	s.srv.refusals.Add(acl.Entry{
		Reason: why, Context: context, Object: object, Username: username,
		Client: string(s.describe(nil, now)), Updated: now,
	})
}

// context is where the command at hand came from.
func (s *session) context() string {
	if s.inMulti() {
		return "multi"
	}
	return "toplevel"
}

// needsPassword tells whether a client that has not logged in may do nothing.
func (srv *Server) needsPassword() bool { return !srv.root.Rules().Open() }

// authenticate finds the user of a name, and the rules by which the password is theirs.
func (srv *Server) authenticate(name string, password []byte) (user *acl.User, by *acl.Rules, ok bool) {
	user, by = srv.users.Lookup(name), srv.root.Rules()
	// A user that is none takes as long as one that is.
	if user != nil {
		by = user.Rules()
	}
	right := by.Opens(password)
	return user, by, right && user != nil
}

// MayLook tells whether the http port shows this node's figures to a user with the password:
// to one who may run INFO, and needs a password. from is the client's address.
func (srv *Server) MayLook(from, name, password string) bool {
	if d := srv.rejected.logins.Delay(addressOf(from), time.Now()); d > 0 {
		time.Sleep(d)
	}
	_, rules, ok := srv.authenticate(name, []byte(password))
	if ok && !rules.NoPassword() && srv.allows(rules, "INFO") {
		return true
	}
	srv.loginFailed(from, name)
	srv.refusals.Add(acl.Entry{
		Reason: acl.ByAuth, Context: "http", Object: "INFO", Username: name,
		Client: "addr=" + from, Updated: srv.now().UnixMilli(),
	})
	return false
}

// RightsOf reports which commands a user of the http port may run: none with a wrong password, or
// where the user needs none, which proves nothing.
func (srv *Server) RightsOf(from, name, password string) func(command string) bool {
	if d := srv.rejected.logins.Delay(addressOf(from), time.Now()); d > 0 {
		time.Sleep(d)
	}
	_, rules, ok := srv.authenticate(name, []byte(password))
	if !ok {
		srv.loginFailed(from, name)
	}
	return func(command string) bool { return ok && !rules.NoPassword() && srv.allows(rules, command) }
}

// RightsOfNobody is the same for a request without a name. As a client that has just connected to
// port, it has the rights of the default user, if that needs no password and the request is direct
// and comes from this machine.
func (srv *Server) RightsOfNobody(from string, direct bool) func(command string) bool {
	rules := srv.root.Rules()
	known := rules.Open() && loopbackPeer(from) && direct && srv.config.Int("port") != 0
	return func(command string) bool { return known && srv.allows(rules, command) }
}

func (srv *Server) allows(rules *acl.Rules, words string) bool {
	cmd, args, err := srv.resolve(words)
	return err == nil && !rules.Check(cmd, args).Denied()
}

// login makes the session that of a user, if the password, which c gave, is right.
func (s *session) login(c *engine.Call, name, password []byte) error {
	user, rules, ok := s.srv.authenticate(string(name), password)
	if !ok {
		s.srv.loginFailed(s.conn.RemoteAddr(), string(name))
		s.last.Store(c.Cmd)
		s.auditDenied(c.Cmd, acl.ByAuth.String())
		s.noteRefusal(acl.ByAuth, string(c.Args[0]), string(name), s.context(), c.Now)
		return s.srv.unsure(protocol.ErrWrongPass)
	}
	was := s.user()
	s.rename(func(who *identity) { who.user = user })
	if s.srv.users.Lookup(string(name)) != user || user.Rules() != rules { // it was changed just now
		s.rename(func(who *identity) { who.user = was })
		return s.login(c, name, password)
	}
	s.set(authenticated)
	return nil
}

// closeUsers closes the connections of users that are gone; the caller's own, if it
// is one, when its reply is sent.
func (srv *Server) closeUsers(caller *session, gone []*acl.User) {
	if len(gone) == 0 {
		return
	}
	was := make(map[*acl.User]bool, len(gone))
	for _, u := range gone {
		was[u] = true
	}
	for _, s := range srv.sessions() {
		switch {
		case !was[s.user()]:
		case s == caller:
			s.set(closing)
		default:
			s.conn.Kill(errKilled)
		}
	}
}

// enforceRights puts a change of rules in force where no next command would: waits that
// are no longer allowed end, and subscribers to channels that are lost are closed.
func (srv *Server) enforceRights(change acl.Change, now int64) {
	rules := change.User.Rules()
	if change.Before == nil || rules.Unlimited() {
		return
	}
	loses := change.Before.LosesChannels(rules)
	for _, s := range srv.sessions() {
		if s.user() != change.User {
			continue
		}
		s.endForbiddenWait(now)
		if loses && s.subs.Load() != nil {
			s.conn.Post(func(*network.Conn) { s.closeIfForbidden() })
		}
	}
}

// endForbiddenWait ends the session's wait if its command is refused by now.
func (s *session) endForbiddenWait(now int64) {
	w := s.blockedIn()
	if w == nil {
		return
	}
	if d := s.user().Rules().Check(w.cmd, w.args); d.Denied() {
		text := d.Explain(s.user().Name(), w.cmd, w.args, false)
		if w.giveUp(errNoPermission(text)) {
			s.noteDenial(d, w.cmd, w.args, "toplevel", now)
		}
	}
}

// closeIfForbidden closes the session if it hears what it may not. On its own thread.
func (s *session) closeIfForbidden() {
	if !s.maySubscribe(s.user().Rules()) {
		s.conn.Kill(errKilled)
	}
}

// maySubscribe tells whether all that the session hears is within the rights.
func (s *session) maySubscribe(rules *acl.Rules) bool {
	subs := s.subs.Load()
	if subs == nil {
		return true
	}
	within := func(k pubsub.Kind) bool {
		for _, name := range subs.Names(k) {
			if !rules.MayHear([]byte(name), k == pubsub.Patterns) {
				return false
			}
		}
		return true
	}
	return within(pubsub.Channels) && within(pubsub.Shards) && within(pubsub.Patterns)
}

// protectedModeRefusal answers a client that protected mode keeps out: one from another
// machine, while the default user needs no password.
func (srv *Server) protectedModeRefusal(c *network.Conn) []byte {
	if c.Unix() || !srv.root.Rules().Open() || loopbackPeer(c.RemoteAddr()) || srv.config.Exposed() == nil {
		return nil
	}
	return refusalOf(errProtected)
}

// refusalOf is what a client reads that is refused before it has said anything.
func refusalOf(err error) []byte {
	var w protocol.Writer
	w.Error(err)
	b, _ := w.Bytes()
	return b
}

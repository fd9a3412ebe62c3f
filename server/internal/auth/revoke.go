package auth

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/pubsub"
)

// Sessions lists the sessions that a change to users can affect.
type Sessions interface {
	All() []Session
}

// Session is a connection that can lose its permissions. Values for the same connection must be equal.
type Session interface {
	Conn
	// Kill closes the connection immediately.
	Kill()
	// CloseAfterReply closes the connection once the reply to its current command has been sent.
	CloseAfterReply()
	// Blocked returns the blocking command in which the session waits, or nil.
	Blocked() *Wait
	// WithSubscriptions calls f later on the session's own thread, if the session has subscriptions.
	WithSubscriptions(f func(*pubsub.Subscriber))
}

// Wait is a blocking command in progress.
type Wait struct {
	DB   int
	Cmd  *command.Command
	Args [][]byte
	// Abort ends the command with an error. It returns false if the command has already ended.
	Abort func(protocol.Error) bool
}

// Snapshot holds the rules of all users at one moment.
type Snapshot map[*acl.User]string

// Snapshot returns the current rules of all users.
func (a *Authority) Snapshot() Snapshot {
	users := a.users.List()
	rules := make(Snapshot, len(users))
	for _, u := range users {
		rules[u] = u.Rules().Describe()
	}
	return rules
}

// DisconnectChanged closes the sessions of all users whose rules differ from an earlier snapshot. A node
// that rejoins its cluster needs this, because clients may have logged in with outdated passwords.
func (a *Authority) DisconnectChanged(before Snapshot) {
	after := a.Snapshot()
	var changed []*acl.User
	for u, rules := range before { // order: all are closed
		if after[u] != rules {
			changed = append(changed, u)
		}
	}
	a.disconnect(changed, nil)
}

// disconnect closes the sessions of the given users. The caller's session gets its reply first.
func (a *Authority) disconnect(users []*acl.User, caller Session) {
	if len(users) == 0 {
		return
	}
	affected := make(map[*acl.User]bool, len(users))
	for _, u := range users {
		affected[u] = true
	}
	for _, s := range a.sessions.All() {
		switch {
		case !affected[s.User()]:
		case s == caller:
			s.CloseAfterReply()
		default:
			s.Kill()
		}
	}
}

// enforce applies new rules to sessions that will not send another command soon. It closes subscribers that have lost
// a channel, and aborts the blocking commands that are no longer allowed. Those may belong to any user, because a
// change can take databases from the users with freedbs.
func (a *Authority) enforce(changes []acl.Change, now int64) {
	losesChannels := map[*acl.User]bool{}
	for _, change := range changes {
		losesChannels[change.User] = change.Before.LosesChannels(change.User.Rules())
	}

	for _, s := range a.sessions.All() {
		if u := s.User(); a.users.Lookup(u.Name()) == u { // otherwise it is being disconnected
			a.abortDeniedWait(s, now)
		}
		if losesChannels[s.User()] {
			s.WithSubscriptions(func(subs *pubsub.Subscriber) {
				if !maySubscribe(s.User().Rules(), subs) {
					s.Kill()
				}
			})
		}
	}
}

func (a *Authority) abortDeniedWait(s Session, now int64) {
	w := s.Blocked()
	if w == nil {
		return
	}
	if d := s.User().Rules().Check(w.DB, w.Cmd, w.Args); d.Denied() {
		if w.Abort(errNoPermission(d.Explain(s.User().Name(), w.Cmd, w.Args, false))) {
			a.logDeniedCall(s, d, w.Cmd, w.Args, "toplevel", now)
		}
	}
}

// maySubscribe reports whether rules allow all the channels and patterns of a subscriber.
func maySubscribe(rules *acl.Rules, subs *pubsub.Subscriber) bool {
	allowed := func(kind pubsub.Kind) bool {
		for _, name := range subs.Names(kind) {
			if subs.Namespace != rules.Namespace() || !rules.MayHear([]byte(name), kind == pubsub.Patterns) {
				return false
			}
		}
		return true
	}
	return allowed(pubsub.Channels) && allowed(pubsub.Shards) && allowed(pubsub.Patterns)
}

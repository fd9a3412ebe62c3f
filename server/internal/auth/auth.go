// Package auth manages the users of a node. It authenticates clients, enforces their permissions, keeps
// the ACL log and the audit log, and implements the ACL command.
//
// Package acl defines what a rule means. This package decides where users come from, how a client logs in,
// and what happens to its connection when its user changes.
//
// Users change in two steps, because the nodes of a cluster share them. A command first validates the
// change on a copy and passes it to a Committer. The Committer then calls Apply on every node.
package auth

import (
	"log/slog"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/ratelimit"
)

// Options are the dependencies of an Authority. All are required.
type Options struct {
	Config   *config.Config
	Table    *command.Table
	Keys     Keys
	Sessions Sessions
	Logger   *slog.Logger
	Now      func() time.Time
	HasRule  func(db int) bool // reports whether a database has a rule from PREFIX SETDB
}

// Keys provides the encryption keys of the ACL file.
type Keys interface {
	// Ring returns the keys that may decrypt the file.
	Ring() *atrest.Ring
	// RingFor returns the keys that encrypt the file at path, or nil if it stays unencrypted.
	RingFor(path string) *atrest.Ring
}

// Conn is the connection whose credentials or commands are being checked.
type Conn interface {
	User() *acl.User
	SetUser(*acl.User)
	RemoteAddr() string
	InMulti() bool
	// SetLastCommand sets the command that Describe reports.
	SetLastCommand(*command.Command)
	// Describe returns the connection's line in CLIENT LIST.
	Describe(now int64) string
}

// Authority holds the users of a node. It is safe for concurrent use.
type Authority struct {
	config   *config.Config
	table    *command.Table
	keys     Keys
	sessions Sessions
	logger   *slog.Logger
	now      func() time.Time
	hasRule  func(db int) bool

	users       *acl.Users
	defaultUser *acl.User             // its rules change, but the pointer does not
	configured  map[string]*acl.Rules // the users at startup
	denials     acl.Log
	logins      ratelimit.Logins
}

// New returns an Authority with the users that the configuration defines.
func New(o Options) (*Authority, error) {
	users, err := configuredUsers(o.Config, o.Table, o.Keys.Ring())
	for _, w := range o.Config.Warnings() {
		o.Logger.Warn(w)
	}
	for _, u := range users.List() {
		if !u.Rules().Enabled() {
			o.Logger.Info("ACL user is disabled and cannot log in", "user", u.Name())
		}
	}
	if err != nil {
		return nil, err
	}
	a := &Authority{
		config: o.Config, table: o.Table, keys: o.Keys, sessions: o.Sessions, logger: o.Logger, now: o.Now, hasRule: o.HasRule,
		users: users, defaultUser: users.Default(), configured: rulesByName(users),
	}
	a.denials.SetMax(int(o.Config.Int("acllog-max-len")))
	return a, nil
}

// Users returns the users for reading. Changes must go through a Committer.
func (a *Authority) Users() *acl.Users { return a.users }

// Default returns the default user, which every new connection starts as.
func (a *Authority) Default() *acl.User { return a.defaultUser }

// NeedsPassword reports whether clients must log in before they run commands.
func (a *Authority) NeedsPassword() bool { return !a.defaultUser.Rules().Open() }

// Denials returns how often access was denied for a reason.
func (a *Authority) Denials(reason acl.Reason) int64 { return a.denials.Count(reason) }

package server

import (
	"errors"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/session"
)

func (srv *Server) openAuth() (err error) {
	srv.auth, err = auth.New(auth.Options{
		Config: srv.config, Table: srv.table, Keys: srv.encryption, Sessions: authSessions{srv}, Logger: srv.logger, Now: srv.Now,
		HasRule: func(db int) bool { return srv.ks.DatabasePolicy(db) != "" },
	})
	return err
}

// CheckUsers returns the errors in the users that a configuration defines, and in the commands that it disables.
func CheckUsers(cfg *config.Config) error {
	commands, tableErr := session.NewCommands()
	keys, keysErr := atrest.ReadKeys(cfg.String("encryption-key-file"))
	if err := errors.Join(tableErr, keysErr); err != nil {
		return err
	}
	ring := &atrest.Ring{}
	ring.Use(keys)
	return errors.Join(commands.Disable(cfg), auth.Validate(cfg, commands.Table(), ring))
}

// NeedsPassword reports whether clients must log in before they run commands.
func (srv *Server) NeedsPassword() bool { return srv.auth.NeedsPassword() }

// Users returns the lines of ACL LIST. It returns false if may does not allow that command.
func (srv *Server) Users(may func(command string) bool) (lines []string, allowed bool) {
	if !may("ACL LIST") {
		return nil, false
	}
	for _, u := range srv.auth.Users().List() {
		lines = append(lines, "user "+u.Name()+" "+u.Rules().Describe())
	}
	return lines, true
}

// MayLook reports whether the HTTP port shows this node's statistics to a client at address from.
// The user must have a password and permission to run INFO.
func (srv *Server) MayLook(from, name, password string) bool {
	return srv.auth.MayReadMetrics(from, name, password)
}

// RightsOf returns a function that reports whether a user of the HTTP port may run a command.
// It allows nothing if the password is wrong or the user has none.
func (srv *Server) RightsOf(from, name, password string) func(command string) bool {
	return srv.auth.HTTPPermissions(from, name, password)
}

// RightsOfNobody is RightsOf for a request without credentials. A direct request from this machine
// has the permissions of the default user, if that user needs no password.
func (srv *Server) RightsOfNobody(from string, direct bool) func(command string) bool {
	return srv.auth.AnonymousHTTPPermissions(from, direct)
}

// authSessions implements auth.Sessions. It finds the sessions on each call, because they depend on the users.
type authSessions struct{ srv *Server }

func (a authSessions) All() []auth.Session { return a.srv.sessions.AuthSessions() }

package server

import (
	"bytes"
	"errors"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
)

func (srv *Server) openAuth() (err error) {
	srv.auth, err = auth.New(auth.Options{
		Config: srv.config, Table: srv.table, Keys: srv.encryption, Sessions: authSessions{srv}, Logger: srv.logger, Now: srv.now,
	})
	if err != nil {
		return err
	}
	srv.nobody = &batch.Identity{User: srv.auth.Default()}
	return nil
}

func aclCommands() []local {
	return adminRows(auth.Commands(), func(s *session) auth.Handler {
		h := auth.Handler{Authority: s.srv.auth, Committer: s.srv.shared, Caller: authConn{s}}
		if s.onStandalonePort() && s.srv.member.Supports(meta.FeatureRelease8) {
			h.Peers = authPeers{s.srv}
		}
		return h
	})
}

// CheckUsers returns the errors in the users that a configuration defines.
func CheckUsers(cfg *config.Config) error {
	table, _, tableErr := newTable()
	keys, keysErr := atrest.ReadKeys(cfg.String("encryption-key-file"))
	if err := errors.Join(tableErr, keysErr); err != nil {
		return err
	}
	ring := &atrest.Ring{}
	ring.Use(keys)
	return auth.Validate(cfg, table, ring)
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

// authPeers implements auth.Peers.
type authPeers struct{ srv *Server }

func (p authPeers) IDBase() uint64 { return p.srv.clients.IDBase() }

func (p authPeers) Ask(request []byte, take func([]byte)) {
	p.srv.member.AskPeers(membership.CallACLLog, request, func(reply []byte) bool {
		take(reply)
		return false
	})
}

// serve handles membership.CallACLLog on its own goroutine, because encoding a long log would stall the bus.
func (p authPeers) serve(_ cluster.NodeID, body []byte, reply func([]byte)) {
	request := bytes.Clone(body)
	go func() { reply(p.srv.auth.ServeLog(request, p.IDBase())) }()
}

// authSessions implements auth.Sessions.
type authSessions struct{ srv *Server }

func (a authSessions) All() (all []auth.Session) {
	for _, s := range a.srv.sessions() {
		all = append(all, authConn{s})
	}
	return all
}

// authConn implements auth.Session.
type authConn struct{ s *session }

func (c authConn) User() *acl.User                     { return c.s.user() }
func (c authConn) SetUser(u *acl.User)                 { c.s.caller.Rename(func(who *batch.Identity) { who.User = u }) }
func (c authConn) RemoteAddr() string                  { return c.s.caller.Addr() }
func (c authConn) InMulti() bool                       { return c.s.batch.InMulti() }
func (c authConn) SetLastCommand(cmd *command.Command) { c.s.last.Store(cmd) }
func (c authConn) Describe(now int64) string           { return string(c.s.describe(nil, now)) }
func (c authConn) Kill()                               { c.s.conn.Kill(errKilled) }
func (c authConn) CloseAfterReply()                    { c.s.set(closing) }

func (c authConn) Blocked() *auth.Wait {
	w := c.s.blockedIn()
	if w == nil {
		return nil
	}
	return &auth.Wait{Cmd: w.cmd, Args: w.args, Abort: w.giveUp}
}

func (c authConn) WithSubscriptions(f func(*pubsub.Subscriber)) {
	if c.s.push.Subscriber() == nil {
		return
	}
	c.s.conn.Post(func(*network.Conn) {
		if subs := c.s.push.Subscriber(); subs != nil {
			f(subs)
		}
	})
}

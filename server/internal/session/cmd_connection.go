package session

import (
	"math"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/network"
)

// connectionCommands are those by which a client says who it is and how it
// wants to talk.
func connectionCommands() []local {
	const free = command.NoAuth | command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy
	return []local{
		{Command: command.Command{
			Name: "AUTH", Group: "connection", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[username] password",
			Summary: "Logs in with a password and an optional user name.",
			Flags:   free,
		}, run: (*session).auth, secret: secretOfAuth},
		{Command: command.Command{
			Name: "ECHO", Group: "connection", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "message",
			Summary: "Returns the given text.",
			Flags:   command.Loading | command.Stale | command.Fast,
		}, run: (*session).echo},
		{Command: command.Command{
			Name: "HELLO", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
			Syntax:  "[protover [AUTH username password] [SETNAME clientname]]",
			Summary: "Selects RESP2 or RESP3; can also log in and set the connection's name.",
			Flags:   free,
		}, run: (*session).hello, secret: secretOfHello},
		{Command: command.Command{
			Name: "PING", Group: "connection", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[message]",
			Summary: "Returns PONG, or the given text.",
			Flags:   command.Fast, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, run: (*session).ping, listening: true},
		{Command: command.Command{
			Name: "QUIT", Group: "connection", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Closes the connection after sending all pending replies.",
			Flags:   free, Arity: -1,
		}, run: (*session).quit, atOnce: true, listening: true},
		{Command: command.Command{
			Name: "RESET", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
			Summary: "Restores the connection to its initial state.",
			Flags:   free,
		}, run: (*session).reset, atOnce: true, listening: true},
		{Command: command.Command{
			Name: "SELECT", Group: "connection", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "index",
			Summary: "Selects the database for this connection.",
			Flags:   command.Loading | command.Stale | command.Fast | command.NamesDatabase,
		}, run: (*session).selectDB},
	}
}

func (s *session) auth(c *engine.Call) {
	if len(c.Args) > 3 {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	if len(c.Args) == 2 && !s.srv.auth.TakesPasswordAlone() {
		c.Out.Error(s.srv.unsure(errAuthUnset))
		return
	}
	if err := s.login(c, userOfAuth(c.Args), c.Args[len(c.Args)-1]); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// userOfAuth returns the user that a call of AUTH logs in as.
func userOfAuth(args [][]byte) []byte {
	if len(args) == 3 {
		return args[1]
	}
	return []byte(acl.DefaultName)
}

func (s *session) echo(c *engine.Call) { c.Out.Bulk(c.Args[1]) }

func (s *session) ping(c *engine.Call) {
	if s.failsPing() {
		c.Out.Error(errIsolated)
		return
	}
	if len(c.Args) < 3 && s.push.Subscribed() && c.Out.Proto() == 2 {
		s.pingAmongMessages(c)
		return
	}
	switch len(c.Args) {
	case 1:
		c.Out.Simple("PONG")
	case 2:
		c.Out.Bulk(c.Args[1])
	default:
		c.Out.Error(protocol.WrongArity(c.Cmd.FullName()))
	}
}

// pingAmongMessages answers in the form of a message.
func (s *session) pingAmongMessages(c *engine.Call) {
	c.Out.Array(2)
	c.Out.BulkString("pong")
	if len(c.Args) == 2 {
		c.Out.Bulk(c.Args[1])
	} else {
		c.Out.BulkString("")
	}
}

func (s *session) quit(c *engine.Call) {
	c.Out.OK()
	s.set(closing)
	s.conn.CloseAfterFlush()
}

func (s *session) reset(c *engine.Call) {
	if s.is(monitoring) {
		s.srv.monitors.Remove(s.conn)
	}
	s.batch.Discard()
	s.push.UnsubscribeAll()
	s.push.Untrack()
	s.conn.SetClass(network.Normal)
	s.caller.Rename(func(who *batch.Identity) { who.Name = "" })
	s.caller.SetUser(s.srv.auth.Default())
	s.resetState()
	setReplyProto(c, 2)
	c.Out.Simple("RESET")
}

func (s *session) selectDB(c *engine.Call) {
	n, ok := protocol.ParseInt(c.Args[1])
	switch {
	case !ok:
		c.Out.Error(protocol.ErrNotInteger)
	case n != int64(int32(n)):
		c.Out.Error(admin.ErrRange(math.MinInt32, math.MaxInt32))
	case s.caller.OnClusterPort() && n != 0 && s.srv.member.HasPeers() && !s.srv.member.Supports(meta.FeatureRelease12):
		// The previous release refuses this, and a client that routes must be able to select the database on every node.
		c.Out.Error(errSelectInCluster)
	case n < 0 || n >= int64(s.srv.ks.Databases()):
		c.Out.Error(protocol.ErrDBIndex)
	default:
		s.caller.SetDB(int(n))
		c.DB.Select(int(n))
		c.Out.OK()
	}
}

// hello is read whole before any of it is done, so that a refused HELLO leaves
// the connection as it was.
func (s *session) hello(c *engine.Call) {
	h, err := parseHello(c.Args[1:])
	if err == nil && h.password != nil {
		err = s.login(c, h.user, h.password)
	}
	if err == nil && !s.is(authenticated) && s.srv.auth.NeedsPassword() {
		err = errHelloNoAuth
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	if h.named {
		s.caller.Rename(func(who *batch.Identity) { who.Name = string(h.name) })
	}
	if h.proto != 0 {
		s.caller.SetProto(int(h.proto))
		setReplyProto(c, int(h.proto))
	}
	s.replyHello(c.Out)
}

type helloOptions struct {
	proto          int64 // 0: as it is
	user, password []byte
	name           []byte
	named          bool
}

func parseHello(args [][]byte) (h helloOptions, err error) {
	if len(args) == 0 {
		return h, nil
	}
	n, ok := protocol.ParseInt(args[0])
	switch {
	case !ok:
		return h, protocol.ErrProtoNotInt
	case n < 2 || n > 3:
		return h, protocol.ErrNoProto
	}
	h.proto = n
	for args = args[1:]; len(args) > 0; {
		switch opt := args[0]; {
		case argv.Is(opt, "AUTH") && len(args) > 2:
			h.user, h.password = args[1], args[2]
			args = args[3:]
		case argv.Is(opt, "SETNAME") && len(args) > 1:
			if !clients.ValidName(args[1]) {
				return h, clients.ErrInvalidName
			}
			h.name, h.named = args[1], true
			args = args[2:]
		default:
			return h, errHelloOption(opt)
		}
	}
	return h, nil
}

// secretOfAuth hides all that follows the name.
func secretOfAuth(_ *session, _ [][]byte, i int) bool { return i > 0 }

// secretOfHello hides user and password.
func secretOfHello(_ *session, args [][]byte, i int) bool {
	is := func(at int) bool { return at > 1 && argv.Is(args[at], "AUTH") }
	return is(i-1) || is(i-2)
}

// mode is "cluster" where clients are told who leads a slot.
func (s *session) mode() string {
	if s.caller.OnClusterPort() {
		return "cluster"
	}
	return "standalone"
}

// replyHello is the answer to HELLO.
func (s *session) replyHello(out *protocol.Writer) {
	zone := s.srv.config.String("zone")
	leaving := s.library() == anyKeyLibrary && s.srv.shutdown.Leaving() // such a client gets no MOVED
	fields := 7
	if zone != "" {
		fields++
	}
	if leaving {
		fields++
	}
	out.Map(fields)
	if leaving {
		out.BulkString("health")
		out.BulkString("leaving")
	}
	if zone != "" { // as Valkey tells it
		out.BulkString("availability_zone")
		out.BulkString(zone)
	}
	out.BulkString("server")
	out.BulkString("redis")
	out.BulkString("version")
	out.BulkString(info.RedisVersion)
	out.BulkString("proto")
	out.Int(int64(s.caller.Proto()))
	out.BulkString("id")
	out.Uint(s.publicID())
	out.BulkString("mode")
	out.BulkString(s.mode())
	out.BulkString("role")
	out.BulkString(s.replicationRole())
	out.BulkString("modules")
	out.Array(0)
}

// setReplyProto sets the protocol of all later replies. In a cluster, the replies that follow a
// submitted call in the same pipeline go to a separate writer.
func setReplyProto(c *engine.Call, version int) {
	c.Out.SetProto(version)
	if calls, ok := c.Inflight.(engine.Inflight); ok {
		calls.Out().SetProto(version)
	}
}

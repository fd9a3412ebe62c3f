package server

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// clientFilterSyntax are the options that clientfilter.go reads.
const clientFilterSyntax = "[ID client-id [client-id ...]] [TYPE <NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB>] [USER username]" +
	" [ADDR address] [LADDR address] [IP ip] [NAME name] [LIB-NAME libname] [LIB-VER libver] [FLAGS flags] [CAPA capa] [DB db]" +
	" [MAXAGE seconds] [IDLE seconds] [SKIPME <YES | NO>]" +
	" [NOT-ID client-id [client-id ...]] [NOT-TYPE <NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB>] [NOT-USER username]" +
	" [NOT-ADDR address] [NOT-LADDR address] [NOT-IP ip] [NOT-NAME name] [NOT-LIB-NAME libname] [NOT-LIB-VER libver]" +
	" [NOT-FLAGS flags] [NOT-CAPA capa] [NOT-DB db]"

// clientCommands is CLIENT: what a connection may say and learn of itself and
// of others.
func clientCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "CLIENT", Group: "connection", Since: "2.4.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects and manages client connections.",
		}, sub: []local{
			{Command: command.Command{
				Name: "CACHING", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "<YES | NO>",
				Summary: "Turns key tracking (client-side caching) on or off for the next command.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientCaching},
			{Command: command.Command{
				Name: "CONSISTENCY", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<LINEARIZABLE | LEASE | LOCAL | BOUNDED milliseconds>",
				Summary: "Sets the consistency level of this connection's reads.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientConsistency},
			{Command: command.Command{
				Name: "GETNAME", Group: "connection", Since: "2.6.9", Complexity: "O(1)",
				Summary: "Returns the connection's name.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientGetName, tested: true},
			{Command: command.Command{
				Name: "GETREDIR", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Summary: "Returns the ID of the client that receives this connection's invalidation messages.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientGetRedir},
			{Command: command.Command{
				Name: "ID", Group: "connection", Since: "5.0.0", Complexity: "O(1)",
				Summary: "Returns this connection's ID.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientID, tested: true},
			{Command: command.Command{
				Name: "INFO", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Describes this connection.",
				Flags:   admin.ClientFlags, Tips: []string{admin.TipVaries},
			}, run: (*session).clientInfo, tested: true},
			{Command: command.Command{
				Name: "KILL", Group: "connection", Since: "2.4.0", Complexity: "O(N) where N is the number of client connections",
				Syntax:  "<address | <" + clientFilterSyntax + ">>",
				Summary: "Closes the connections that match all the filters.",
				Flags:   admin.Flags | command.Unbounded, Arity: -3,
			}, run: (*session).clientKill, allNodes: true},
			{Command: command.Command{
				Name: "LIST", Group: "connection", Since: "2.4.0", Complexity: "O(N) where N is the number of client connections",
				Syntax:  clientFilterSyntax,
				Summary: "Lists the connections that match all the filters, one per line.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipVaries},
			}, run: (*session).clientList, tested: true, allNodes: true},
			{Command: command.Command{
				Name: "MAINT_NOTIFICATIONS", Group: "connection", Since: "8.4.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF> [MOVING-ENDPOINT-TYPE <INTERNAL-IP | INTERNAL-FQDN | EXTERNAL-IP | EXTERNAL-FQDN | NONE>]",
				Summary: "Turns maintenance notifications on or off for this connection.",
				Notes:   []string{"Before the node restarts or leaves the cluster, a notification tells the client where to reconnect."},
				Flags:   admin.ClientFlags | command.AnyUser,
			}, run: (*session).clientMaintNotifications},
			{Command: command.Command{
				Name: "NO-EVICT", Group: "connection", Since: "7.0.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF>",
				Summary: "Sets whether this connection is exempt from client eviction (maxmemory-clients).",
				Flags:   admin.Flags,
			}, run: (*session).clientNoEvict},
			{Command: command.Command{
				Name: "NO-TOUCH", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF>",
				Summary: "Sets whether this connection's reads count as key accesses for eviction.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientNoTouch},
			{Command: command.Command{
				Name: "PAUSE", Group: "connection", Since: "3.0.0", Complexity: "O(1)",
				Syntax:  "timeout [WRITE | ALL]",
				Summary: "Delays all commands, or only writes, for the given number of milliseconds.",
				Flags:   admin.Flags,
			}, run: (*session).clientPause},
			{Command: command.Command{
				Name: "REPLY", Group: "connection", Since: "3.2.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF | SKIP>",
				Summary: "Turns replies on or off, or skips the next reply.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientReply},
			{Command: command.Command{
				Name: "SETINFO", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<LIB-NAME libname | LIB-VER libver>",
				Summary: "Records the client library's name or version.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientSetInfo},
			{Command: command.Command{
				Name: "SETNAME", Group: "connection", Since: "2.6.9", Complexity: "O(1)",
				Syntax:  "connection-name",
				Summary: "Names the connection.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientSetName},
			{Command: command.Command{
				Name: "TRACKING", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
				Summary: "Turns client-side caching on or off.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientTracking},
			{Command: command.Command{
				Name: "TRACKINGINFO", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Returns this connection's client-side caching state.",
				Flags:   admin.ClientFlags,
			}, run: (*session).clientTrackingInfo},
			{Command: command.Command{
				Name: "UNBLOCK", Group: "connection", Since: "5.0.0", Complexity: "O(1)",
				Syntax:  "client-id [TIMEOUT | ERROR]",
				Summary: "Interrupts another client's blocking command.",
				Flags:   admin.Flags,
			}, run: (*session).clientUnblock, allNodes: true},
			{Command: command.Command{
				Name: "UNPAUSE", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Cancels CLIENT PAUSE.",
				Flags:   admin.Flags,
			}, run: (*session).clientUnpause},
		}},
	}
}

func (s *session) clientID(c *engine.Call) { c.Out.Uint(s.publicID()) }

func (s *session) clientGetName(c *engine.Call) {
	if name := s.identity.Load().name; name != "" {
		c.Out.BulkString(name)
		return
	}
	c.Out.Null()
}

func (s *session) clientSetName(c *engine.Call) {
	name := c.Args[2]
	if !plain(name) {
		c.Out.Error(errNameSpaces)
		return
	}
	s.rename(func(who *identity) { who.name = string(name) })
	c.Out.OK()
}

func (s *session) clientSetInfo(c *engine.Call) {
	attr, value := c.Args[2], c.Args[3]
	isName := argv.Is(attr, "LIB-NAME")
	if !isName && !argv.Is(attr, "LIB-VER") {
		c.Out.Error(errInfoOption(attr))
		return
	}
	if !plain(value) {
		c.Out.Error(errInfoPlain(attr))
		return
	}
	s.rename(func(who *identity) {
		if isName {
			who.libName = string(value)
		} else {
			who.libVer = string(value)
		}
	})
	c.Out.OK()
}

// onOff reads the only argument of a subcommand; ok is false, and the error
// replied, when it is neither.
func onOff(c *engine.Call) (on, ok bool) {
	switch arg := c.Args[2]; {
	case argv.Is(arg, "ON"):
		return true, true
	case argv.Is(arg, "OFF"):
		return false, true
	}
	c.Out.Error(protocol.ErrSyntax)
	return false, false
}

func (s *session) clientNoEvict(c *engine.Call) {
	if on, ok := onOff(c); ok {
		s.switchTo(noEvict, on)
		c.Out.OK()
	}
}

func (s *session) clientNoTouch(c *engine.Call) {
	if on, ok := onOff(c); ok {
		s.switchTo(noTouch, on)
		c.NoTouch = on
		c.Out.OK()
	}
}

func (s *session) clientReply(c *engine.Call) {
	switch mode := c.Args[2]; {
	case argv.Is(mode, "ON"):
		s.clear(replyOff | replySkip | replySkipNext)
		c.Out.OK()
	case argv.Is(mode, "OFF"):
		s.set(replyOff)
	case argv.Is(mode, "SKIP"):
		s.switchTo(replySkipNext, !s.is(replyOff))
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

func (s *session) clientPause(c *engine.Call) {
	if len(c.Args) > 4 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	all := true
	if len(c.Args) == 4 {
		all = !argv.Is(c.Args[3], "WRITE")
		if all && !argv.Is(c.Args[3], "ALL") {
			c.Out.Error(errPauseMode)
			return
		}
	}
	ms, err := pauseTime(c.Args[2])
	if err != nil {
		c.Out.Error(err)
		return
	}
	what := pauseWrites
	if all {
		what = pauseAll
	}
	s.pause(c, what, ms)
}

func pauseTime(arg []byte) (time.Duration, error) {
	const longest = 1 << 40 // ms; centuries
	ms, ok := protocol.ParseInt(arg)
	switch {
	case !ok || ms > longest:
		return 0, admin.ErrTimeout
	case ms < 0:
		return 0, admin.ErrNegativeTimeout
	}
	return time.Duration(ms) * time.Millisecond, nil
}

func (s *session) clientUnpause(c *engine.Call) {
	s.pause(c, pauseNone, 0)
}

package clients

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
)

// filterSyntax lists the options that filter.go parses.
const filterSyntax = "[ID client-id [client-id ...]] [TYPE <NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB>] [USER username]" +
	" [ADDR address] [LADDR address] [IP ip] [NAME name] [LIB-NAME libname] [LIB-VER libver] [FLAGS flags] [CAPA capa] [DB db]" +
	" [MAXAGE seconds] [IDLE seconds] [SKIPME <YES | NO>]" +
	" [NOT-ID client-id [client-id ...]] [NOT-TYPE <NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB>] [NOT-USER username]" +
	" [NOT-ADDR address] [NOT-LADDR address] [NOT-IP ip] [NOT-NAME name] [NOT-LIB-NAME libname] [NOT-LIB-VER libver]" +
	" [NOT-FLAGS flags] [NOT-CAPA capa] [NOT-DB db]"

// Commands returns CLIENT.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "CLIENT", Group: "connection", Since: "2.4.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects and manages client connections.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "CACHING", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "<YES | NO>",
				Summary: "Turns key tracking (client-side caching) on or off for the next command.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientCaching},
			{Command: command.Command{
				Name: "CONSISTENCY", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<LINEARIZABLE | LEASE | LOCAL | BOUNDED milliseconds>",
				Summary: "Sets the consistency level of this connection's reads.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientConsistency},
			{Command: command.Command{
				Name: "GETNAME", Group: "connection", Since: "2.6.9", Complexity: "O(1)",
				Summary: "Returns the connection's name.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientGetName, Traits: admin.ScriptableInTests},
			{Command: command.Command{
				Name: "GETREDIR", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Summary: "Returns the ID of the client that receives this connection's invalidation messages.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientGetRedir},
			{Command: command.Command{
				Name: "ID", Group: "connection", Since: "5.0.0", Complexity: "O(1)",
				Summary: "Returns this connection's ID.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientID, Traits: admin.ScriptableInTests},
			{Command: command.Command{
				Name: "INFO", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Describes this connection.",
				Flags:   admin.ClientFlags, Tips: []string{admin.TipVaries},
			}, Run: Handler.clientInfo, Traits: admin.ScriptableInTests},
			{Command: command.Command{
				Name: "KILL", Group: "connection", Since: "2.4.0", Complexity: "O(N) where N is the number of client connections",
				Syntax:  "<address | <" + filterSyntax + ">>",
				Summary: "Closes the connections that match all the filters.",
				Flags:   admin.Flags | command.Unbounded, Arity: -3,
			}, Run: Handler.clientKill, Traits: admin.AllNodes},
			{Command: command.Command{
				Name: "LIST", Group: "connection", Since: "2.4.0", Complexity: "O(N) where N is the number of client connections",
				Syntax:  filterSyntax,
				Summary: "Returns one line for each connection that matches all the filters.",
				Flags:   admin.Flags | command.Unbounded, Tips: []string{admin.TipVaries},
			}, Run: Handler.clientList, Traits: admin.ScriptableInTests | admin.AllNodes},
			{Command: command.Command{
				Name: "MAINT_NOTIFICATIONS", Group: "connection", Since: "8.4.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF> [MOVING-ENDPOINT-TYPE <INTERNAL-IP | INTERNAL-FQDN | EXTERNAL-IP | EXTERNAL-FQDN | NONE>]",
				Summary: "Turns maintenance notifications on or off for this connection.",
				Notes:   []string{"Before the node restarts or leaves the cluster, a notification tells the client where to reconnect."},
				Flags:   admin.ClientFlags | command.AnyUser,
			}, Run: Handler.clientMaintNotifications},
			{Command: command.Command{
				Name: "NO-EVICT", Group: "connection", Since: "7.0.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF>",
				Summary: "Sets whether this connection is exempt from client eviction (maxmemory-clients).",
				Flags:   admin.Flags,
			}, Run: Handler.clientNoEvict},
			{Command: command.Command{
				Name: "NO-TOUCH", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF>",
				Summary: "Sets whether the eviction policy ignores this connection's reads.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientNoTouch},
			{Command: command.Command{
				Name: "PAUSE", Group: "connection", Since: "3.0.0", Complexity: "O(1)",
				Syntax:  "timeout [WRITE | ALL]",
				Summary: "Delays all commands, or only writes, for the given number of milliseconds.",
				Flags:   admin.Flags,
			}, Run: Handler.clientPause},
			{Command: command.Command{
				Name: "REPLY", Group: "connection", Since: "3.2.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF | SKIP>",
				Summary: "Turns replies on or off, or skips the next reply.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientReply},
			{Command: command.Command{
				Name: "SETINFO", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
				Syntax:  "<LIB-NAME libname | LIB-VER libver>",
				Summary: "Records the client library's name or version.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientSetInfo},
			{Command: command.Command{
				Name: "SETNAME", Group: "connection", Since: "2.6.9", Complexity: "O(1)",
				Syntax:  "connection-name",
				Summary: "Names the connection.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientSetName},
			{Command: command.Command{
				Name: "TRACKING", Group: "connection", Since: "6.0.0", Complexity: "O(1)",
				Syntax:  "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
				Summary: "Turns client-side caching on or off.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientTracking},
			{Command: command.Command{
				Name: "TRACKINGINFO", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Returns this connection's client-side caching state.",
				Flags:   admin.ClientFlags,
			}, Run: Handler.clientTrackingInfo},
			{Command: command.Command{
				Name: "UNBLOCK", Group: "connection", Since: "5.0.0", Complexity: "O(1)",
				Syntax:  "client-id [TIMEOUT | ERROR]",
				Summary: "Interrupts another client's blocking command.",
				Flags:   admin.Flags,
			}, Run: Handler.clientUnblock, Traits: admin.AllNodes},
			{Command: command.Command{
				Name: "UNPAUSE", Group: "connection", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Cancels CLIENT PAUSE.",
				Flags:   admin.Flags,
			}, Run: Handler.clientUnpause},
		}},
	}
}

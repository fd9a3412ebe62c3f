package sentinel

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/argv"
)

// StackExchange.Redis needs more from a Sentinel deployment than other clients do:
//
//   - It switches to cluster mode if the master reports a cluster, and then rejects multi-key commands.
//   - It sends each query to all Sentinels, and waits 5 s for a dead one. Because a Sentinel dies with its
//     node, finding an unknown master takes 20 s. It is fast only if it was connected to the new master
//     as a replica, and learns the new role when it reconnects.
//
// So this library, and no other, is told that the other nodes are replicas. It is recognized by its
// handshake, because it sends no name to a Sentinel and applications can change the names that it sends
// to a data port. The handshake is one pipeline, in which brackets mark optional commands:
//
//	..., SENTINEL MASTERS, INFO replication, INFO server, [CLUSTER ...], [GET tie-breaker], ECHO or PING
//
// It reads the tie-breaker key only if it was configured without Sentinel.

// IsStackExchange reports whether a name from CLIENT SETINFO LIB-NAME is that of StackExchange.Redis.
// Frameworks append suffixes to it.
func IsStackExchange(library string) bool { return strings.HasPrefix(library, "SE.Redis") }

// IsProbe reports whether a command is the one with which StackExchange.Redis tests for a Sentinel.
func IsProbe(args [][]byte) bool { return isCommand(args, "SENTINEL", "MASTERS") }

// AsksRole reports whether a command is the one with which StackExchange.Redis reads a server's role.
func AsksRole(args [][]byte) bool { return isCommand(args, "INFO", "REPLICATION") }

func isCommand(args [][]byte, words ...string) bool { return slices.EqualFunc(args, words, argv.Is) }

// Handshake is the result of ReadHandshake.
type Handshake int

const (
	// Incomplete means that more input is needed.
	Incomplete Handshake = iota
	// Foreign means that the input is not a handshake of StackExchange.Redis.
	Foreign
	// Direct means that the client was configured with the addresses of data ports.
	Direct
	// Discovered means that the client has the address from a Sentinel.
	Discovered
)

// ReadHandshake classifies the input that follows INFO replication on a data port.
func ReadHandshake(in []byte) Handshake {
	var parser protocol.Parser
	limits := protocol.Limits{MaxBulk: 1 << 10, MaxCount: 2, MaxInline: 1 << 10}
	for i := 0; ; i++ {
		n, args, err := parser.Next(in, nil, &limits)
		switch {
		case err == nil && n == 0:
			return Incomplete
		case err != nil || len(args) == 0:
			return Foreign
		case i == 0 && isCommand(args, "INFO", "SERVER"), (i == 1 || i == 2) && argv.Is(args[0], "CLUSTER"):
		case i > 0 && argv.Is(args[0], "GET"):
			return Direct
		case i > 0 && (argv.Is(args[0], "ECHO") || argv.Is(args[0], "PING")):
			return Discovered
		default:
			return Foreign
		}
		in = in[n:]
	}
}

// IsMaster reports whether this node presents itself as the master to StackExchange.Redis.
func (s *Service) IsMaster() bool { return s.promoted.Load() }

// Master returns the address of the designated node. known is false while this node cannot answer.
func (s *Service) Master(encrypted bool) (host string, port int, known bool) {
	if v := s.view.Load().forClient(encrypted); v != nil {
		return v.master.host, v.master.port, true
	}
	return "?", 0, false
}

// Adapts reports whether the node adapts its replies to StackExchange.Redis. An explicit "port-mode auto"
// prevents that, because it asks the node to show the cluster to every client.
func (s *Service) Adapts() bool {
	return s.enabled && s.o.Member != nil && (s.portMode.String() == "standalone" || !s.portMode.Value().Given())
}

// trackRole updates the result of IsMaster, and closes the connections that were told the other role.
//
// A successor waits until its predecessor has stepped down, because StackExchange.Redis 2.8.58 never
// again uses a server that it has seen as a second master.
func (w *watcher) trackRole() {
	if v := w.view.Load(); v != nil && v.master.id == w.id() {
		w.namedFor++
	} else {
		w.namedFor = 0
	}
	if master := w.namedFor > demoteAfter; w.promoted.Swap(master) != master {
		w.o.Node.CloseClients(CloseOutdated)
	}
}

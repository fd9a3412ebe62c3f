package admin

import (
	"errors"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Errors that several components return.
const (
	// ErrStandalone answers a command that needs a cluster, on a standalone node.
	ErrStandalone = protocol.Error("ERR this node is alone (standalone mode): create a cluster with cached --cluster-enabled yes, or join one with cached --join HOST:BUSPORT" + errcode.Standalone)
	// ErrNotJoined answers a command that arrives before the node has joined its cluster.
	ErrNotJoined = protocol.Error("CLUSTERDOWN This node is not a member of its cluster yet; see /readyz or the server log for the reason" + errcode.NotJoined)
	// ErrSlot answers an invalid slot number.
	ErrSlot = protocol.Error("ERR Invalid or out of range slot")
	// ErrTimeout answers a timeout that is not a number.
	ErrTimeout = protocol.Error("ERR timeout is not an integer or out of range")
	// ErrNegativeTimeout answers a negative timeout.
	ErrNegativeTimeout = protocol.Error("ERR timeout is negative")
)

// ErrSubcommand answers a subcommand that has too many optional arguments.
func ErrSubcommand(c *engine.Call) error {
	return protocol.Errorf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		argv.Cut(c.Args[1], 128), strings.ToUpper(c.Cmd.Parent().FullName()))
}

// ErrRange answers a number that is invalid or outside its range.
func ErrRange(low, high int64) error {
	return protocol.Errorf("ERR value is out of range, value must between %d and %d", low, high)
}

// ErrCluster converts an error of the cluster node into a reply.
func ErrCluster(err error) error {
	switch {
	case errors.Is(err, meta.ErrNoNode):
		return protocol.Errorf("ERR %s. List the nodes with NODE LIST or `cached nodes`", err)
	case errors.Is(err, cluster.ErrNotLeader):
		return protocol.Errorf("CLUSTERDOWN the metadata group has no leader, so membership cannot change. " +
			"Run `cached status` to list the voting nodes, and start any that are not running. If those nodes are permanently lost, run `cached recover`")
	case errors.Is(err, cluster.ErrUnknown):
		return protocol.Errorf("UNKNOWNOUTCOME %s. Check `cached status` before you retry", err)
	case errors.Is(err, cluster.ErrUnsent):
		return protocol.Errorf("CLUSTERDOWN %s. Nothing was changed, so it is safe to retry", err)
	}
	return protocol.Errorf("ERR %s", err)
}

const errCountRequired = protocol.Error("ERR the cluster has been split, so partition 0 no longer holds all keys. " +
	"Add the partition count to the command")

const (
	errRulesChanged  = protocol.Error("TRYAGAIN the colocation rules have changed, so keys have moved between partitions. Copy all partitions again")
	errRulesRequired = protocol.Error("ERR the cluster has colocation rules that this request does not know. " +
		"Add RULES to the command")
)

func errCountChanged(actual int, expected int64) error {
	return protocol.Errorf("TRYAGAIN the partition count is now %d, not %d. List the partitions again", actual, expected)
}

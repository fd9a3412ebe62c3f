// Package admin declares administrative commands, which manage a component of the node instead of keys.
//
// A component lists its commands as rows of type Command[H]. H is the handlers' receiver: a small struct
// that holds the component and, if needed, a view of the calling connection. Package server adds the rows
// to the command table and builds an H for each call, so a handler can reach nothing else.
package admin

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// Command is a row of the command table whose handler is a method of H.
type Command[H any] struct {
	command.Command
	Traits      Traits
	Run         func(H, *engine.Call)
	Subcommands []Command[H]

	// Secret, if set, reports whether MONITOR and SLOWLOG must hide argument i.
	Secret func(h H, args [][]byte, i int) bool
	// Subjects, if set, returns the arguments that the audit log may show.
	Subjects func(h H, args [][]byte) []string
	// Unlocked, if set, reports whether a call needs no stripe, so that a script may make it.
	Unlocked func(h H, args [][]byte) bool
}

// Traits tell the dispatcher how to run a command. Unlike its flags, they are not visible in COMMAND.
type Traits uint16

// The traits of a command.
const (
	// Early commands are served before the node has joined its cluster.
	Early Traits = 1 << iota
	// Lingers marks a command that may wait for a long time on its worker.
	Lingers
	// MakesReplica marks a command that makes the node replicate another server.
	MakesReplica
	// AllNodes marks a command that covers the other nodes, except on the cluster port.
	AllNodes
	// ScriptableInTests allows a command in scripts after DEBUG SET-DISABLE-DENY-SCRIPTS 1. The
	// command must neither wait for a stripe nor change its session.
	ScriptableInTests
	// Subscribes marks a command that changes subscriptions. A subscribed RESP2 client may call it, and
	// CLIENT REPLY OFF does not mute its confirmations.
	Subscribes
)

// Flags that many administrative commands share.
const (
	AlwaysFlags = command.Loading | command.Stale // served in any state of the keyspace
	ClientFlags = AlwaysFlags | command.NoScript
	Flags       = ClientFlags | command.Admin
)

// Command tips, which tell cluster clients and proxies which nodes to ask and how to combine the replies.
const (
	TipVaries       = "nondeterministic_output"
	TipVariesOrder  = "nondeterministic_output_order"
	TipAllNodes     = "request_policy:all_nodes"
	TipAllShards    = "request_policy:all_shards"
	TipAllSucceeded = "response_policy:all_succeeded"
	TipSpecial      = "response_policy:special"
	TipMin          = "response_policy:agg_min"
	TipSum          = "response_policy:agg_sum"
)

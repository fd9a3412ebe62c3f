// Package clients implements CLIENT, which lists, configures, pauses and disconnects client connections.
//
// The package does not own the connections. It finds them in a Directory and sees each one as a Client,
// which provides a Description and a few operations. In a cluster, it also assigns cluster-wide client IDs,
// extends some subcommands to the other nodes, and asks clients to move before the node leaves.
package clients

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/pause"
	"github.com/cachedserver/cached/server/tracking"
)

// Client is any connection of this node. Any goroutine may call its methods. Two values must be
// equal if they represent the same connection.
type Client interface {
	// ID returns the connection's local ID.
	ID() uint64
	// Describe returns the connection's current state.
	Describe() Description
	// Settings returns the options that the client has set.
	Settings() *Settings
	// Push sends a RESP3 push message.
	Push(message []byte)
	// Kill closes the connection, and discards replies that have not been sent.
	Kill()
	// Unblock ends a blocking command with an error, or as if it had timed out if reason is empty.
	// It returns false if the client is not blocked.
	Unblock(reason protocol.Error) bool
}

// Conn is the calling connection. Only the running command may call the methods that it adds to Client.
type Conn interface {
	Client

	// Name returns the connection's name, or "" if it has none.
	Name() string
	SetName(string)
	SetLibName(string)
	SetLibVersion(string)
	// SetLastCommand publishes the running command, which the session otherwise does later.
	SetLastCommand(*command.Command)
	// SetReadAge sets how stale the connection's reads may be, starting with the given call.
	SetReadAge(*engine.Call, command.Age)
	// CloseAfterReply closes the connection once the reply has been sent.
	CloseAfterReply()

	// Tracker returns the state of client-side caching, or nil if it is off.
	Tracker() *tracking.Tracker
	// Track turns client-side caching on, or changes its options.
	Track(*tracking.Tracker) error
	// Untrack turns client-side caching off.
	Untrack()

	// CoversAllNodes reports whether a command also applies to the clients of other nodes.
	CoversAllNodes(*command.Command) bool
	// PausesAllNodes reports whether CLIENT PAUSE and UNPAUSE also apply to other nodes.
	PausesAllNodes() bool
	// NotePause adds the start or end of a pause to the timeline. It may be called while the command is deferred.
	NotePause(text, detail string)
	// InExec reports whether the command is part of a transaction.
	InExec() bool
	// OnWorker reports whether the command runs on a worker, where it may block.
	OnWorker() bool
	// Defer suspends the connection and finishes the command on another goroutine.
	Defer(c *engine.Call, finish func(out *protocol.Writer))
}

// Directory finds the node's connections.
type Directory interface {
	// All returns the open connections in the order of their IDs.
	All() []Client
	// ByID returns the connection with a local ID, or nil if there is none.
	ByID(id uint64) Client
}

// MasterLink is the connection to the Redis master that the node may replicate.
type MasterLink interface {
	// Break closes the connection if there is one and its addresses match, and reports whether it did.
	Break(match func(remote, local string) bool) bool
}

// Notifier delivers key invalidations to this node.
type Notifier interface {
	// Settled reports whether the node already receives the invalidations that its clients need.
	Settled() bool
	// Await waits until it does.
	Await()
}

// Options are the dependencies of a Registry.
type Options struct {
	Config    *config.Config
	Directory Directory
	Master    MasterLink
	Member    *membership.Membership
	Pause     *pause.Gate
	Tracking  *tracking.Table
	Redirects *Redirects
	Notifier  Notifier
	Users     interface{ Lookup(name string) *acl.User }
	Shutdown  interface{ Leaving() bool }
	Now       func() time.Time // the time of commands

	WriteTimeout time.Duration // for which a write waits for a majority
}

// Registry manages the client connections of a node.
type Registry struct {
	o      Options
	idBase atomic.Uint64 // see id.go; 0 until the cluster has numbered this node
}

// New returns a Registry.
func New(o Options) *Registry { return &Registry{o: o} }

// Handler runs one CLIENT subcommand for one connection.
type Handler struct {
	*Registry
	Conn Conn
}

package batch

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/shard/host"
)

// Caller is the client that commands run for: its identity, database, protocol and claim on memory.
// A forwarded batch carries it to the leader, so the logs there name the same client.
//
// The session's thread, or the worker of its current command, changes it. Any goroutine may read the identity,
// the database and the protocol.
type Caller struct {
	conn     *network.Conn
	settings *clients.Settings        // the session's; NO-TOUCH is forwarded
	remote   *remoteCall              // nil unless the client is connected to another node
	identity atomic.Pointer[Identity] // never nil
	claim    *claim.Claim             // the temporary memory of its current request
	db       atomic.Int32
	proto    atomic.Int32

	routed        bool // it connected to the cluster port or the replica port; never changes
	onClusterPort bool // the rules of Redis Cluster apply
	onReplicaPort bool // implies onClusterPort
}

// Identity is what a client says of itself, and who it proved to be. Replaced
// as a whole, never changed.
type Identity struct {
	Name, LibName, LibVersion string
	ClaimedLibrary            string // like LibName, but also set if CLIENT SETINFO was refused
	User                      *acl.User

	storedNumbers bool // see Caller.NoteDatabase
}

// Port is the kind of listener that a client has connected to.
type Port uint8

// The ports.
const (
	ClientPort Port = iota
	ClusterPort
	ReplicaPort
)

// Init prepares the Caller of a connection.
func (c *Caller) Init(conn *network.Conn, port Port, who *Identity, settings *clients.Settings, memory *claim.Claim) {
	c.conn, c.settings, c.claim = conn, settings, memory
	c.routed, c.onClusterPort, c.onReplicaPort = port != ClientPort, port != ClientPort, port == ReplicaPort
	c.identity.Store(who)
}

// Identity returns the client's identity, which must not be modified.
func (c *Caller) Identity() *Identity { return c.identity.Load() }

// Rename replaces the identity with a changed copy.
func (c *Caller) Rename(change func(*Identity)) {
	who := *c.identity.Load()
	change(&who)
	c.identity.Store(&who)
}

// DB returns the selected database.
func (c *Caller) DB() int { return int(c.db.Load()) }

// SetDB selects a database.
func (c *Caller) SetDB(db int) { c.db.Store(int32(db)) }

// Proto returns the version of RESP that the client speaks.
func (c *Caller) Proto() int { return int(c.proto.Load()) }

// SetProto sets the version of RESP.
func (c *Caller) SetProto(version int) { c.proto.Store(int32(version)) }

// Routed reports whether the client has connected to the cluster port or the replica port.
func (c *Caller) Routed() bool { return c.routed }

// OnClusterPort reports whether the rules of Redis Cluster apply.
func (c *Caller) OnClusterPort() bool { return c.onClusterPort }

// OnReplicaPort reports whether the client has connected to the replica port.
func (c *Caller) OnReplicaPort() bool { return c.onReplicaPort }

// AllowAnyKey has the cluster port serve the client as the client port does. It has no effect on the replica port.
func (c *Caller) AllowAnyKey() {
	if c.onClusterPort && !c.onReplicaPort {
		c.onClusterPort = false
	}
}

// OneSlot tells whether the client goes by Redis Cluster's rule, that keys used together have one slot.
func (c *Caller) OneSlot() bool { return c.onClusterPort || c.remote != nil && c.remote.oneSlot }

// Forwarded reports whether the client is connected to another node.
func (c *Caller) Forwarded() bool { return c.remote != nil }

// Origin returns the client's ID, and the node that it is on; 0: this one.
func (c *Caller) Origin() (client, node uint64) {
	if c.remote != nil {
		return c.remote.client, c.remote.origin
	}
	return c.conn.ID(), 0
}

// Addr returns the client's address. It is "cluster:0" if the client's node has not sent it.
func (c *Caller) Addr() string {
	if c.remote != nil && len(c.remote.address) > 0 {
		return string(c.remote.address)
	}
	return c.conn.RemoteAddr()
}

func (c *Caller) actor() recorder.Caller {
	return recorder.Caller{User: c.Identity().User.Name(), Addr: c.Addr()}
}

// may reports whether the user may make a call in database db.
func (c *Caller) may(db int, cmd *command.Command, args [][]byte) bool {
	user := c.Identity().User
	return user.Rules().Unlimited() || auth.Allowed(user, db, cmd, args)
}

// severalSlots words a refusal of keys in several slots: clients of the cluster port know
// what to do, others are told.
func (c *Caller) severalSlots(err error) error {
	if c.onClusterPort {
		return err
	}
	return host.SeveralSlots(err, true)
}

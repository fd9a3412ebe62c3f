package claim

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// Node is what the claims of a node share. Its exported fields must not change once a claim uses it.
type Node struct {
	Keyspace *store.Keyspace
	Config   *config.Config
	Table    *command.Table
	Engine   *engine.Engine
	Scripts  *scripting.Scheduler
	Network  *network.Server
	Heap     *goheap.Account
	Cluster  Cluster // nil on a standalone node

	ClientBound *atomic.Int64 // bytes that all clients may hold; 0 is no limit
	EncryptsLog func() bool   // reports whether a standalone node writes an encrypted append-only file

	expectedReads atomic.Int64 // the sum of window.expected over all claims
}

// Cluster describes where the data of a request goes.
type Cluster interface {
	// Forwards reports whether another node leads the key's partition.
	Forwards(db int, key []byte) bool
	// Stores reports whether this node has a replica of the key's partition.
	Stores(db int, key []byte) bool
	// CheckWriteSize refuses a write that is too large for the log.
	CheckWriteSize(bytes int64) error
}

// Session is what a Claim needs from its owner. A short request calls none of these methods.
type Session interface {
	// Blocking reports whether the client waits in a blocking command. Any goroutine may call it.
	Blocking() bool
	// Dismissed reports whether the client was disconnected or has timed out. Any goroutine may call it.
	Dismissed() bool
	// LeaveThrottle stops counting the request as work in flight. It is called on the connection's thread.
	LeaveThrottle()
	// DeclaresKeys reports whether a script uses only the keys that its call names.
	DeclaresKeys(script request.Call) bool
}

// Claim holds the temporary memory of a client's current request, and the sizes of its recent replies. It implements
// command.Claim.
//
// The connection's thread uses it, or the worker of the current request while the session is parked. Any goroutine
// may call the methods that use only the reservation and the atomic fields.
type Claim struct {
	node    *Node
	conn    *network.Conn
	session Session

	reservation reserve.Reservation // from the first byte of a request to its reply
	ticket      *admit.Ticket       // of the latest wait for the reservation; only the connection's thread uses it

	// Invariant: closed implies that turn is nil, released, or about to be released by setTurn.
	turn     atomic.Pointer[reserve.ReplyTurn] // of the reply that is being built
	closed   atomic.Bool
	bypassed atomic.Bool // the request has started without a turn while a lane was full
	guess    int64       // size of the turn if it was taken for a guess, or 0

	// The history of replies.
	expected     atomic.Int64 // size of the recent large replies
	window       window
	guessedWrong bool // a guess was followed by a short reply, and by no large reply since
}

// Wait is the reason why a request cannot continue. The zero value lets it continue.
type Wait struct {
	For    Resource
	Ticket *admit.Ticket // wakes the connection when it ends; nil for Earlier
}

// Resource is something that a request waits for.
type Resource uint8

// The resources.
const (
	Earlier   Resource = iota + 1 // the replies to the earlier commands of the pipeline, which own the claim
	Buffers                       // room in the buffers of all clients
	Memory                        // the reservation
	ReplyTurn                     // the right to build a large reply
)

// Init prepares an empty claim. conn may be nil if the claim only runs commands, and never returns a Wait.
func (c *Claim) Init(node *Node, conn *network.Conn, session Session) {
	c.node, c.conn, c.session = node, conn, session
	c.reservation.Init(node.Keyspace.Reservations())
}

// Finish releases the reservation of a request that has been answered or abandoned, and ends its wait for memory.
// The reply turn lasts until Deliver.
func (c *Claim) Finish() { c.reservation.Release() }

// Close releases the reply turn, and any turn that a worker takes later. It keeps the reservation, which that worker
// may still use.
func (c *Claim) Close() {
	c.closed.Store(true)
	c.turn.Load().Release()
}

// Closed reports whether Close has been called.
func (c *Claim) Closed() bool { return c.closed.Load() }

// Held reports whether the request has used its reservation.
func (c *Claim) Held() bool { return c.reservation.Held() }

// Charged returns the reserved bytes that count against maxmemory.
func (c *Claim) Charged() int64 { return c.reservation.Charged() }

// Waiting reports whether the claim is in the queue for memory, and whether it is in the queue for a reply turn.
func (c *Claim) Waiting() (memory, turn bool) {
	return c.reservation.Waiting(), c.turn.Load().Waiting()
}

// reserve resizes the reservation to bytes, for a request whose own size is peak.
func (c *Claim) reserve(bytes, peak, queued int64) Wait {
	return c.request(reserve.Need{Bytes: bytes, Peak: peak, Deadline: reserve.Deadline(bytes)}, queued)
}

// request resizes the reservation without blocking. queued is the memory of the client's transaction.
func (c *Claim) request(need reserve.Need, queued int64) Wait {
	need.Patient, need.Buffered = true, int64(c.conn.MemoryUse())+queued
	if !c.reservation.Waiting() && c.reservation.Request(need, c.granted) {
		return Wait{}
	}

	// The ticket is allocated only now. granted cannot miss it, because it continues on this thread.
	c.ticket = admit.NewTicket(c.wake)
	return Wait{Memory, c.ticket}
}

// granted ends the wait of request. It is called with the pool locked.
func (c *Claim) granted() {
	c.conn.Post(func(*network.Conn) {
		if !c.reservation.Waiting() { // otherwise a later request has begun to wait
			c.ticket.Grant()
		}
	})
}

func (c *Claim) wake(admit.State)    { c.conn.Wake() }
func (c *Claim) pool() *reserve.Pool { return c.node.Keyspace.Reservations() }
func (n *Node) clustered() bool      { return n.Cluster != nil }

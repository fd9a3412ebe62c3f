package bus

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Transport is raft.Transport, raft.WithPreVote and raft.WithClose of one
// replica. ServerAddress is the ServerID.
type Transport struct {
	bus   *Bus
	group uint64
	local raft.ServerID
	self  []byte // local; Raft asks for it with each message
	epoch uint64

	relay atomic.Bool // see Relay

	intercept atomic.Pointer[func(*raft.RPC) bool]
	acked     func(id raft.ServerID, term, last uint64) // see OnPipelineAck
	decoded   atomic.Pointer[raft.ServerAddress]        // the leader's, nearly always

	consumer chan raft.RPC
	answers  chan *inbound // in the order in which Raft got the requests
	stop     chan struct{}
	once     sync.Once

	mu      sync.RWMutex
	remotes map[raft.ServerID]*remote
	senders map[string][]byte // ids of those who sent, one copy each
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// remote is another replica of the group.
type remote struct {
	id   raft.ServerID
	peer *peer
	trip atomic.Int64 // until an append of a pipeline is answered, on average
}

const (
	consumerSize = 64
	answersSize  = 2 * consumerSize
	maxSenders   = 64
)

// Transport returns a group's transport for the replica local of this node. A
// frame reaches it only if group, epoch and local are the frame's. Close ends it.
func (b *Bus) Transport(group uint64, local raft.ServerID, epoch uint64) *Transport {
	t := &Transport{
		bus: b, group: group, local: local, self: []byte(local), epoch: epoch,
		consumer: make(chan raft.RPC, consumerSize), answers: make(chan *inbound, answersSize), stop: make(chan struct{}),
		remotes: map[raft.ServerID]*remote{}, senders: map[string][]byte{},
	}
	b.groupsMu.Lock()
	b.groups[group] = append(b.groups[group], t)
	b.groupsMu.Unlock()
	if !b.spawn(t.respond) {
		t.Close()
	}
	return t
}

// find returns the replica that a frame names. The bytes are not kept.
func (b *Bus) find(group, epoch uint64, to []byte) *Transport {
	b.groupsMu.RLock()
	defer b.groupsMu.RUnlock()
	for _, t := range b.groups[group] {
		if t.epoch == epoch && string(t.local) == string(to) {
			return t
		}
	}
	return nil
}

func (b *Bus) closeTransports() {
	b.groupsMu.RLock()
	var all []*Transport
	for _, list := range b.groups {
		all = append(all, list...)
	}
	b.groupsMu.RUnlock()
	for _, t := range all {
		t.Close()
	}
}

// Inbox returns the sending side of Consumer, for requests that a replica makes to itself.
func (t *Transport) Inbox() chan<- raft.RPC { return t.consumer }

// Relay has the group's messages go by another node where a replica cannot be reached
// directly. Raft assumes nothing of the way that a message takes, and leases count from
// when it was sent. A snapshot is not relayed.
func (t *Transport) Relay() { t.relay.Store(true) }

// SetIntercept sets who sees every incoming request before Raft does, in the
// connection's reader: it must not wait. It may change the request, its Reader
// and its RespChan, or answer it (now or later, once) and return false: then
// Raft does not get it.
func (t *Transport) SetIntercept(see func(rpc *raft.RPC) (deliver bool)) { t.intercept.Store(&see) }

// OnPipelineAck sets a function that is called when a replica has stored the entries of a pipelined
// request, up to index last. It must be set before the first request, and must not block.
func (t *Transport) OnPipelineAck(f func(id raft.ServerID, term, last uint64)) { t.acked = f }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.local) }

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte {
	if id == t.local {
		return t.self
	}
	return []byte(id)
}

// RoundTrip is how long it takes on average until a replica has answered an append of a
// pipeline; 0: none was answered.
func (t *Transport) RoundTrip(id raft.ServerID) time.Duration {
	return time.Duration(t.remote(id).trip.Load())
}

// addRoundTrip counts a round trip.
func (r *remote) addRoundTrip(d time.Duration) {
	old := r.trip.Load()
	if old == 0 {
		old = int64(d)
	}
	r.trip.Store(max(1, old+(int64(d)-old)/16))
}

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress {
	if last := t.decoded.Load(); last != nil && string(*last) == string(b) {
		return *last
	}
	addr := raft.ServerAddress(b)
	t.decoded.Store(&addr)
	return addr
}

// SetHeartbeatHandler implements raft.Transport: the handler is not used, since
// it runs beside Raft's main thread (DESIGN.md, "Heartbeats").
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Close implements raft.WithClose: nothing arrives any more, and whoever waits
// in one of its methods returns at once. Calling it before Raft's Shutdown makes
// that quick.
func (t *Transport) Close() error {
	t.once.Do(func() {
		close(t.stop)
		b := t.bus
		b.groupsMu.Lock()
		list := slices.DeleteFunc(slices.Clone(b.groups[t.group]), func(o *Transport) bool { return o == t })
		if b.groups[t.group] = list; len(list) == 0 {
			delete(b.groups, t.group)
		}
		b.groupsMu.Unlock()
		for _, c := range b.openConns() {
			c.failPending(func(p pending) bool { return t.owns(p.waiter) }, ErrClosed)
		}
	})
	return nil
}

// owns reports whether one of the transport's methods waits for the answer.
func (t *Transport) owns(w waiter) bool {
	switch w := w.(type) {
	case *raftCall:
		return w.t == t
	case *future:
		return w.p.t == t
	case *appendCall:
		return w.t == t
	case *relayedCall:
		return t.owns(w.waiter)
	case *share:
		return w.p.t == t
	}
	return false
}

func (t *Transport) closed() bool {
	select {
	case <-t.stop:
		return true
	default:
		return false
	}
}

func (t *Transport) remote(id raft.ServerID) *remote {
	t.mu.RLock()
	r := t.remotes[id]
	t.mu.RUnlock()
	if r != nil {
		return r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.remotes) >= maxSenders {
		clear(t.remotes) // they are made again when needed
	}
	r = &remote{id: id, peer: t.bus.peer(NodeOf(id))}
	t.remotes[id] = r
	return r
}

// sender returns a lasting copy of an id.
func (t *Transport) sender(id []byte) []byte {
	t.mu.RLock()
	known := t.senders[string(id)]
	t.mu.RUnlock()
	if known != nil {
		return known
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.senders) >= maxSenders {
		clear(t.senders)
	}
	known = append([]byte(nil), id...)
	t.senders[string(known)] = known
	return known
}

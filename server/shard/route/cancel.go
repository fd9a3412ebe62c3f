package route

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// remoteBlocked are the blocking calls that this node has sent to other nodes.
type remoteBlocked struct {
	mu        sync.Mutex
	away      map[*batch]cluster.NodeID // guarded by mu
	cancelled atomic.Bool               // some may have been cancelled
}

type blockedID struct{ origin, seq uint64 }

// blockedAt records the node to which a blocking call was sent.
func (rt *Router) blockedAt(b *batch, node cluster.NodeID) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	rt.blocked.away[b] = node
	if b.Cancelled.Load() {
		rt.blocked.cancelled.Store(true)
	}
}

// renumber gives a blocking call a new sequence number, above those that the reply cache has dropped.
func (rt *Router) renumber(b *batch) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	delete(rt.blocked.away, b)
	rt.targets[b.Partition].blocking.release(b.Seq)
	b.Seq = rt.nextBlockingSeq(b.Partition)
}

func (rt *Router) unblocked(b *batch) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	delete(rt.blocked.away, b)
	rt.targets[b.Partition].blocking.release(b.Seq)
}

// cancel cancels a blocking call of a local client. A call in transit is cancelled after it arrives.
func (rt *Router) cancel(b *batch) {
	b.Cancelled.Store(true)
	rt.blocked.mu.Lock()
	p, id := b.Partition, blockedID{b.Origin, b.Seq}
	node, away := rt.blocked.away[b]
	rt.blocked.mu.Unlock()
	if !rt.replicas[p].Cancel(id.origin, id.seq) && away {
		rt.blocked.cancelled.Store(true)
		rt.castCancel(node, id)
	}
}

func (rt *Router) castCancel(node cluster.NodeID, id blockedID) {
	body := binary.LittleEndian.AppendUint64(nil, id.origin)
	rt.host.Cast(node, host.CastCancel, binary.LittleEndian.AppendUint64(body, id.seq))
}

// resendCancels repeats pending cancellations, because a message may be lost or overtake its call.
func (rt *Router) resendCancels() {
	if !rt.blocked.cancelled.Swap(false) {
		return
	}
	ids := map[blockedID]cluster.NodeID{}
	rt.blocked.mu.Lock()
	for b, node := range rt.blocked.away { // order: the calls are independent
		if b.Cancelled.Load() {
			ids[blockedID{b.Origin, b.Seq}] = node
		}
	}
	rt.blocked.mu.Unlock()
	for id, node := range ids { // order: as above
		rt.blocked.cancelled.Store(true)
		rt.castCancel(node, id)
	}
}

func (rt *Router) serveCancel(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	origin, seq := d.U64(), d.U64()
	for _, r := range rt.replicas {
		r.Cancel(origin, seq)
	}
}

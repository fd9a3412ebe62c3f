package route

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// awayCalls are the blocking calls that this node has sent to other nodes.
type awayCalls struct {
	mu       sync.Mutex
	away     map[*batch]cluster.NodeID // guarded by mu
	unwanted atomic.Bool               // some may have been cancelled
}

type blockedID struct{ origin, seq uint64 }

// blockedAt notes where a blocking call of ours went.
func (rt *Router) blockedAt(b *batch, node cluster.NodeID) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	if rt.blocked.away == nil {
		rt.blocked.away = map[*batch]cluster.NodeID{}
	}
	rt.blocked.away[b] = node
	if b.Cancelled.Load() {
		rt.blocked.unwanted.Store(true)
	}
}

// renumber gives a blocking call a number of now, so that it is above what is forgotten.
func (rt *Router) renumber(b *batch) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	delete(rt.blocked.away, b)
	b.Seq = rt.nextBlockingSeq()
}

func (rt *Router) unblocked(b *batch) {
	rt.blocked.mu.Lock()
	defer rt.blocked.mu.Unlock()
	delete(rt.blocked.away, b)
}

// cancel ends a blocking call of this node's, wherever it is: one that is on its way there
// ends when it has arrived.
func (rt *Router) cancel(b *batch) {
	b.Cancelled.Store(true)
	rt.blocked.mu.Lock()
	p, id := b.Partition, blockedID{b.Origin, b.Seq}
	node, away := rt.blocked.away[b]
	rt.blocked.mu.Unlock()
	if !rt.replicas[p].Cancel(id.origin, id.seq) && away {
		rt.blocked.unwanted.Store(true)
		rt.castCancel(node, id)
	}
}

func (rt *Router) castCancel(node cluster.NodeID, id blockedID) {
	body := binary.LittleEndian.AppendUint64(nil, id.origin)
	rt.host.Cluster.Cast(node, host.CastCancel, binary.LittleEndian.AppendUint64(body, id.seq))
}

// resendCancels cancels the calls that are still away though nobody waits for them: a message
// was lost, or came before its call.
func (rt *Router) resendCancels() {
	if !rt.blocked.unwanted.Swap(false) {
		return
	}
	ids := map[blockedID]cluster.NodeID{}
	rt.blocked.mu.Lock()
	for b, node := range rt.blocked.away { // order: each by itself
		if b.Cancelled.Load() {
			ids[blockedID{b.Origin, b.Seq}] = node
		}
	}
	rt.blocked.mu.Unlock()
	for id, node := range ids { // order: as above
		rt.blocked.unwanted.Store(true)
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

package shard

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"

	"github.com/cachedserver/cached/protocol/pack"
)

// Memory. A follower cannot refuse what was committed, so the leader asks beforehand.
// Each node says every tick how many bytes it may still take (its room; memoryreport.go). Of that, each
// node that leads partitions may use an equal share. A leader charges what it proposes
// to its share of the room of every node that has the partition, itself too. What a node's
// report lacks of that stays charged (memoryprogress.go). What evictions free counts until the next report,
// which has it.
// A node without a bound says nothing, but heeds the reports of the others.
//
// Where less than the reserve is left, the leader lets the coldest keys go of its own
// partitions there, by entries of their own (evict.go). Where nothing is left, writes
// that need memory wait for that. If the policy lets nothing go they are refused, unless a
// node's next report may have room for them: it tells how much was taken of what this leader
// has charged, and what was deleted.

// memory is what a leader knows of the nodes' memory.
type memory struct {
	mu      sync.Mutex
	nodes   map[cluster.NodeID]*nodeMemory // guarded by mu
	waiting []*batch                       // guarded by mu; they need memory
	reports atomic.Uint64                  // how many have come
	wake    chan struct{}                  // evictLoop has something to do
}

// nodeMemory is a node's memory, as far as it is for this node to use.
type nodeMemory struct {
	told          bool
	at            int64 // ms; when it was heard
	free          int64 // our share of what it has said; below 0: of what is to go
	reserve       int64
	charged       int64 // charged since then
	chargedBefore int64 // charged between the report before and this one, which lacks it
	freed         int64 // by evictions since then

	ours progress // how far we were when it came, in the partitions that we lead there

	// dataset is this node's when the last report came, and before the writes that the report may lack.
	dataset [2]int64
}

// silent is how long a node's report holds: of one that is dead nothing is to be kept, and
// its memory is not to be won by evicting everybody's keys.
const silent = 2 * time.Second

// forget drops the reports of nodes that have fallen silent.
func (r *memory) forget(now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// order: each by itself.
	for id, n := range r.nodes {
		if now-n.at > silent.Milliseconds() {
			delete(r.nodes, id)
		}
	}
}

// forgetNode drops a node's report. False: there was none.
func (r *memory) forgetNode(id cluster.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known := r.nodes[id]
	delete(r.nodes, id)
	return known
}

// wakeIfShort has evictLoop look at a node that has less than its reserve. It must be called with mu held.
func (r *memory) wakeIfShort(n *nodeMemory) {
	if n.available() < n.reserve {
		signal(r.wake)
	}
}

func (r *nodeMemory) available() int64 { return r.free - r.charged - r.chargedBefore + r.freed }

const (
	patience   = 2 * time.Second // of a write for memory
	leastSpare = 1 << 20
	spareShare = 64      // a node keeps a 64th of its bound in reserve
	unbounded  = 1 << 62 // free bytes of a node whose bound is gone
)

// broadcastMemory tells all nodes how many bytes this one may still take.
func (l *Log) broadcastMemory() {
	bound := l.ks.MaxMemory()
	if bound == 0 {
		if l.memory.forgetNode(l.cluster.ID()) { // it had one just now, which the others heed for a while
			l.castMemory(unbounded, 0, nil)
		}
		return
	}
	said := l.progressByLeader() // first, so that the free bytes lack nothing of it
	free, reserve := -l.ks.Over(), min(max(bound/spareShare, leastSpare), bound/8)
	if l.ks.Evicts() {
		spare := reserve / 8 // evictions keep it, and writes may not use it: it is for what the figures lack
		free, reserve = free-spare, reserve-spare
	} else {
		free -= reserve // no eviction makes up for what the Go heap takes between two reports
	}
	l.noteMemory(l.cluster.ID(), free, reserve, said[l.cluster.ID()])
	l.castMemory(free, reserve, said)
}

// BoundChanged tells the other nodes of a new maxmemory at once, so that what this node
// sends them from now on is judged by it.
func (l *Log) BoundChanged() {
	if l.up.Load() {
		l.broadcastMemory()
	}
}

// castMemory sends free u64 | reserve u64 | partitions u64 | applied u64; see progress.
func (l *Log) castMemory(free, reserve int64, said map[cluster.NodeID]progress) {
	for _, n := range l.cluster.Topology().Nodes {
		if n.ID == l.cluster.ID() {
			continue
		}
		body := binary.LittleEndian.AppendUint64(nil, uint64(free))
		body = binary.LittleEndian.AppendUint64(body, uint64(reserve))
		body = binary.LittleEndian.AppendUint64(body, said[n.ID].partitions)
		body = binary.LittleEndian.AppendUint64(body, said[n.ID].applied)
		l.cluster.Cast(n.ID, castMemory, body)
	}
}

func (l *Log) serveMemory(from cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	free, reserve := int64(d.U64()), int64(d.U64())
	if said := readProgress(&d); !d.Bad {
		l.noteMemory(from, free, reserve, said)
	}
}

func (l *Log) noteMemory(from cluster.NodeID, free, reserve int64, said progress) {
	leaders := l.leadersOn(from)
	pending := l.pendingOn(from) // first: what is applied meanwhile counts twice, not never
	ours := l.progressWith(from)
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	if l.memory.nodes == nil {
		l.memory.nodes = map[cluster.NodeID]*nodeMemory{}
	}
	l.memory.reports.Add(1)
	r := l.memory.nodes[from]
	if r == nil {
		r = &nodeMemory{}
		l.memory.nodes[from] = r
	}
	*r = nodeMemory{told: true, at: nowMs(), free: free / leaders, reserve: reserve / leaders,
		chargedBefore: r.unseen(said, ours, pending), ours: ours,
		dataset: [2]int64{l.ks.Dataset(), r.datasetBefore(said)}}
	l.memory.wakeIfShort(r)
}

// leadersOn is how many nodes lead partitions that a node has.
func (l *Log) leadersOn(node cluster.NodeID) int64 {
	seen := map[cluster.NodeID]bool{}
	for _, p := range l.cluster.Topology().Partitions {
		for _, r := range p.Replicas {
			if r.Node == node {
				seen[p.Leader] = true
			}
		}
	}
	return int64(max(len(seen), 1))
}

// mayBeFreed tells whether so many bytes that are not there may be soon: keys may go, or the
// nodes' next reports have them. What this node deletes the others delete, too, if not all.
func (l *Log) mayBeFreed(p int, bytes int64) bool {
	if l.ks.Evicts() {
		return true
	}
	room, dataset := true, l.ks.Dataset()
	l.chargeNodes(p, func(r *nodeMemory) {
		deleted := max(0, r.dataset[0]-dataset, r.dataset[1]-dataset)
		room = room && r.free+r.freed+deleted >= bytes
	})
	return room
}

// Full tells whether a write that needs memory would be refused. It is for commands that are judged
// before a leader sees them, or that none sees: those that MULTI queues, scripts, and the server's
// own. Of several partitions only a leader can tell.
func (l *Log) Full() bool {
	if !l.onePartition() {
		return false
	}
	room := true
	l.chargeNodes(0, func(r *nodeMemory) { room = room && r.available() > 0 })
	return !room && !l.mayBeFreed(0, 1)
}

// admit lets a batch pass that has memory; else it waits, or is refused.
func (l *Log) admit(pt *partition, b *batch) bool {
	if pt.charge(b.needs()) {
		return true
	}
	if !l.mayBeFreed(pt.p, b.needs()) {
		b.flags |= flagNoMemory
		return true
	}
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	b.patience = nowMs() + patience.Milliseconds()
	l.memory.waiting = append(l.memory.waiting, b)
	signal(l.memory.wake)
	return false
}

// chargeRest charges what a batch took beyond what it was thought to need.
func (l *Log) chargeRest(p int, bytes int64) {
	if bytes > 0 {
		l.chargeNodes(p, func(r *nodeMemory) { r.charged += bytes })
	}
}

// chargeNodes notes something of all nodes that have a partition.
func (l *Log) chargeNodes(p int, note func(*nodeMemory)) {
	topo := l.cluster.Topology()
	if p >= len(topo.Partitions) {
		return
	}
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	for _, n := range topo.Partitions[p].Replicas {
		if r := l.memory.nodes[n.Node]; r != nil {
			note(r)
			l.memory.wakeIfShort(r)
		}
	}
}

// readmit lets batches go on that have waited for memory, and tells whether some wait on.
func (l *Log) readmit() (waiting bool) {
	l.memory.mu.Lock()
	list := l.memory.waiting
	l.memory.waiting = nil
	l.memory.mu.Unlock()
	for i, b := range list {
		pt := &l.parts[b.p]
		switch {
		case pt.charge(b.needs()):
		case nowMs() > b.patience || !l.mayBeFreed(b.p, b.needs()):
			b.flags |= flagNoMemory
		default:
			l.memory.mu.Lock()
			l.memory.waiting = append(list[i:], l.memory.waiting...)
			l.memory.mu.Unlock()
			return true
		}
		pt.push(b, false)
	}
	return false
}

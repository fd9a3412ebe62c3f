package shard

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// Evictions. When its turn in the queue has come, the leader's policy chooses the victims, and an entry of
// effects names them. Every replica deletes them when it applies that entry, the leader too. So an eviction is in
// flight beside writes and other evictions, and no read waits for it.
//
// A key that an entry in flight names is no victim: the write may take its TTL away, and with it the policy's
// right to evict it.

const (
	evictEvery = 10 * time.Millisecond
	evictBytes = 256 << 10 // in one entry
	evictKeys  = 512
)

// eviction is what a batch does instead of commands: keys of so many bytes are to go.
type eviction struct {
	bytes  int64
	prefix string     // that has a policy of its own; "": of the node's policy
	freed  int64      // bytes of the victims, once they are chosen
	chosen chan int64 // gets freed when they are, or 0 when they never will be; may be nil
}

// tell says how much was chosen, unless that was said.
func (x *eviction) tell(freed int64) {
	select {
	case x.chosen <- freed:
	default:
	}
}

// evictLoop keeps the reserve, and lets those go on who wait: each evictEvery while there is something to do.
func (l *Log) evictLoop() {
	for {
		select {
		case <-l.quit:
			return
		case <-l.memory.wake:
		}
		pause := time.After(evictEvery)
		l.evictPrefixes()
		l.evictSome()
		if waiting := l.readmit(); waiting || l.ks.Bounded() || l.nodesShort() != nil {
			signal(l.memory.wake)
		}
		select {
		case <-l.quit:
			return
		case <-pause:
		}
	}
}

// nodesShort are the nodes that have less than their reserve, by how much.
func (l *Log) nodesShort() map[cluster.NodeID]int64 {
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	var short map[cluster.NodeID]int64
	// order: it is a set.
	for id, r := range l.memory.nodes {
		if missing := r.reserve - r.available(); r.told && missing > 0 {
			if short == nil {
				short = map[cluster.NodeID]int64{}
			}
			short[id] = missing
		}
	}
	return short
}

// evictSome lets the coldest keys go of our partitions on nodes that are short, and waits until that is committed.
func (l *Log) evictSome() {
	short := l.nodesShort()
	if short == nil || !l.ks.Evicts() {
		return
	}
	var inflight sync.WaitGroup
	defer inflight.Wait()
	topo := l.cluster.Topology()
	missing := func(p int) (bytes int64) {
		for _, r := range topo.Partitions[p].Replicas {
			bytes = max(bytes, short[r.Node])
		}
		return bytes
	}
	for range maxInflight {
		p, prefix := l.ks.Coldest(func(p int) bool { return l.leads(p) && p < len(topo.Partitions) && missing(p) > 0 })
		if p < 0 {
			return
		}
		x := &eviction{bytes: min(missing(p), evictBytes), prefix: prefix, chosen: make(chan int64, 1)}
		inflight.Add(1)
		b := l.parts[p].newEviction(x, inflight.Done)
		b.deadline = nowMs() // where the log takes nothing, other partitions do not wait for this one
		l.parts[p].push(b, false)
		freed := <-x.chosen
		if freed == 0 {
			return
		}
		for _, r := range topo.Partitions[p].Replicas {
			short[r.Node] -= freed
		}
	}
}

// newEviction makes the batch of an eviction, which must be pushed. ended is called when it is committed, or has failed.
func (pt *partition) newEviction(x *eviction, ended func()) *batch {
	b, begun := newBatch(), nowMs()
	b.p, b.flags, b.evict = pt.p, flagWrites, x
	pt.evictions.Add(1)
	b.done = func(_ *batch, err error) {
		if pt.evictions.Add(-1) == 0 {
			pt.log.ks.SpareVictims(pt.p)
		}
		if err == nil {
			pt.log.creditEvicted(pt.p, x.freed, begun)
		}
		x.tell(0)
		ended()
	}
	return b
}

// creditEvicted gives back what an eviction has freed, before the nodes say so. A report that came since it
// began may have it already.
func (l *Log) creditEvicted(p int, bytes, begun int64) {
	l.chargeNodes(p, func(r *nodeMemory) {
		if r.at < begun {
			r.freed += bytes
		}
	})
}

// proposeEviction chooses the victims of a proposal of one eviction, and gives it to the log.
func (pt *partition) proposeEviction(pr *proposal) {
	b := pr.batches[0]
	named, known := pt.keysInFlight(pr)
	if !known {
		b.flags |= flagSpeculate // so it waits until nothing is in flight
		pt.requeue(pr)
		return
	}
	e, x := pt.head(kindEffects, pr.proposalID), b.evict
	entry := binary.AppendUvarint(e.appendHead(nil), 0) // no answers
	empty := len(entry)
	db := pt.log.ks.View()
	db.RestrictTo(pt.p)
	db.LockAll()
	x.freed = db.ChooseVictims(pt.p, x.prefix, x.bytes, evictKeys, func(n int, key []byte) bool {
		if named[string(key)] {
			return false
		}
		entry = appendEvicted(entry, e.version, n, key)
		return true
	})
	db.Unlock()
	x.tell(x.freed)
	if len(entry) == empty {
		pt.untrack(pr)
		b.done(b, nil)
		return
	}
	pr.entry = entry
	pt.log.cluster.Propose(pt.p, entry, pr.failed)
}

// keysInFlight returns the keys that the entries before a proposal name. Not known: one of them may change any key.
func (pt *partition) keysInFlight(last *proposal) (keys map[string]bool, known bool) {
	pt.mu.Lock()
	before := slices.Clone(pt.inflight)
	pt.mu.Unlock()
	keys = map[string]bool{}
	note := func(key []byte) bool {
		keys[string(key)] = true
		return true
	}
	for _, pr := range before {
		if pr.effects {
			return nil, false
		}
		if pr == last || len(pr.batches) == 0 { // a tick or the like, whose entry another goroutine makes
			continue
		}
		e, err := readEntry(pr.entry)
		if err != nil || e.kind != kindBatches {
			continue
		}
		for d := (pack.Reader{Rest: e.body}); d.More(); {
			var b batch
			if b.decode(&d); !pt.eachChanged(&b, note) {
				return nil, false
			}
		}
	}
	return keys, true
}

// runEvict is an eviction in a speculative run.
func (pt *partition) runEvict(x *eviction, kept *[]byte) {
	db := pt.call.DB
	db.Begin(pt.call.Now, true)
	x.freed = db.EvictIn(pt.p, x.prefix, x.bytes, evictKeys, func(n int, key []byte) {
		*kept = appendEvicted(*kept, db.Version(), n, key)
	})
	x.tell(x.freed)
}

// appendEvicted adds a victim to effects: a DEL without a time.
func appendEvicted(effects []byte, version uint8, db int, key []byte) []byte {
	e := protocol.Entry{Version: version, DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	return pack.AppendBytes(effects, protocol.AppendEntry(nil, &e))
}

package localread

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
)

// A read with bounded staleness must see every write that was acknowledged more than its bound ago. To prove that, this
// node asks the leader for its applied index. Once the local replica reaches that index, its state is no older than the
// request. Only the local clock is used, and a delayed message only makes the proof older. Indexes are requested on
// demand, so the first read goes to the leader.

// readIndex states that no entry beyond index was acknowledged before at.
type readIndex struct {
	generation uint64        // of the local replica when the answer arrived
	at         time.Duration // when the leader was asked, by Cluster.Now
	epoch      uint64        // of the partition's state that index belongs to
	index      uint64
}

// source is a local replica together with the proofs of its freshness.
type source struct {
	*replica.Replica
	host *host.Host
	p    int

	latest atomic.Pointer[readIndex] // use latestIndex to read it
	// Under constant writes, a replica may never reach the newest index. hasWritesUntil therefore keeps older ones.
	awaited, reached atomic.Pointer[readIndex]

	pending     atomic.Pointer[leaseState] // nil unless a read lease is wanted
	demand      leaseDemand
	replicaPort replicaPortReads
}

// latestIndex returns the newest index, or nil if the replica's data has been replaced since.
func (src *source) latestIndex() *readIndex {
	if m := src.latest.Load(); m != nil && m.generation == src.Generation() {
		return m
	}
	return nil
}

// ReadStale serves a read from the local replicas if c.Age allows it. If it returns false, it has had no effect.
func (r *Reader) ReadStale(c *engine.Call) bool {
	if c.Age == command.Newest || c.Age == command.ByLease || c.Cmd.Is(command.AllKeys) || c.Cmd.Flags&(command.MayReplicate|command.Blocking) != 0 {
		return false
	}
	return r.lookStale(c, func(e *engine.Engine, c *engine.Call) bool {
		if r.leaders.HasLeader(r.host.Layout().In(c.DB.Index()).Of(c.Keys[0])) {
			return readOrUnwind(e, c)
		}
		e.Read(c) // a postponed read needs a leader
		return true
	})
}

// lookStale runs look on the local replicas if they are recent enough for c.Age.
func (r *Reader) lookStale(c *engine.Call, look lookFunc) (done bool) {
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 {
		return false
	}
	turns, partitions := make([]uint64, 0, 8), make([]int, 0, 16)
	now, earliest, latest := c.Now, int64(math.MaxInt64), int64(0)
	for _, key := range c.Keys {
		p := r.host.Layout().In(c.DB.Index()).Of(key)
		turn, ok := r.mayReadStale(p, c.Age)
		if r.awaitsLeasedWrite(c, p, key) {
			return false
		}
		redoing := r.sources[p].Redoing()
		if f, _ := c.Inflight.(engine.Inflight); !ok || redoing&1 != 0 || f != nil && f.Uses(p) || r.lacksOwnWrite(c, p, key) {
			return false
		}
		turns = append(turns, turn+redoing)
		if !slices.Contains(partitions, p) {
			partitions = append(partitions, p)
		}
		at := r.sources[p].Clock.ReadTime(now)
		earliest, latest = min(earliest, at), max(latest, at)
	}
	if replica.IsFuture(latest, earliest) { // it would expire keys of the other partitions early
		return false
	}
	c.Now = latest
	defer func() { c.Now = now }()
	keys := append([][]byte(nil), c.Keys...)
	var complete time.Duration
	split := len(partitions) > 1
	if split {
		complete = r.completeUntil(partitions)
	}
	c.DB.BeginFollowerRead(0)
	defer c.DB.EndFollowerRead()
	return r.tryLook(c, look, func() bool {
		for i, key := range keys {
			if src := r.sources[r.host.Layout().In(c.DB.Index()).Of(key)]; src.Stamp()+src.Redoing() != turns[i] {
				return false
			}
		}
		return !split || r.acceptsStaleSplit(partitions, keys, c.Age, complete)
	})
}

// mayReadStale is like MayRead, and also returns the replica's Stamp.
func (r *Reader) mayReadStale(p int, age command.Age) (state uint64, ok bool) {
	src := r.sources[p]
	state = src.Stamp()
	if state&1 != 0 || !src.Settled() || !r.host.Up() || r.host.Cluster.Applied(p) == 0 {
		return state, false
	}
	if age == command.AnyAge {
		return state, true
	}
	m := src.latestIndex()
	now, bound := r.host.Cluster.Now(), time.Duration(age)*time.Millisecond
	if m == nil || m.at < now-bound/2 {
		r.askApplied(p)
	}
	return state, m != nil && m.at > now-bound && m.epoch == r.host.Cluster.Epoch(p) && r.host.Cluster.Applied(p) >= m.index
}

// MayRead reports whether the local replica of p is recent enough for a read of the given age.
func (r *Reader) MayRead(p int, age command.Age) bool {
	_, ok := r.mayReadStale(p, age)
	return ok
}

// CatchUp waits until the local replicas have all writes that were acknowledged before the call. It returns false if
// that takes longer than limit.
func (r *Reader) CatchUp(limit time.Duration) bool {
	begun := r.host.Cluster.Now()
	for p := range r.sources {
		for !r.caughtUp(p, begun) {
			if r.host.Cluster.Now() > begun+limit || r.host.Closed() {
				return false
			}
			r.askApplied(p)
			time.Sleep(time.Millisecond)
		}
	}
	return true
}

// caughtUp reports whether the local replica has applied everything that its leader had at the given time.
func (r *Reader) caughtUp(p int, at time.Duration) bool {
	if r.leaders.Leads(p) || !r.host.Up() || r.host.Cluster.Applied(p) == 0 { // 0: this node does not hold it
		return true
	}
	m := r.sources[p].latestIndex()
	return m != nil && m.at >= at && r.host.Cluster.Applied(p) >= m.index
}

// askApplied requests read indexes and read leases from the leaders of the partitions.
func (r *Reader) askApplied(partitions ...int) {
	var asked []cluster.NodeID
	for _, p := range partitions {
		if node := r.leaders.Leader(p); node != "" && !slices.Contains(asked, node) {
			asked = append(asked, node)
			r.askLeader(node)
		}
	}
}

// askLeader sends CallApplied. If the request is not empty, the answer starts with the grants and their length.
func (r *Reader) askLeader(node cluster.NodeID) {
	if _, busy := r.asking.LoadOrStore(node, nil); busy {
		return
	}
	at := r.host.Cluster.Now()
	request, tables := r.leaseRequest(node)
	r.host.CallAsync(node, host.CallApplied, request, func(answer []byte, err error) {
		if d := (pack.Reader{Rest: answer}); err == nil {
			if request != nil {
				r.acceptLeases(at, tables, d.Bytes())
			}
			r.onApplied(at, d.Rest)
		}
		r.asking.Delete(node)
	})
}

// onApplied stores the read indexes in a leader's answer, which has the form (partition, epoch, index)*.
func (r *Reader) onApplied(at time.Duration, answer []byte) {
	for d := (pack.Reader{Rest: answer}); d.More(); {
		p, m := int(d.Uvarint()), &readIndex{at: at, epoch: d.Uvarint(), index: d.Uvarint()}
		if d.Bad || !r.host.Layout().Has(p) {
			return
		}
		m.generation = r.sources[p].Generation()
		r.sources[p].latest.Store(m)
	}
}

// serveApplied replies with the read index of each partition that this node provably leads.
func (r *Reader) serveApplied(from cluster.NodeID, request []byte, reply func([]byte)) {
	var answer []byte
	if len(request) > 0 {
		answer = pack.AppendBytes(answer, r.grantLeases(from, request))
	}
	if r.host.Strict {
		r.confirmApplied(answer, reply)
		return
	}
	for p := range r.sources {
		if r.sources[p].Leads() && r.host.Cluster.Readable(p) && !r.sources[p].Undecided() {
			n := len(answer)
			answer = r.appendApplied(answer, p)
			if !r.host.Cluster.LeaseHolds(p) {
				answer = answer[:n]
			}
		}
	}
	reply(answer)
}

func (r *Reader) appendApplied(b []byte, p int) []byte {
	return pack.AppendUvarints(b, uint64(p), r.host.Cluster.Epoch(p), max(r.host.Cluster.Applied(p), r.sources[p].LastIndex()))
}

// confirmApplied is the strict variant of serveApplied. A majority confirms each leadership instead of a lease.
func (r *Reader) confirmApplied(answer []byte, reply func([]byte)) {
	var mu sync.Mutex
	left := int32(1)
	end := func() {
		if atomic.AddInt32(&left, -1) == 0 {
			reply(answer)
		}
	}
	for p := range r.sources {
		if !r.sources[p].Leads() {
			continue
		}
		atomic.AddInt32(&left, 1)
		r.host.Barrier(p, func(err error) {
			if err == nil && !r.sources[p].Undecided() {
				mu.Lock()
				answer = r.appendApplied(answer, p)
				mu.Unlock()
			}
			end()
		})
	}
	end()
}

// A node's replicas apply their shares of a transaction independently. A stale read of several of
// them sees whole transactions if each replica has caught up with a readIndex that is
// newer than the last transaction on the keys. Otherwise the read goes to the leaders.

// completeUntil returns a time such that the local replicas of the partitions have applied every
// transaction that committed earlier.
func (r *Reader) completeUntil(partitions []int) time.Duration {
	until := time.Duration(math.MaxInt64)
	for _, p := range partitions {
		m := r.sources[p].latestIndex()
		if m == nil || m.epoch != r.host.Cluster.Epoch(p) || r.host.Cluster.Applied(p) < m.index {
			return math.MinInt64
		}
		until = min(until, m.at)
	}
	return until
}

// acceptsStaleSplit reports whether a finished read of keys in several local replicas may be
// returned. complete is the result of completeUntil from before the read.
func (r *Reader) acceptsStaleSplit(partitions []int, keys [][]byte, age command.Age, complete time.Duration) bool {
	read := replica.KeySetOf(keys...)
	for _, p := range partitions {
		last, changed := r.sources[p].History.ChangedSince(complete, read)
		if !changed {
			continue
		}
		for _, q := range partitions {
			if m := r.sources[q].latestIndex(); m == nil || m.at <= last || m.epoch != r.host.Cluster.Epoch(q) {
				r.askApplied(q)
			}
		}
		// LOCAL reads must stay available without a leader.
		return age == command.AnyAge && slices.ContainsFunc(partitions, func(q int) bool { return !r.leaders.HasLeader(q) })
	}
	return true
}

package shard

import (
	"encoding/binary"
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
)

// Reads of what this node has, though another leads.
//
// A bounded read must see all that was acknowledged up to its bound before it. The
// proof is a mark: this node asked the leader, at a time by its own clock, how far the
// partition has got, and the leader said an index while it surely led. Whatever was
// acknowledged before the question has at most that index. So once the entry of that
// index is applied here, the state is at most as old as the question. No clock of
// another node takes part, and a question or answer that was long on its way only
// makes the mark older. Nobody asks while nobody reads: the first read goes to the
// leader, and has the question asked.

// mark says that up to at, nothing was acknowledged beyond index.
type mark struct {
	at    time.Duration // when the leader was asked; on the cluster's clock here
	epoch uint64        // of the partition's state that index belongs to
	index uint64
}

// followerState is what a partition needs for reads where another node leads.
type followerState struct {
	// turn is odd while the state is not whole: it is being replaced.
	turn atomic.Uint64
	// redoing is odd while effects are applied: the stripes are free between the calls of a transaction.
	redoing atomic.Uint64
	mark    atomic.Pointer[mark] // the newest that was met by what is applied here, or the newest
	// Under constant writes, a replica may never reach the newest mark. hasWritesUntil therefore keeps older ones.
	awaited, reached atomic.Pointer[mark]

	pending atomic.Pointer[leaseState] // nil unless a read lease is wanted
	demand  leaseDemand
}

// questions are the leaders that are being asked.
type questions struct {
	mu    sync.Mutex
	asked map[cluster.NodeID]bool // guarded by mu
}

// setIncomplete says that the state is not whole from now on, until setComplete.
func (f *followerState) setIncomplete() {
	if f.turn.Load()&1 == 0 {
		f.turn.Add(1)
	}
	f.mark.Store(nil)
}

func (f *followerState) setComplete() { f.turn.Add(1) }

// readStale runs a read of what this node has, if the call may see that. False: it has
// left no trace.
func (l *Log) readStale(c *engine.Call) bool {
	if c.Age == command.Newest || c.Age == command.ByLease || c.Cmd.Is(command.AllKeys) || c.Cmd.Flags&(command.MayReplicate|command.Blocking) != 0 {
		return false
	}
	return l.lookStale(c, func(e *engine.Engine, c *engine.Call) bool {
		if l.leaders.HasLeader(l.host.Layout().Of(c.Keys[0])) {
			return readOrUnwind(e, c)
		}
		e.Read(c) // a postponed read needs a leader
		return true
	})
}

// lookStale is readStale by the given way of the engine's, which may say no itself.
func (l *Log) lookStale(c *engine.Call, look lookFunc) (done bool) {
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 {
		return false
	}
	turns, partitions := make([]uint64, 0, 8), make([]int, 0, 16)
	now, earliest, latest := c.Now, int64(math.MaxInt64), int64(0)
	for _, key := range c.Keys {
		p := l.host.Layout().Of(key)
		turn, ok := l.mayReadStale(p, c.Age)
		redoing := l.parts[p].follower.redoing.Load()
		if f, _ := c.Inflight.(engine.Inflight); !ok || redoing&1 != 0 || f != nil && f.Uses(p) || l.lacksOwnWrite(c, p, key) {
			return false
		}
		turns = append(turns, turn+redoing)
		if !slices.Contains(partitions, p) {
			partitions = append(partitions, p)
		}
		at := l.parts[p].readTime(now)
		earliest, latest = min(earliest, at), max(latest, at)
	}
	if isFuture(latest, earliest) { // it would expire keys of the other partitions early
		return false
	}
	c.Now = latest
	defer func() { c.Now = now }()
	keys := append([][]byte(nil), c.Keys...)
	var complete time.Duration
	split := len(partitions) > 1
	if split {
		complete = l.completeUntil(partitions)
	}
	c.DB.BeginFollowerRead(0)
	defer c.DB.EndFollowerRead()
	return l.tryLook(c, look, func() bool {
		for i, key := range keys {
			if pt := l.parts[l.host.Layout().Of(key)]; pt.stamp()+pt.follower.redoing.Load() != turns[i] {
				return false
			}
		}
		return !split || l.acceptsStaleSplit(partitions, keys, c.Age, complete)
	})
}

// stamp changes whenever what the keyspace holds of a partition was not committed, or
// not whole, in between; it is odd while it is so.
func (pt *partition) stamp() uint64 {
	gate, turn := pt.gate.Load(), pt.follower.turn.Load()
	return (gate+turn)<<1 | (gate|turn)&1
}

// mayReadStale tells whether a read of the given age may see this node's state.
func (l *Log) mayReadStale(p int, age command.Age) (state uint64, ok bool) {
	pt := l.parts[p]
	state = pt.stamp()
	if state&1 != 0 || !l.host.Up() || l.host.Cluster.Applied(p) == 0 {
		return state, false
	}
	if age == command.AnyAge {
		return state, true
	}
	m := pt.follower.mark.Load()
	now, bound := l.host.Cluster.Now(), time.Duration(age)*time.Millisecond
	if m == nil || m.at < now-bound/2 {
		l.askApplied(p)
	}
	return state, m != nil && m.at > now-bound && m.epoch == l.host.Cluster.Epoch(p) && l.host.Cluster.Applied(p) >= m.index
}

// MayRead tells whether a read of the given age may be answered by what this node has
// of a partition.
func (l *Log) MayRead(p int, age command.Age) bool {
	_, ok := l.mayReadStale(p, age)
	return ok
}

// CatchUp waits until this node has all that was acknowledged before the call, in all
// partitions that it holds, but not for longer than limit. It tells whether it has.
func (l *Log) CatchUp(limit time.Duration) bool {
	begun := l.host.Cluster.Now()
	for p := range l.parts {
		for !l.caughtUp(p, begun) {
			if l.host.Cluster.Now() > begun+limit || l.host.Closed() {
				return false
			}
			l.askApplied(p)
			time.Sleep(time.Millisecond)
		}
	}
	return true
}

// caughtUp tells whether all is applied here that a partition's leader had at a time.
func (l *Log) caughtUp(p int, at time.Duration) bool {
	if l.leaders.Leads(p) || !l.host.Up() || l.host.Cluster.Applied(p) == 0 { // 0: this node does not hold it
		return true
	}
	m := l.parts[p].follower.mark.Load()
	return m != nil && m.at >= at && l.host.Cluster.Applied(p) >= m.index
}

// askApplied asks the leaders of the partitions how far all that they lead has got, and for read leases.
func (l *Log) askApplied(partitions ...int) {
	var asked []cluster.NodeID
	for _, p := range partitions {
		if node := l.leaders.Leader(p); node != "" && !slices.Contains(asked, node) {
			asked = append(asked, node)
			l.askLeader(node)
		}
	}
}

// askLeader sends CallApplied. If the request is not empty, the answer starts with the grants and their length.
func (l *Log) askLeader(node cluster.NodeID) {
	q := &l.questions
	q.mu.Lock()
	if q.asked == nil {
		q.asked = map[cluster.NodeID]bool{}
	}
	busy := q.asked[node]
	q.asked[node] = true
	q.mu.Unlock()
	if busy {
		return
	}
	at := l.host.Cluster.Now()
	request, tables := l.leaseRequest(node)
	l.host.Cluster.CallAsync(node, host.CallApplied, request, func(answer []byte, err error) {
		if d := (pack.Reader{Rest: answer}); err == nil {
			if request != nil {
				l.acceptLeases(at, tables, d.Bytes())
			}
			l.onApplied(at, d.Rest)
		}
		q.mu.Lock()
		delete(q.asked, node)
		q.mu.Unlock()
	})
}

// onApplied takes in a leader's answer: partition, epoch, index of each that it leads.
func (l *Log) onApplied(at time.Duration, answer []byte) {
	for d := (pack.Reader{Rest: answer}); d.More(); {
		p, m := int(d.Uvarint()), &mark{at: at, epoch: d.Uvarint(), index: d.Uvarint()}
		if d.Bad || !l.host.Layout().Has(p) {
			return
		}
		l.parts[p].follower.mark.Store(m)
	}
}

// serveApplied tells how far the partitions have got that this node surely leads: all
// that was acknowledged is applied here.
func (l *Log) serveApplied(from cluster.NodeID, request []byte, reply func([]byte)) {
	var answer []byte
	if len(request) > 0 {
		answer = pack.AppendBytes(answer, l.grantLeases(from, request))
	}
	if l.host.Strict {
		l.confirmApplied(answer, reply)
		return
	}
	for p := range l.parts {
		if l.parts[p].Leads() && l.host.Cluster.Readable(p) && !l.parts[p].undecided() {
			n := len(answer)
			answer = l.appendApplied(answer, p)
			if !l.host.Cluster.LeaseHolds(p) {
				answer = answer[:n]
			}
		}
	}
	reply(answer)
}

func (l *Log) appendApplied(b []byte, p int) []byte {
	b = binary.AppendUvarint(b, uint64(p))
	b = binary.AppendUvarint(b, l.host.Cluster.Epoch(p))
	return binary.AppendUvarint(b, max(l.host.Cluster.Applied(p), l.parts[p].lastIndex.Load()))
}

// confirmApplied is serveApplied where no lease is trusted: a majority confirms each
// partition's leader.
func (l *Log) confirmApplied(answer []byte, reply func([]byte)) {
	var mu sync.Mutex
	left := int32(1)
	end := func() {
		if atomic.AddInt32(&left, -1) == 0 {
			reply(answer)
		}
	}
	for p := range l.parts {
		if !l.parts[p].Leads() {
			continue
		}
		atomic.AddInt32(&left, 1)
		l.host.Barrier(p, func(err error) {
			if err == nil && !l.parts[p].undecided() {
				mu.Lock()
				answer = l.appendApplied(answer, p)
				mu.Unlock()
			}
			end()
		})
	}
	end()
}

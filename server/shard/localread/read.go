package localread

import (
	"math"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
)

// A read runs as a single call on this node's replicas if each of them can prove that it is recent enough:
//
//   - a leader by its gate and its lease;
//   - a follower by a read lease (lease.go);
//   - any replica by a read index, if the client accepts stale data (stale.go).
//
// The read is optimistic. It notes the state of each replica, runs, and is discarded if a proof no longer holds.
//
// A transaction hides its keys in every partition before it commits, and they stay hidden until that
// replica has applied the outcome. A linearizable read therefore sees it completely or not at all.

// Reader serves reads from the replicas of one node.
type Reader struct {
	host    *host.Host
	leaders *host.Leaders
	demand  *host.Demand
	sources []*source
	asking  sync.Map // the set of nodes with a CallApplied in flight
	leases  leaseSwitch

	partCalls sync.Pool // *partCall
}

// New returns the reader of a node's replicas.
func New(h *host.Host, leaders *host.Leaders, demand *host.Demand, replicas []*replica.Replica) *Reader {
	r := &Reader{host: h, leaders: leaders, demand: demand}
	for p, local := range replicas {
		r.sources = append(r.sources, &source{Replica: local, host: h, p: p})
	}
	return r
}

// Join registers the reader's message.
func (r *Reader) Join() { r.host.Handle(host.CallApplied, r.serveApplied) }

// maxLocalReadKeys limits how long one read locks several partitions.
const maxLocalReadKeys = 512

// lookFunc runs a call in the engine. If it returns false, the call must go to the leader.
type lookFunc func(*engine.Engine, *engine.Call) bool

// replicaView is the state of a local replica before a read.
type replicaView struct {
	src  *source
	gate uint64

	// These are set on a follower with a read lease.
	pending *leaseState
	lease   *readLease
	applied uint64
}

// lookHere runs a call whose keys are all in partition p immediately. If it returns false, it has left no trace.
func (r *Reader) lookHere(c *engine.Call, p int, look lookFunc) bool {
	src := r.sources[p]
	v, ok := src.view(c)
	if !ok {
		src.countRead(c, false)
		return false
	}
	now := c.Now
	c.Now = src.Clock.ReadTime(now)
	var keys [][]byte // only a follower checks them
	if i := c.Cmd.OneKey(); i != 0 {
		keys = c.Args[i : i+1]
	} else if v.lease != nil {
		keys = c.Cmd.KeysOf(c.Args, nil)
	}
	done := r.lookAt([]replicaView{v}, keys, c, look)
	c.Now = now
	src.countRead(c, done)
	return done
}

// ReadUnsplit is lookHere for a read of c.Keys that would otherwise be split by partition.
func (r *Reader) ReadUnsplit(c *engine.Call) bool {
	return len(c.Keys) <= maxLocalReadKeys && r.lookAtKeys(c, tryRead)
}

// tryRead runs a read of c.Keys, unless it would wait or fail.
func tryRead(e *engine.Engine, c *engine.Call) bool {
	// Waiting for one busy stripe would also block the clients of the stripes that are already locked.
	if !c.DB.TryLockKeys(c.Keys) {
		return false
	}
	failures := c.Out.Errors()
	beginLocalRead(c)
	e.ReadAndUnlock(c)
	// A reply that exceeds the limit of one call may still fit when the read is split.
	return endLocalRead(c) && c.Out.Errors() == failures
}

// lookAtKeys is lookHere for a call of c.Keys. look must hold the stripes of all keys at once.
func (r *Reader) lookAtKeys(c *engine.Call, look lookFunc) bool {
	views, ok := make([]replicaView, 0, 16), len(c.Keys) > 0
	var seen uint64 // partitions from 64 on are appended once per key
	l := r.host.Layout().In(c.DB.Index())
	for _, key := range c.Keys {
		p := l.Of(key)
		if seen&(1<<p) != 0 {
			continue
		}
		seen |= 1 << p
		src := r.sources[p]
		v, viewable := src.view(c)
		// Adopting the time of a partition that is ahead would expire keys of the others early.
		ok = ok && viewable && (v.lease != nil || src.Clock.ReadTime(c.Now) == c.Now)
		if views = append(views, v); len(views) == l.Count() && l.End() <= 64 {
			break
		}
	}
	done := ok && r.lookAt(views, c.Keys, c, look)
	for i := range views {
		views[i].src.countRead(c, done)
	}
	return done
}

// view notes the state of the replica, and reports whether it can serve a linearizable call now.
func (src *source) view(c *engine.Call) (v replicaView, ok bool) {
	v.src = src
	if src.host.Strict && c.Age != command.ByLease || !src.Settled() {
		return v, false
	}
	if f, _ := c.Inflight.(engine.Inflight); f != nil && f.Uses(src.p) {
		return v, false // it must follow the session's calls in flight
	}
	if src.Leads() {
		if !src.host.Cluster.Readable(src.p) {
			return v, false
		}
		if v.gate = src.Gate(); v.gate&1 == 0 {
			return v, true
		}
		v.gate, ok = src.AdmitCall(c.Cmd, c.Args)
		return v, ok
	}
	if v.pending = src.pending.Load(); v.pending == nil || !src.suitsFollower(c.Cmd) {
		return v, false
	}
	v.gate, v.lease, v.applied = src.Gate(), v.pending.lease.Load(), src.host.Cluster.Applied(src.p)
	return v, v.gate&1 == 0 && v.lease != nil && v.applied >= v.lease.start // F3
}

// suitsFollower reports whether a command's reply depends only on the values of the keys that it names.
// The replies of TTL, OBJECT and HSCAN, for example, also depend on a clock or on the replica.
// Only leaders publish keyspace events, so followers serve nothing while misses are published.
func (src *source) suitsFollower(cmd *command.Command) bool {
	return !src.host.Engine.Hears(command.NotifyKeyMiss) &&
		replica.NamesItsKeys(cmd) && cmd.Apart == nil && !cmd.Is(command.Touches) && !slices.Contains(cmd.Tips, "nondeterministic_output")
}

// countRead counts a call that a read lease has served, or could have.
func (src *source) countRead(c *engine.Call, served bool) {
	switch d := &src.demand; {
	case src.Leads():
	case prefersLease(c):
		src.replicaPort.note(src.host.Cluster.Now())
	case c.Age != command.Newest && c.Age != command.ByLease:
	case served:
		d.served.Add(1)
	case (c.Cmd.Is(command.Read) || c.Cmd.Quick != nil) && src.suitsFollower(c.Cmd):
		d.forwarded.Add(1)
	}
}

// lookAt runs a call and validates the views of its keys' partitions (F4).
func (r *Reader) lookAt(views []replicaView, keys [][]byte, c *engine.Call, look lookFunc) bool {
	var horizon int64
	for i := range views {
		if lease := views[i].lease; lease != nil {
			horizon = max(horizon, lease.horizon)
		}
	}
	if horizon == 0 {
		return r.lookAsLeader(views, keys, c, look)
	}
	if c.Now > horizon || r.refusesKey(views, keys, replicaView.hides) {
		return false
	}
	c.Leased = true
	before := c.Out.Len()
	c.DB.BeginFollowerRead(horizon)
	done := r.tryLook(c, look, func() bool { return !c.DB.SawDeadline() && r.stillValid(views, keys) })
	c.DB.EndFollowerRead()
	c.Leased = false
	for i := range views {
		r.CountReply(views[i].src.p, (c.Out.Len()-before)/len(views))
	}
	return done
}

// lookAsLeader is lookAt if this node leads all the partitions. It refuses a call that meets an uncommitted expiry.
func (r *Reader) lookAsLeader(views []replicaView, keys [][]byte, c *engine.Call, look lookFunc) bool {
	committed := c.Now
	for i := range views {
		if views[i].src.Clock.MustCommitTimeFirst(c.Now) {
			return false
		}
		committed = min(committed, views[i].src.Clock.Committed())
	}
	c.DB.BeginExpiryWatch(committed)
	done := r.tryLook(c, look, func() bool { return !c.DB.EndExpiryWatch() && r.stillValid(views, keys) })
	c.DB.EndExpiryWatch()
	return done
}

// tryLook runs a call, and takes back its reply and its statistics unless it is valid afterwards.
func (r *Reader) tryLook(c *engine.Call, look lookFunc, valid func() bool) bool {
	mark := c.Out.Mark()
	c.DB.BeginRead()
	done := look(r.host.Engine, c) && valid()
	if c.DB.EndLookups(done); !done {
		c.Out.Truncate(mark)
	}
	return done
}

// stillValid reports whether the values that were read were committed and the latest.
func (r *Reader) stillValid(views []replicaView, keys [][]byte) bool {
	if r.refusesKey(views, keys, replicaView.changes) {
		return false
	}
	until := int64(math.MaxInt64)
	for i := range views {
		v := &views[i]
		switch src := v.src; {
		case src.Gate() != v.gate:
			return false
		case v.lease == nil:
			if !r.host.Cluster.LeaseHolds(src.p) {
				return false
			}
		case src.pending.Load() != v.pending || src.Generation() != v.pending.turn || v.pending.latest.Load() > v.lease.horizon:
			return false
		default:
			until = min(until, int64(v.lease.until))
		}
	}
	return until == math.MaxInt64 || int64(r.host.Cluster.Now()) < until
}

// refusesKey reports whether f is true of a key in a follower's view, and notes the refusal. It skips the views that have no marks.
func (r *Reader) refusesKey(views []replicaView, keys [][]byte, f func(replicaView, []byte) bool) bool {
	for _, v := range views {
		if v.lease == nil || v.pending.uncommitted.Last() <= v.applied && !v.src.Undecided() {
			continue
		}
		for _, key := range keys {
			if f(v, key) && (len(views) == 1 || r.host.Layout().Beside(v.src.p).Of(key) == v.src.p) {
				v.pending.stall.noteRefusal(v.pending.uncommitted.Last(), r.host.Cluster.Now())
				return true
			}
		}
	}
	return false
}

// changes reports whether an entry that was not applied before the read may change the key.
func (v replicaView) changes(key []byte) bool { return v.pending.changes(key, v.applied) }

// hides is like changes, and includes a prepared transaction (F5). That part must be checked before
// the read, because the transaction may finish during it.
func (v replicaView) hides(key []byte) bool {
	return v.changes(key) || v.src.PreparedChanges(key)
}

// readOrUnwind runs a read on the caller's thread. It returns false if the read must wait for memory.
func readOrUnwind(e *engine.Engine, c *engine.Call) bool {
	beginLocalRead(c)
	e.Read(c)
	return endLocalRead(c)
}

func beginLocalRead(c *engine.Call) {
	c.Budget.Join(nil)
	c.Budget.Own.OnShortage = command.Unwind
}

// endLocalRead reports whether a read has finished. Otherwise it runs again as a batch, with that batch's reservation.
func endLocalRead(c *engine.Call) (finished bool) {
	a := &c.Budget.Own
	if a.OnShortage = command.Overdraw; !a.Unwound() {
		return true
	}
	a.Reservation.Release()
	a.Begin(0)
	c.Budget.Held = 0
	return false
}

// ReadHere serves a linearizable read from the local replica of p. If it returns false, it has had no effect.
func (r *Reader) ReadHere(c *engine.Call, p int) bool { return r.lookHere(c, p, readOrUnwind) }

// QuickHere is like ReadHere for a potential write that turns out to change nothing.
func (r *Reader) QuickHere(c *engine.Call, p int) bool {
	return r.lookHere(c, p, (*engine.Engine).Quick)
}

// ReadLocal runs a read of several partitions without a transaction, like ReadUnsplit. If it returns
// false, it has written no reply.
func (r *Reader) ReadLocal(c *engine.Call) (done bool) {
	if !replica.IsPlainRead(c.Cmd) || !r.host.Up() || r.host.Strict {
		return false
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	now, budget := c.Now, c.Budget
	c.Now = max(now, r.host.Clock.Millis())
	done = r.lookAtKeys(c, readOrUnwind)
	if c.Now = now; !done {
		c.Budget = budget
		return false
	}
	// The read counts as the transaction that it replaces, so that its partitions keep one leader.
	if c.Node == 0 { // otherwise the client's node has counted it
		r.demand.CountTransaction(&engine.Batch{DB: c.DB, Keys: c.Keys})
	}
	r.demand.CountLinks(r.host.Layout().In(c.DB.Index()).OfKeys(c.Keys), 1)
	return true
}

// AnswerNoOp replies to a write whose keys are all in partition p, if it changes nothing and this node
// can read the partition now. Otherwise it returns false, and the write must be logged.
func (r *Reader) AnswerNoOp(c *engine.Call, p int) bool {
	src := r.sources[p]
	if src.ReadOnly() { // a write that has failed with an unknown outcome is still in the log
		return false
	}
	if src.Marks.Active() { // another cluster may have a key that is absent here
		if c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0]); slices.ContainsFunc(c.Keys, src.Marks.MayHaveMark) {
			return false
		}
	}
	age := c.Age
	c.Age = command.Newest // the connection's consistency level does not apply to writes
	done := r.lookHere(c, p, (*engine.Engine).RunIfNoOp)
	c.Age = age
	return done
}

package shard

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A read runs as a single call on this node's replicas if each of them can prove that it is recent enough:
//
//   - a leader by its gate and its lease;
//   - a follower by a read lease (readlease.go);
//   - any replica by a mark, if the client accepts stale data (followerread.go).
//
// The read is optimistic. It notes the state of each replica, runs, and is discarded if a proof no longer holds.
//
// A transaction hides its keys in every partition before it commits, and they stay hidden until that
// replica has applied the outcome. A linearizable read therefore sees it completely or not at all.

// maxLocalReadKeys limits how long one read locks several partitions.
const maxLocalReadKeys = 512

// lookFunc runs a call in the engine. If it returns false, the call must go to the leader.
type lookFunc func(*engine.Engine, *engine.Call) bool

// replicaView is the state of a local replica before a read.
type replicaView struct {
	pt   *partition
	gate uint64

	// These are set on a follower with a read lease.
	pending *leaseState
	lease   *readLease
	applied uint64
}

// lookHere runs a call whose keys are all in partition p immediately. If it returns false, it has left no trace.
func (l *Log) lookHere(c *engine.Call, p int, look lookFunc) bool {
	pt := l.parts[p]
	v, ok := pt.view(c)
	if !ok {
		pt.countRead(c, false)
		return false
	}
	now := c.Now
	c.Now = pt.readTime(now)
	var keys [][]byte // only a follower checks them
	if i := c.Cmd.OneKey(); i != 0 {
		keys = c.Args[i : i+1]
	} else if v.lease != nil {
		keys = c.Cmd.KeysOf(c.Args, nil)
	}
	done := l.lookAt([]replicaView{v}, keys, c, look)
	c.Now = now
	pt.countRead(c, done)
	return done
}

// readUnsplit is lookHere for a read of c.Keys that would otherwise be split by partition.
func (l *Log) readUnsplit(c *engine.Call) bool {
	failures := c.Out.Errors()
	return len(c.Keys) <= maxLocalReadKeys && l.lookAtKeys(c, func(e *engine.Engine, c *engine.Call) bool {
		// Waiting for one busy stripe would also block the clients of the stripes that are already locked.
		if !c.DB.TryLockKeys(c.Keys) {
			return false
		}
		beginLocalRead(c)
		e.ReadAndUnlock(c)
		// A reply that exceeds the limit of one call may still fit when the read is split.
		return endLocalRead(c) && c.Out.Errors() == failures
	})
}

// lookAtKeys is lookHere for a call of c.Keys. look must hold the stripes of all keys at once.
func (l *Log) lookAtKeys(c *engine.Call, look lookFunc) bool {
	views, ok := make([]replicaView, 0, 16), len(c.Keys) > 0
	var seen uint64 // partitions from 64 on are appended once per key
	for _, key := range c.Keys {
		p := l.host.Layout().Of(key)
		if seen&(1<<p) != 0 {
			continue
		}
		seen |= 1 << p
		pt := l.parts[p]
		v, viewable := pt.view(c)
		// Adopting the time of a partition that is ahead would expire keys of the others early.
		ok = ok && viewable && (v.lease != nil || pt.readTime(c.Now) == c.Now)
		if views = append(views, v); seen == 1<<l.host.Layout().Count()-1 && l.host.Layout().Count() <= 64 {
			break
		}
	}
	done := ok && l.lookAt(views, c.Keys, c, look)
	for i := range views {
		views[i].pt.countRead(c, done)
	}
	return done
}

// view notes the state of the replica, and reports whether it can serve a linearizable call now.
func (pt *partition) view(c *engine.Call) (v replicaView, ok bool) {
	l := pt.log
	v.pt = pt
	if l.host.Strict && c.Age != command.ByLease {
		return v, false
	}
	if f, _ := c.Inflight.(engine.Inflight); f != nil && f.Uses(pt.p) {
		return v, false // it must follow the session's calls in flight
	}
	if pt.Leads() {
		if !l.host.Cluster.Readable(pt.p) {
			return v, false
		}
		if v.gate = pt.gate.Load(); v.gate&1 == 0 {
			return v, true
		}
		v.gate, ok = pt.admitCall(c.Cmd, c.Args)
		return v, ok
	}
	if v.pending = pt.follower.pending.Load(); v.pending == nil || !l.suitsFollower(c.Cmd) {
		return v, false
	}
	v.gate, v.lease, v.applied = pt.gate.Load(), v.pending.lease.Load(), l.host.Cluster.Applied(pt.p)
	return v, v.gate&1 == 0 && v.lease != nil && v.applied >= v.lease.start // F3
}

// suitsFollower reports whether a command's reply depends only on the values of the keys that it names.
// The replies of TTL, OBJECT and HSCAN, for example, also depend on a clock or on the replica.
// Only leaders publish keyspace events, so followers serve nothing while misses are published.
func (l *Log) suitsFollower(cmd *command.Command) bool {
	return !l.host.Engine.Hears(command.NotifyKeyMiss) &&
		namesItsKeys(cmd) && cmd.Apart == nil && !cmd.Is(command.Touches) && !slices.Contains(cmd.Tips, "nondeterministic_output")
}

// countRead counts a call that a read lease has served, or could have.
func (pt *partition) countRead(c *engine.Call, served bool) {
	switch d := &pt.follower.demand; {
	case pt.Leads() || c.Age != command.Newest && c.Age != command.ByLease:
	case served:
		d.served.Add(1)
	case (c.Cmd.Is(command.Read) || c.Cmd.Quick != nil) && pt.log.suitsFollower(c.Cmd):
		d.forwarded.Add(1)
	}
}

// lookAt runs a call and validates the views of its keys' partitions (F4).
func (l *Log) lookAt(views []replicaView, keys [][]byte, c *engine.Call, look lookFunc) bool {
	var horizon int64
	for i := range views {
		if lease := views[i].lease; lease != nil {
			horizon = max(horizon, lease.horizon)
		}
	}
	if horizon == 0 {
		return l.lookAsLeader(views, keys, c, look)
	}
	if c.Now > horizon || l.anyKey(views, keys, replicaView.hides) {
		return false
	}
	c.Leased = true
	c.DB.BeginFollowerRead(horizon)
	done := l.tryLook(c, look, func() bool { return !c.DB.SawDeadline() && l.stillValid(views, keys) })
	c.DB.EndFollowerRead()
	c.Leased = false
	return done
}

// lookAsLeader is lookAt if this node leads all the partitions. It refuses a call that meets an uncommitted expiry.
func (l *Log) lookAsLeader(views []replicaView, keys [][]byte, c *engine.Call, look lookFunc) bool {
	committed := c.Now
	for i := range views {
		if views[i].pt.mustCommitTimeFirst(c.Now) {
			return false
		}
		committed = min(committed, views[i].pt.latestEntryTime.Load())
	}
	c.DB.BeginExpiryWatch(committed)
	done := l.tryLook(c, look, func() bool { return !c.DB.EndExpiryWatch() && l.stillValid(views, keys) })
	c.DB.EndExpiryWatch()
	return done
}

// tryLook runs a call, and takes back its reply and its statistics unless it is valid afterwards.
func (l *Log) tryLook(c *engine.Call, look lookFunc, valid func() bool) bool {
	mark := c.Out.Mark()
	c.DB.BeginLookups()
	done := look(l.host.Engine, c) && valid()
	if c.DB.EndLookups(done); !done {
		c.Out.Truncate(mark)
	}
	return done
}

// stillValid reports whether the values that were read were committed and the latest.
func (l *Log) stillValid(views []replicaView, keys [][]byte) bool {
	if l.anyKey(views, keys, replicaView.changes) {
		return false
	}
	until := int64(math.MaxInt64)
	for i := range views {
		v := &views[i]
		switch pt := v.pt; {
		case pt.gate.Load() != v.gate:
			return false
		case v.lease == nil:
			if !l.host.Cluster.LeaseHolds(pt.p) {
				return false
			}
		case pt.follower.pending.Load() != v.pending || pt.follower.turn.Load() != v.pending.turn || v.pending.latest.Load() > v.lease.horizon:
			return false
		default:
			until = min(until, int64(v.lease.until))
		}
	}
	return until == math.MaxInt64 || int64(l.host.Cluster.Now()) < until
}

// anyKey reports whether f is true of a key in a follower's view. It skips the views that have no marks.
func (l *Log) anyKey(views []replicaView, keys [][]byte, f func(replicaView, []byte) bool) bool {
	for _, v := range views {
		if v.lease == nil || v.pending.uncommitted.last.Load() <= v.applied && !v.pt.undecided() {
			continue
		}
		for _, key := range keys {
			if f(v, key) && (len(views) == 1 || l.host.Layout().Of(key) == v.pt.p) {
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
	x := v.pt.prepared.Load()
	return v.changes(key) || x != nil && x.keys.has(key)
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

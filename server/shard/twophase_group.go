package shard

import (
	"maps"
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Group commit of cross-partition transactions. When a transaction gets its turn in its home, the others
// that wait there run after it under the same locks. Each other partition prepares once, and one entry
// decides the whole group. The first transaction's coordinator runs them all, so the participants see a
// single transaction. If anything fails, the group aborts and each transaction is retried separately.

const (
	maxTogether      = 64        // transactions
	maxTogetherBytes = 256 << 10 // of memory that they may need

	// defaultContention is the number of cross-partition transactions in flight for this node's clients from
	// which they share a home.
	defaultContention = 4
	// contentionLasts is how long, in ms, they keep sharing it. Transactions with different homes delay each
	// other.
	contentionLasts = 1000
	// homeEvery is the distance between shared homes. Each serves the partitions up to the next one.
	homeEvery = 16
)

// homeOf chooses the home of a transaction. It is the lowest of the partitions or, under contention, a
// shared home where transactions can be grouped. The caller must call leave when the transaction ends.
func (l *Log) homeOf(t *engine.Batch, list []int) (home int, leave func()) {
	if t.Seq != 0 { // another node has chosen
		return min(t.Home, list[0]), func() {}
	}
	home = list[0]
	if int(l.spanning.Add(1)) >= l.o.Contention {
		l.contendedTill.Store(clock.Steady() + contentionLasts)
	}
	shared := home - home%homeEvery
	contended := l.contendedTill.Load() > clock.Steady()
	if common, ok := l.commonHome(list); ok && (t.Queue == nil || common <= shared) {
		// Groups, and scripts with undeclared keys, lock out of order. A transaction with another home could abort them.
		if (contended || !t.MayRunLong && t.Needs <= maxTogetherBytes) && len(list) > 1 || l.findsKeys(t) {
			home = common
		}
	} else if contended && (t.Queue != nil || t.LockLazily) && len(t.Guards) == 0 && l.leaders.Leader(shared) != "" && l.host.Supports(meta.FeatureRelease4) {
		home = shared
	}
	return home, func() { l.spanning.Add(-1) }
}

// groups reports whether a transaction may run in a group. All its calls must be known in advance, and only
// its partitions may be able to abort it.
func (b *batch) groups() bool {
	if b.exclusive == nil || b.exclusive.coordinator == nil || b.Has(wire.FlagNoMemory) {
		return false
	}
	co := b.exclusive.coordinator
	return co.id.Home%homeEvery == 0 && co.planned != nil && !b.exclusive.single && !co.guarded && len(co.held) == 0
}

// dequeueGroup removes from the queue the transactions that can run together with first. It must be called
// with mu held.
func (pt *partition) dequeueGroup(first *batch) []*batch {
	group := []*batch{first}
	if !first.groups() {
		return group
	}
	bytes := first.exclusive.batch.Needs
	pt.queued = slices.DeleteFunc(pt.queued, func(b *batch) bool {
		if !b.groups() || len(group) == maxTogether || bytes+b.exclusive.batch.Needs > maxTogetherBytes {
			return false
		}
		bytes += b.exclusive.batch.Needs
		group = append(group, b)
		return true
	})
	pt.count(1-len(group), -sizeOf(group[1:]))
	return group
}

// lead makes the coordinator run a group whose first transaction is its own.
func (co *coordinator) lead(group []*batch) {
	if len(group) == 1 {
		return
	}
	pt := co.log.parts[co.id.Home]
	known := func(b *batch) bool {
		was, _ := pt.lookUpReply(co.turn.open.speculation, b)
		return b.Seq != 0 && was != fresh
	}
	planned, others := map[int][]plannedCall{}, map[int]bool{}
	for i, b := range group {
		x := b.exclusive
		x.grouped = true
		if known(b) || slices.ContainsFunc(group[:i], b.same) {
			continue // its reply is known
		}
		for p, calls := range x.coordinator.planned { // order: each by itself
			planned[p] = append(planned[p], calls...)
		}
		for _, p := range x.coordinator.others {
			others[p] = true
		}
		if x.coordinator != co {
			co.homeWrites.hashes = append(co.homeWrites.hashes, x.coordinator.homeWrites.hashes...)
			for _, p := range x.coordinator.written.list {
				co.written.add(p)
			}
		}
		co.group = append(co.group, b)
	}
	for _, b := range co.group {
		b.exclusive.coordinator, b.exclusive.batch.Remote = co, co.run
	}
	co.planned, co.others = planned, slices.Sorted(maps.Keys(others))
	co.guards = make([][]engine.Guard, len(co.others))
}

// needs returns the memory that the group may need.
func (co *coordinator) needs() (sum int64) {
	for _, b := range co.group {
		sum += b.exclusive.batch.Needs
	}
	return sum
}

// tryAll locks all partitions in parallel. If one is taken, it unlocks the others and returns false, and
// the caller must lock them in order.
func (co *coordinator) tryAll() bool {
	l := co.log
	answers := make([][]byte, len(co.others))
	var all sync.WaitGroup
	for i, p := range co.others {
		co.held = append(co.held, &heldPartition{p: p})
		body := co.joinText(wire.TxJoin|wire.TxParallel|wire.TxCalls, p, co.needsIn(p), nil, co.planned[p])
		all.Go(func() { answers[i], _ = l.askTx(p, body) }) // no answer after an error
	}
	if !co.turn.yield(all.Wait) {
		co.lose()
		return false
	}
	for i, answer := range answers {
		d := pack.Reader{Rest: answer}
		if len(answer) == 0 || wire.TxStatus(d.Byte()) != wire.TxDone {
			co.giveBack()
			return false
		}
		d.Byte()
		readPlanned(co.planned[co.others[i]], &d)
	}
	return true
}

// giveBack aborts the participants and continues under a new ID, because messages with the old ID may still
// be in flight.
func (co *coordinator) giveBack() {
	pt := co.log.parts[co.id.Home]
	for _, h := range co.held {
		co.log.castTx(h.p, wire.TxHead(wire.TxAbort, co.id, h.p))
	}
	pt.decidedTx(co.id)
	co.id, co.held = pt.beginTx(false), nil
}

// first and last report whether a batch is the first or the last that the coordinator runs.
func (co *coordinator) first(b *batch) bool { return len(co.group) == 0 || co.group[0] == b }
func (co *coordinator) last(b *batch) bool {
	return len(co.group) == 0 || co.group[len(co.group)-1] == b
}

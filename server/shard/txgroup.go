package shard

import (
	"maps"
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Group commit of transactions over several partitions. Those that wait for the same home when one of
// them has its turn there are run one after the other under the same locks: each other partition prepares
// once for all, and one entry decides them. The first one's coordinator has them all; for the other
// partitions they are one transaction. If anything goes wrong none counts, and each is run by itself.

const (
	maxTogether      = 64        // transactions
	maxTogetherBytes = 256 << 10 // that they may need

	// defaultContention is from how many transactions over several partitions on, under way for clients of this node,
	// these share a home.
	defaultContention = 4
	// contentionLasts is for how many ms they go on with that: they and those with other homes get in each other's way.
	contentionLasts = 1000
	// homeEvery: each partition of that number, and 0, is the home of those that follow.
	homeEvery = 16
)

// homeOf chooses the home of a transaction over some partitions: the lowest of them, or, where there are many transactions, one
// that they share, so that many wait there together. Leave is to be called when it is over.
func (l *Log) homeOf(t *engine.Batch, list []int) (home int, leave func()) {
	if t.Seq != 0 { // another node has chosen
		return min(t.Home, list[0]), func() {}
	}
	home = list[0]
	if int(l.spanning.Add(1)) >= l.o.Contention {
		l.contendedTill.Store(nowMs() + contentionLasts)
	}
	shared := home - home%homeEvery
	if l.contendedTill.Load() > nowMs() && t.Queue != nil && len(t.Guards) == 0 && l.leader(shared) != "" && l.cluster.Feature() >= meta.FeatureRelease4 {
		home = shared
	}
	return home, func() { l.spanning.Add(-1) }
}

// groups tells whether a transaction may be run with others: all its calls are known before, and nothing but its
// partitions can keep it from counting.
func (b *batch) groups() bool {
	if b.exclusive == nil || b.exclusive.coordinator == nil || b.Has(wire.FlagNoMemory) {
		return false
	}
	co := b.exclusive.coordinator
	return co.id.Home%homeEvery == 0 && co.planned != nil && !b.exclusive.single && !co.guarded && len(co.held) == 0
}

// dequeueGroup takes those out of the queue that can be run with the transaction whose turn it is. It must be called with mu
// held.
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

// lead has a coordinator run the transactions of a group, the first of which is its own.
func (co *coordinator) lead(group []*batch) {
	if len(group) == 1 {
		return
	}
	pt := &co.log.parts[co.id.Home]
	known := func(b *batch) bool {
		was, _ := pt.replies.look(b.Origin, b.Seq)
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
		co.group = append(co.group, b)
	}
	for _, b := range co.group {
		b.exclusive.coordinator, b.exclusive.batch.Remote = co, co.run
	}
	co.planned, co.others = planned, slices.Sorted(maps.Keys(others))
	co.guards = make([][]engine.Guard, len(co.others))
}

// needs is how much memory the transactions may take.
func (co *coordinator) needs() (sum int64) {
	for _, b := range co.group {
		sum += b.exclusive.batch.Needs
	}
	return sum
}

// tryAll locks all partitions at once. False: one was taken, and none is locked: they are to be waited for in order.
func (co *coordinator) tryAll() bool {
	l := co.log
	answers := make([][]byte, len(co.others))
	var all sync.WaitGroup
	for i, p := range co.others {
		co.held = append(co.held, &heldPartition{p: p})
		body := co.joinText(wire.TxJoin|wire.TxParallel|wire.TxCalls, p, co.needs(), nil, co.planned[p])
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

// giveBack ends what was begun elsewhere, and goes on as another transaction: messages of the first may be under way.
func (co *coordinator) giveBack() {
	pt := &co.log.parts[co.id.Home]
	for _, h := range co.held {
		co.log.castTx(h.p, wire.TxHead(wire.TxAbort, co.id, h.p))
	}
	pt.decidedTx(co.id)
	co.id, co.held = pt.beginTx(), nil
}

// first and last tell whether a batch is that of the transactions that a coordinator runs.
func (co *coordinator) first(b *batch) bool { return len(co.group) == 0 || co.group[0] == b }
func (co *coordinator) last(b *batch) bool {
	return len(co.group) == 0 || co.group[len(co.group)-1] == b
}

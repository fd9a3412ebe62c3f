package shard

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
)

// The gate of a partition is odd while its keyspace holds what nobody may see yet: whoever reads
// looks at it before and after. It is shut for one or more reasons.
//
// While runs are in flight and none is executing, the keys that they have not changed hold committed values.
// Reads of these pass the shut gate. A run or a rollback adds two to it, so such a read notices them.
type gateReason uint8

const (
	ranAhead  gateReason = 1 << iota // the keyspace holds what was run and is not committed
	undecided                        // this node leads, and a transaction over several partitions is prepared
	unapplied                        // such a transaction was rolled back for a snapshot, but its entry is in flight
)

// shutGate keeps readers out. It must be called with mu held.
func (pt *partition) shutGate(why gateReason) {
	if pt.shutFor == 0 {
		pt.gate.Add(1)
	}
	pt.shutFor |= why
}

// openGate takes reasons away, and lets those read who wait if none is left.
func (pt *partition) openGate(why gateReason) {
	pt.mu.Lock()
	was := pt.shutFor
	pt.shutFor &^= why
	var readers []*batch
	if was != 0 && pt.shutFor == 0 {
		pt.gate.Add(1)
		readers, pt.waitingReads = pt.waitingReads, nil
	}
	pt.mu.Unlock()
	for _, b := range readers {
		pt.read(b)
	}
}

// idleSpeculation returns the speculation that alone keeps the gate shut, if it only waits for its entries; else nil.
// It must be called with mu held.
func (pt *partition) idleSpeculation() *speculation {
	s := pt.speculated.Load()
	if s == nil || pt.shutFor != ranAhead || s.alone || s.running || s.failed || s.ended {
		return nil
	}
	return s
}

// areCommitted tells whether keys hold committed values; nil stands for all. It must be called with mu held.
func (pt *partition) areCommitted(keys *keyFilter) bool {
	if pt.shutFor == 0 {
		return true
	}
	s := pt.idleSpeculation()
	return s != nil && keys != nil && !slices.ContainsFunc(s.runs, func(pr *proposal) bool { return pr.changed.overlaps(keys) })
}

// admitKeys tells whether keys may be read now. What is read counts if the gate is the same afterwards.
func (pt *partition) admitKeys(keys *keyFilter) (gate uint64, ok bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.gate.Load(), pt.areCommitted(keys)
}

// admitCall is admitKeys for the keys of a call.
func (pt *partition) admitCall(cmd *command.Command, args [][]byte) (gate uint64, ok bool) {
	var keys keyFilter
	if !keys.add(cmd, args) {
		return pt.admitKeys(nil)
	}
	return pt.admitKeys(&keys)
}

// admitBatch is admitKeys for the keys of a batch.
func (pt *partition) admitBatch(b *batch) (gate uint64, ok bool) {
	if gate = pt.gate.Load(); gate&1 == 0 {
		return gate, true
	}
	if b.keys == nil && !b.interrupted {
		b.keys = keysOfBatch(pt.log.o.Table, b)
	}
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.gate.Load(), pt.areCommitted(b.keys) || pt.passesTransaction(b)
}

// admitWaiting lets those read whose keys hold committed values by now.
func (pt *partition) admitWaiting() {
	var readers []*batch
	pt.mu.Lock()
	pt.waitingReads = slices.DeleteFunc(pt.waitingReads, func(b *batch) bool {
		if !pt.areCommitted(b.keys) && !pt.passesTransaction(b) {
			return false
		}
		readers = append(readers, b)
		return true
	})
	pt.mu.Unlock()
	for _, b := range readers {
		pt.read(b)
	}
}

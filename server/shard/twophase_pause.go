package shard

import "github.com/cachedserver/cached/cluster/clock"

// A cross-partition script can hold a partition for seconds, mostly waiting for other nodes. While it
// waits, the keys that it has not changed hold committed values, and reads of them pass the gate.
// Expiry counts as a change, because the transaction keeps its earlier time and may still find the key.

// pause admits reads of unchanged keys until resume. Both must be called with applyMu held.
func (pt *partition) pause(s *speculation) {
	pt.hideEffects(s)
	pt.mu.Lock()
	pt.setRunning(s, false)
	waiting := len(pt.waitingReads) > 0
	pt.mu.Unlock()
	if waiting {
		pt.admitWaiting()
	}
}

func (pt *partition) resume(s *speculation) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.resumed = clock.Steady()
	pt.setRunning(s, true)
}

// spares reports whether s is held by a cross-partition transaction, and the keys were committed when it last
// paused. s may be nil. It must be called with the partition's mu held.
func (s *speculation) spares(keys keySet) bool {
	return s != nil && s.alone && !s.failed && !s.ended && !keys.all && s.uncommitted.latest(keys) <= uint64(len(s.committed))
}

// heldByTransaction reports whether a cross-partition transaction holds the partition.
func (pt *partition) heldByTransaction() bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s := pt.speculated.Load()
	return s != nil && s.alone
}

// passesTransaction reports whether keys may be read now although a cross-partition transaction
// holds the partition. It must be called with mu held.
func (pt *partition) passesTransaction(keys keySet) bool {
	s := pt.speculated.Load()
	return s.spares(keys) && !s.running && (!s.readOnly || pt.state.get().hidden&undecided == 0)
}

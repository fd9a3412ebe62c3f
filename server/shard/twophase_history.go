package shard

import (
	"sync"
	"sync/atomic"
	"time"
)

// txHistorySize is the number of transactions whose keys a replica remembers.
const txHistorySize = 64

// txHistory lists the latest cross-partition transactions that changed a replica. A transaction is
// added after it has committed and before any read can see it. The history is not replicated.
type txHistory struct {
	// base is the version of the empty history. It is random, so that a version from another node
	// or an earlier process is never mistaken for a recent one.
	base  uint64
	count atomic.Uint64 // written with mu held

	mu     sync.Mutex
	recent [txHistorySize]txRecord // guarded by mu; a ring
}

type txRecord struct {
	keys *keyFilter
	at   time.Duration // by Cluster.Now
}

// recordTx adds a committed transaction that changes keys to the replica's history.
func (pt *partition) recordTx(keys *keyFilter) {
	h, now := &pt.history, pt.log.cluster.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent[h.count.Load()%txHistorySize] = txRecord{keys, now}
	h.count.Add(1)
}

// version returns a number that changes with every transaction.
func (h *txHistory) version() uint64 { return h.base + h.count.Load() }

// changedAfter reports whether a transaction after the given version may have changed one of the keys.
func (h *txHistory) changedAfter(version uint64, keys *keyFilter) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	count := h.count.Load()
	newer := min(h.base+count-version, count)
	if newer > txHistorySize {
		return true
	}
	for i := count - newer; i < count; i++ {
		if h.recent[i%txHistorySize].keys.overlaps(keys) {
			return true
		}
	}
	return false
}

// changedSince reports whether a transaction at or after the given time may have changed one of the
// keys. If so, it also returns a time after which none has.
func (h *txHistory) changedSince(since time.Duration, keys *keyFilter) (last time.Duration, changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	count := h.count.Load()
	for back := uint64(1); back <= count; back++ {
		r := h.recent[(count-back)%txHistorySize]
		if r.at < since {
			break
		}
		if back == txHistorySize || r.keys.overlaps(keys) {
			return r.at, true
		}
	}
	return 0, false
}

package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/shard/host"
)

// txHistorySize is the number of transactions whose keys a replica remembers.
const txHistorySize = 64

// History lists the latest cross-partition transactions that changed a replica. A transaction is
// added after it has committed and before any read can see it. The history is not replicated.
type History struct {
	host *host.Host
	// base is the version of the empty history. It is random, so that a version from another node
	// or an earlier process is never mistaken for a recent one.
	base  uint64
	count atomic.Uint64 // written with mu held

	mu    sync.Mutex
	keys  KeyTable                     // guarded by mu; the position of a transaction is its count
	times [txHistorySize]time.Duration // guarded by mu; a ring, by Cluster.Now
}

// recordTx adds a committed transaction that changes keys to the replica's history.
func (h *History) recordTx(keys KeySet) {
	now := h.host.Cluster.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.count.Add(1)
	h.times[n%txHistorySize] = now
	h.keys.Mark(keys, n, n-min(n, txHistorySize), maxHistoryKeys)
}

// Version returns a number that changes with every transaction.
func (h *History) Version() uint64 { return h.base + h.count.Load() }

// ChangedAfter reports whether a transaction after the given version may have changed one of the keys.
func (h *History) ChangedAfter(version uint64, keys KeySet) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	count := h.count.Load()
	newer := min(h.base+count-version, count)
	return newer > txHistorySize || h.keys.latest(keys) > count-newer
}

// ChangedSince reports whether a transaction at or after the given time may have changed one of the
// keys. If so, it also returns a time after which none has.
func (h *History) ChangedSince(since time.Duration, keys KeySet) (last time.Duration, changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, count := h.keys.latest(keys), h.count.Load()
	if count >= txHistorySize { // the oldest time in the ring stands for all earlier transactions
		n = max(n, count-txHistorySize+1)
	}
	last = h.times[n%txHistorySize]
	return last, n > 0 && last >= since
}

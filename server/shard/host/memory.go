package host

import (
	"bytes"
	"runtime/debug"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/wire"
)

const defaultMaxWrite = 64 << 20

// SetLargestWrite limits the size of one write or transaction. Every node copies its log entry several times, and
// syncing it blocks the logs of all partitions, so a much larger write would trigger elections.
func (h *Host) SetLargestWrite(bytes int64) { h.largest.Store(bytes) }

// CheckWriteSize returns an error if a write exceeds the limit of SetLargestWrite.
func (h *Host) CheckWriteSize(bytes int64) error {
	if bound := h.LargestWrite(); bytes > bound {
		return ErrLongWrite(bytes, bound)
	}
	return nil
}

// LargestWrite returns the limit that SetLargestWrite has set.
func (h *Host) LargestWrite() int64 { return h.largest.Load() }

// CollectBeforeApply frees the messages that carried a large entry before the keyspace makes another copy of
// it, if memory is short.
func (h *Host) CollectBeforeApply(entry []byte) {
	size := int64(len(entry))
	switch {
	case size < wire.MaxEntry*3/2 || h.Keyspace.MaxMemory() == 0:
	case size >= wire.LargeWrite && -h.Keyspace.Over() < reserve.Replicated.Copies()*size:
		debug.FreeOSMemory()
		h.Keyspace.Reservations().Overdraw(size)
	default: // such entries create garbage faster than the periodic accounting notices it
		h.Keyspace.Reservations().Overdraw(size)
	}
}

// NewBudget returns the budget of a batch whose answer already has held bytes.
func (h *Host) NewBudget(held int) command.Budget {
	b := command.Budget{Node: h.Keyspace, Copied: true}
	b.BeginBatch()
	b.Held = int64(held)
	return b
}

// Share takes over buf, and returns equal bytes that must not change.
func (h *Host) Share(buf []byte) []byte {
	shared, found := h.recentAnswers.Share(buf)
	if found {
		bufpool.Release(buf)
	} else {
		bufpool.Detach(buf)
	}
	return shared
}

// ShareCopy is like Share, but leaves buf to the caller.
func (h *Host) ShareCopy(buf []byte) []byte {
	if shared := h.recentAnswers.Find(buf); shared != nil {
		return shared
	}
	return h.Share(bytes.Clone(buf))
}

// Capacity returns the bytes of data that this node can hold with its present buffers, and without any
// buffers. Both are 0 if it has no maxmemory. The cluster assigns a node only replicas that fit.
func (h *Host) Capacity() (capacity, ceiling int64) {
	limit := h.Keyspace.MaxMemory()
	if limit == 0 {
		return 0, 0
	}
	capacity, buffers := h.Keyspace.Capacity(), h.Keyspace.Charged()
	return max(capacity-budget.Margin(limit, buffers, h.Keyspace.Evicts()), 1), max(capacity+buffers, 1)
}

// StoredBytes returns the approximate size of partition p. It takes no lock.
func (h *Host) StoredBytes(p int) int64 { return h.Keyspace.PartitionSize(p) }

// Occupied returns the bytes of partition p after compression.
func (h *Host) Occupied(p int) int64 {
	return max(h.Keyspace.PartitionSize(p)-h.Keyspace.PartitionSaved(p), 0)
}

// Pinned returns the bytes of partition p that its eviction policies may not evict, after compression.
func (h *Host) Pinned(p int) (bytes int64) {
	for _, g := range h.Keyspace.Groups() {
		bytes += h.Keyspace.Protected(p, g.Prefix)
	}
	if saved, size := h.Keyspace.PartitionSaved(p), h.Keyspace.PartitionSize(p); saved > 0 && size > saved {
		bytes -= int64(float64(bytes) * float64(saved) / float64(size))
	}
	return bytes
}

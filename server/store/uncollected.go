package store

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
)

// Buffers on the Go heap stay resident after their owner has released its charge. Until the heap is measured again,
// they count as resident, so that writers reuse the pages of deleted keys instead of taking new ones. They never count
// as used, because garbage must not evict keys.
type uncollected struct {
	bytes  atomic.Int64
	notify atomic.Pointer[func()]
}

// TrackUncollected starts to count released buffers. The caller must measure the Go heap regularly, and call
// Collected afterwards. measureSoon must not block. It is called when a feed or a snapshot has released much memory.
func (ks *Keyspace) TrackUncollected(measureSoon func()) { ks.uncollected.notify.Store(&measureSoon) }

// Uncollected returns the bytes of buffers that were released after the last measurement of the Go heap.
func (ks *Keyspace) Uncollected() int64 { return ks.uncollected.bytes.Load() }

// Collected records that bytes of those buffers have been collected, or charged as Go heap.
func (ks *Keyspace) Collected(bytes int64) {
	if bytes > 0 {
		ks.uncollected.add(-bytes)
		ks.updateTight()
	}
}

// noteCharge assumes that a new buffer takes the place of a released one.
func (u *uncollected) noteCharge(class reserve.Class, delta int64) {
	notify := u.notify.Load()
	if notify == nil || class != reserve.Clients && class != reserve.Feeds && class != reserve.Snapshots {
		return
	}
	// Large requests release client buffers all the time, and measure the heap themselves.
	if u.add(-delta) > reserve.Slack && delta < 0 && class != reserve.Clients {
		(*notify)()
	}
}

// add returns the new count, which is never negative.
func (u *uncollected) add(delta int64) int64 {
	for {
		before := u.bytes.Load()
		if after := max(before+delta, 0); after == before || u.bytes.CompareAndSwap(before, after) {
			return after
		}
	}
}

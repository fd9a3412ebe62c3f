package stats

import "sync/atomic"

// Outcome tells how a call ended.
type Outcome uint8

// The outcomes of a call.
const (
	OK       Outcome = iota // ran and replied
	Failed                  // ran and replied an error
	Rejected                // refused by a check, never ran: no call, no time
)

// Shard is one writer's counters. A loop's shard is written by its loop alone,
// with plain additions; a shared one with atomic additions.
type Shard struct {
	owner   *Stats
	shared  bool
	cells   []cell
	traffic []Traffic                // by database
	slots   atomic.Pointer[slotUses] // made when the first command is counted by slot
}

// cell is one command's counters in one shard.
type cell struct {
	calls, nanos     uint64
	failed, rejected uint64
	hist             atomic.Pointer[buckets] // made at the command's first call
	waited           atomic.Pointer[buckets] // what waiting adds to hist, modulo 2^64: see RecordWaited
}

// newShard keeps a cell's distance to whatever the allocator puts beside the
// slice, so that two loops never write to one cache line.
func newShard(s *Stats, commands, databases int, shared bool) *Shard {
	return &Shard{owner: s, shared: shared, cells: padded[cell](commands), traffic: padded[Traffic](databases)}
}

func padded[T any](n int) []T {
	const pad = 4
	return make([]T, n+2*pad)[pad : pad+n]
}

// Record counts one call of the command with the given index that took ns
// nanoseconds. An index out of range is ignored.
func (s *Shard) Record(cmd int, ns int64, o Outcome) {
	if uint(cmd) >= uint(len(s.cells)) {
		return
	}
	c := &s.cells[cmd]
	if o != OK {
		if o == Rejected {
			s.markUsed(cmd)
			s.add(&c.rejected, 1)
			return
		}
		s.add(&c.failed, 1)
	}
	s.time(cmd, 1, uint64(max(ns, 0)))
}

// RecordWaited counts a call that took ns nanoseconds here, as Record does, and whose reply had
// to wait for others. A Reading has the whole time: waited takes the call out of the bucket
// that it has in hist and puts it in that of the whole.
func (s *Shard) RecordWaited(cmd int, ns, wait int64, o Outcome) {
	s.Record(cmd, ns, o)
	if o == Rejected || uint(cmd) >= uint(len(s.cells)) || s.cells[cmd].hist.Load() == nil {
		return
	}
	c := &s.cells[cmd]
	w := c.waited.Load()
	if w == nil {
		c.waited.CompareAndSwap(nil, new(buckets))
		w = c.waited.Load()
	}
	ns = max(ns, 0)
	s.add(&w[bucketOf(uint64(ns))], ^uint64(0))
	s.add(&w[bucketOf(uint64(ns+max(wait, 0)))], 1)
}

// recordRun counts calls that took ns nanoseconds together and succeeded.
func (s *Shard) recordRun(cmd, calls int, ns int64) {
	if uint(cmd) < uint(len(s.cells)) {
		s.time(cmd, uint64(calls), uint64(max(ns, 0)))
	}
}

func (s *Shard) time(cmd int, calls, ns uint64) {
	c := &s.cells[cmd]
	s.add(&c.calls, calls)
	s.add(&c.nanos, ns)
	h := c.hist.Load()
	if h == nil {
		s.markUsed(cmd)
		if h = s.open(c); h == nil {
			return
		}
	}
	s.add(&h[bucketOf(ns/calls)], calls)
}

// markUsed has readers look at a command's cells. It writes once, since all loops share the mark.
func (s *Shard) markUsed(cmd int) {
	if used := &s.owner.used[cmd]; !used.Load() {
		used.Store(true)
	}
}

// open gives a cell its histogram, or nil while tracking is off.
//
// Turning tracking off leaves the histograms that exist; they go on counting,
// which is harmless: readers look at Tracking first.
func (s *Shard) open(c *cell) *buckets {
	if !s.owner.tracking.Load() {
		return nil
	}
	c.hist.CompareAndSwap(nil, new(buckets))
	return c.hist.Load()
}

func (s *Shard) add(p *uint64, n uint64) {
	if s.shared {
		atomic.AddUint64(p, n)
		return
	}
	addOwned(p, n)
}

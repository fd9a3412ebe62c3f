package script

import (
	"fmt"
	"math"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

// Limits bound one run. A script that passes one ends with an error that no
// pcall can catch.
type Limits struct {
	Steps  int64 // instructions; 0: maxSteps
	Memory int64 // bytes by which the Go heap may grow; 0: maxGrowth
	Text   int   // longest string, bytes; 0: maxText

	// Until is the time, by Run.Clock, at which the script is ended even if it has written; 0: never.
	Until time.Duration

	// Reply limits the bytes of the result, without its longest string; 0: no limit. Held of
	// them are used by earlier replies of the same transaction.
	Reply, Held int64
}

const (
	maxSteps  = 20_000_000_000
	maxGrowth = 256 << 20
	maxText   = 512 << 20

	// stride is how many instructions run between two looks around, longAfter
	// after how many a script counts as long.
	stride    = 4 << 10
	longAfter = 20 << 10

	// heapBytes is how many bytes a script makes, and heapStrides how many strides
	// it runs, before the heap is measured again.
	heapBytes   = 1 << 20
	heapStrides = 64
)

func (l Limits) full() Limits {
	if l.Steps == 0 {
		l.Steps = maxSteps
	}
	if l.Memory == 0 {
		l.Memory = maxGrowth
	}
	if l.Reply == 0 {
		l.Reply = math.MaxInt64
	}
	if l.Text == 0 {
		l.Text = maxText
	}
	return l
}

// budget is the meter of a run: the interpreter asks it now and then whether to go on.
type budget struct {
	run     *Run
	steps   int64
	bytes   int64 // allocated since the start
	base    int64 // smallest heap so far; 0: not measured yet
	strides int
	large   bool // it has reserved memory
	sample  [1]metrics.Sample
}

func (b *budget) begin(r *Run) {
	*b = budget{run: r, sample: b.sample}
	b.sample[0].Name = "/memory/classes/heap/objects:bytes"
}

// Steps is part of lua.Meter.
func (b *budget) Steps(spent int64) (more int64, err error) {
	b.steps += spent
	r := b.run
	if r.killed() {
		return 0, errKilled
	}
	if r.Limits.Until > 0 && r.Clock() > r.Limits.Until {
		r.timedOut = true
		return 0, errTime
	}
	if b.steps > r.Limits.Steps {
		return 0, errSteps
	}
	if b.steps >= longAfter && !r.long {
		r.long = true
		if r.Long != nil {
			r.Long()
		}
	}
	if b.strides++; b.strides%heapStrides == 0 {
		if err := b.weigh(0); err != nil {
			return 0, err
		}
	}
	return min(stride, r.Limits.Steps-b.steps+1), nil
}

// Bytes is part of lua.Meter.
func (b *budget) Bytes(spent int64) (more int64, err error) {
	if b.bytes += spent; b.bytes < heapBytes && b.base == 0 {
		return heapBytes - b.bytes, nil // the first are free
	}
	return heapBytes, b.weigh(spent)
}

// shares reports whether the strings of a reply of n bytes should share its buffer. Shorter replies are
// copied, because a single string would keep the whole buffer alive.
func (b *budget) shares(n int) bool { return int64(n) > max(b.run.Limits.Memory/4, maxScratch) }

// adopt counts a buffer of n bytes that is on the heap already.
func (b *budget) adopt(n int64) error {
	uncounted := max(n-b.growth(), 0)
	b.base -= uncounted
	return b.weigh(1) // weigh reserves only if something is coming
}

// weigh checks the growth of the heap, including coming bytes, and reserves it.
func (b *budget) weigh(coming int64) error {
	r := b.run
	limit := r.Limits.Memory
	if r.Budget != nil { // the script's writes are on the same heap, but have their own limit and reservation
		limit += r.Budget.Covered(command.Effects)
	}
	size := b.sizeWithin(limit, coming)
	if size > limit {
		return r.memoryLimit(r.Limits.Memory)
	}
	if r.Budget == nil || r.Budget.Node == nil || coming == 0 || size < reserve.Slack {
		return nil
	}
	if b.large = true; uncollected.Swap(false) && r.Collect != nil {
		r.Collect()
	}
	if r.Budget.Attempt().Speculative() && r.Budget.Shrinks() {
		size = b.sizeWhileDeleting(coming)
	}
	missing := r.Budget.Cover(command.LuaValues, size, coming)
	if r.unwound() {
		return errUnwound
	}
	if missing == 0 {
		return nil
	}
	// All scripts share one overdraft.
	own := r.Budget.Attempt().Reservation
	others := max(r.Budget.Node.Reservations().Stats().Overdraft-own.Size(), 0)
	if limit := max(r.Budget.Overdraft()-others, reserve.Slack); missing > limit && b.sizeWithin(limit, coming) > limit {
		return r.memoryLimit(limit)
	}
	return nil
}

// sizeWithin returns the growth of the heap, including coming bytes. If that exceeds limit, it collects the garbage
// and measures again.
func (b *budget) sizeWithin(limit, coming int64) int64 {
	size := b.growth() + coming
	if size > limit && b.run.Collect != nil {
		b.run.Collect()
		size = b.growth() + coming
	}
	return size
}

// sizeWhileDeleting returns the memory to reserve for the values of a script that deletes keys. Its heap consists mostly
// of its effects, which are reserved separately, and of names that it no longer needs.
func (b *budget) sizeWhileDeleting(coming int64) int64 {
	r := b.run
	size := func() int64 { return max(b.growth()-r.Budget.Covered(command.Effects), 0) + coming }
	if n := size(); n > r.Budget.Covered(command.LuaValues)+heapBytes && n > r.Budget.Free()/4 && r.Collect != nil {
		r.Collect()
	}
	return size()
}

// uncollected reports that a script has ended with more than its overdraft. The runtime takes that memory
// for live data until its next collection.
var uncollected atomic.Bool

func (b *budget) end() {
	if b.large && b.growth() > b.run.Budget.Overdraft() && -b.run.Budget.Node.Over() < b.growth() {
		uncollected.Store(true)
	}
}

// growth returns the growth of the heap since its lowest measurement. It excludes the copies that
// snapshots and rollbacks need, which would otherwise limit how much data a script can delete.
func (b *budget) growth() int64 {
	metrics.Read(b.sample[:])
	heap := int64(b.sample[0].Value.Uint64())
	if budget := b.run.Budget; budget != nil && budget.Node != nil {
		heap -= budget.Node.SnapshotHeap()
	}
	if b.base == 0 || heap < b.base { // memory that others free must not raise the limit
		b.base = heap
	}
	return heap - b.base
}

func (r *Run) memoryLimit(limit int64) error {
	r.outOfMemory = true
	return fmt.Errorf("%w: the script exceeded its limit of %d bytes (derived from 'maxmemory')", errMemory, limit)
}

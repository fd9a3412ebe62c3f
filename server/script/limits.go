package script

import (
	"fmt"
	"math"
	"runtime/metrics"
	"sync/atomic"
)

// Limits bound one run. A script that passes one ends with an error that no
// pcall can catch; what it had written stays, as with any failing script.
type Limits struct {
	Steps  int64 // instructions; 0: maxSteps
	Memory int64 // bytes by which the Go heap may grow; 0: maxGrowth
	Text   int   // longest string, bytes; 0: maxText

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

	// freeBytes is the memory that a script may use before the node makes room for it, if no large script runs.
	freeBytes = 2 << 20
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
	large   bool // counted in largeRuns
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

// weigh checks the growth of the heap, including coming bytes, and has the node make room for it.
func (b *budget) weigh(coming int64) error {
	r := b.run
	size := b.growth() + coming
	if size > r.Limits.Memory && r.Collect != nil {
		r.Collect()
		size = b.growth() + coming
	}
	if size > r.Limits.Memory {
		return errMemoryLimit(r.Limits.Memory)
	}
	if r.Budget == nil || coming == 0 || size < freeBytes && largeRuns.Load() == 0 {
		return nil
	}
	if !b.large {
		b.large = true
		largeRuns.Add(1)
	}
	if uncollected.Swap(false) && r.Collect != nil {
		r.Collect()
	}
	missing, limit := r.Budget.MakeRoom(coming, true), r.Budget.Overdraft()
	if largeRuns.Load() > 1 { // the overdraft is enough for one script
		limit = freeBytes
	}
	if missing > limit && b.growth()+coming > limit {
		return errMemoryLimit(limit)
	}
	return nil
}

// largeRuns counts the running scripts for which the node makes room. They share the heap of the process.
var largeRuns atomic.Int32

// uncollected reports that a script has ended with more than its overdraft. The runtime takes that memory
// for live data until its next collection.
var uncollected atomic.Bool

func (b *budget) end() {
	if b.large {
		if b.growth() > b.run.Budget.Overdraft() && b.run.Budget.Free() < b.growth() {
			uncollected.Store(true)
		}
		b.large = false
		largeRuns.Add(-1)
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

func errMemoryLimit(limit int64) error {
	return fmt.Errorf("%w: the script exceeded its limit of %d bytes (derived from 'maxmemory')", errMemory, limit)
}

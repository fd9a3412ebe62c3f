package group

import (
	"bytes"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

// fakeCPU is a processor on which each KiB of a snapshot takes 10 µs.
type fakeCPU struct {
	now, worked      time.Duration
	stretch, longest time.Duration // of work without a rest
	rests            int
	total            atomic.Int64
}

func (c *fakeCPU) Write(p []byte) (int, error) {
	d := time.Duration(len(p)) * 10 * time.Microsecond >> 10
	c.now, c.worked, c.stretch = c.now+d, c.worked+d, c.stretch+d
	c.longest = max(c.longest, c.stretch)
	return len(p), nil
}

// slicer returns a slicer whose rests take the given time.
func (c *fakeCPU) slicer(yields bool, rest func() time.Duration) *slicer {
	return &slicer{
		yields: func() bool { return yields },
		now:    func() time.Duration { return c.now },
		rest:   func() { c.now, c.stretch, c.rests = c.now+rest(), 0, c.rests+1 },
		total:  &c.total,
	}
}

// transfers process 64 MiB in writes and reads that are as large as possible.
var transfers = map[string]func(*fakeCPU, *slicer){
	"send": func(c *fakeCPU, s *slicer) {
		piece := make([]byte, 1<<20)
		for range 64 {
			_, _ = slicedWriter{c, s}.Write(piece)
		}
	},
	"load": func(c *fakeCPU, s *slicer) {
		piece, buf := make([]byte, 1<<20), make([]byte, 1<<20)
		for range 64 {
			_, _ = io.CopyBuffer(c, slicedReader{bytes.NewReader(piece), s}, buf)
		}
	},
}

func TestResyncWorksInShortSlicesOnlyWhileClientsAreActive(t *testing.T) {
	for name, transfer := range transfers {
		var active, idle fakeCPU
		transfer(&active, active.slicer(true, func() time.Duration { return 2 * sliceRest }))
		if active.longest > 2*minSlice {
			t.Errorf("%s: worked for %v without a rest", name, active.longest)
		}
		transfer(&idle, idle.slicer(false, func() time.Duration { return sliceRest }))
		if idle.rests != 0 || idle.worked != active.worked {
			t.Errorf("%s: without clients, rested %d times and did %v of %v work", name, idle.rests, idle.worked, active.worked)
		}
	}
}

func TestResyncKeepsItsShareOfASaturatedProcessor(t *testing.T) {
	for _, wait := range []time.Duration{time.Millisecond, 10 * time.Millisecond} {
		var c fakeCPU
		s := c.slicer(true, func() time.Duration { return wait })
		for range 16 {
			transfers["send"](&c, s)
		}
		if share := float64(c.worked) / float64(c.now); share < 0.64 || share > 0.7 {
			t.Errorf("with waits of %v, the resync had %.2f of the time, want two thirds", wait, share)
		}
	}
}

func TestConcurrentResyncsKeepTheirSlicesShort(t *testing.T) {
	var c fakeCPU
	transfers["load"](&c, c.slicer(true, func() time.Duration {
		c.total.Add(int64(4 * minSlice))
		return 4*minSlice + sliceRest
	}))
	if c.longest > 2*minSlice {
		t.Errorf("worked for %v without a rest", c.longest)
	}
}

type activeMachine struct{ Machine }

func (activeMachine) ClientsActive() bool { return true }

type fixedUrgency struct {
	Snapshot
	urgent bool
}

func (s fixedUrgency) Urgent() bool { return s.urgent }

func TestUrgentSnapshotDoesNotYield(t *testing.T) {
	g := &Group{opts: Options{Machine: activeMachine{}}.withDefaults()}
	for _, urgent := range []bool{false, true} {
		if yields := g.newSlicer(fixedUrgency{urgent: urgent}).yields(); yields == urgent {
			t.Errorf("urgent: %v, yields: %v", urgent, yields)
		}
	}
}

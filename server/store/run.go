package store

import (
	"sync"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
)

// Values too long for a block lie in runs of the arena. Only the pages that the
// value reaches are counted as held; the rest of a run's capacity has never
// been touched and costs nothing.

// allocRun makes a run of n bytes for a descriptor; length is the value's. The run is zero, unless the
// caller promises that it overwrites all n bytes.
func (s *stripe) allocRun(d desc, n, length int, overwrites bool) []byte {
	a := s.ks.arena
	pages := a.Pages(n)
	r := a.Reuse(n)
	if r == 0 {
		r = a.Alloc(n)
	} else if !overwrites {
		clear(a.Bytes(r, n))
	}
	d.set(uint32(r), pages, length)
	s.commit(pages)
	return a.Bytes(r, n)
}

// commit counts pages of runs as held.
func (s *stripe) commit(pages int) {
	n := int64(pages * s.ks.arena.PageSize())
	s.large += n
	s.ks.arena.Commit(n)
	s.work.Allocated += max(n, 0)
}

// release gives back what an entry has outside its block: a run or chunks.
func (s *stripe) release(e entry) {
	if e.chunked() {
		s.freeCollection(s.value(e))
	}
	if e[0]&isLarge != 0 {
		d := e.desc()
		s.dropRun(d, outside(e)+d.length())
	}
}

// dropRun frees a run that holds n bytes, or leaves that to its last pin.
func (s *stripe) dropRun(d desc, n int) {
	held := int64(s.ks.arena.Pages(n) * s.ks.arena.PageSize())
	s.large -= held
	s.ks.dropRun(d, held)
}

func (ks *Keyspace) dropRun(d desc, held int64) {
	r := heap.Run(d.run())
	if d.shared() {
		if charge, ok := ks.pins.orphan(r, d.capacity(), held); ok {
			ks.Charge(reserve.Pinned, charge)
			return
		}
	}
	ks.freeRun(r, d.capacity()*ks.arena.PageSize(), held)
}

// Pin holds a value's bytes where and as they are until Release. While it
// lives, whoever writes the key works on a copy.
type Pin struct {
	ks    *Keyspace
	run   heap.Run // 0: bytes are a copy
	bytes []byte
	paid  int64 // see prepay
}

// prepay records that the pin's owner charges n bytes of the value itself, so that reserve.Pinned omits them.
// Call it at most once, while an entry still owns the run.
func (p *Pin) prepay(n int64) {
	if p.run == 0 {
		return
	}
	all := &p.ks.pins
	all.mu.Lock()
	defer all.mu.Unlock()
	p.paid = n
	all.runs[p.run].paid += n
}

// Bytes returns the value as it was when pinned.
func (p *Pin) Bytes() []byte { return p.bytes }

// Release ends the pin. Any goroutine may call it, once.
func (p *Pin) Release() {
	p.bytes = nil
	if p.run != 0 {
		p.ks.pins.release(p.ks, p.run, p.paid)
		p.run = 0
	}
}

// pins counts the pins of runs. Its lock is a leaf but for the arena's.
type pins struct {
	mu   sync.Mutex
	runs map[heap.Run]*pinned
	held int64 // bytes that only pins hold
}

type pinned struct {
	count    int
	orphaned bool // the entry is gone: the last pin frees the run
	capacity int  // pages
	held     int64
	patch    *patch // of the savepoint that holds one of the pins, if any
	paid     int64  // the sum of Pin.paid
}

// charge returns the bytes of the run that count as reserve.Pinned.
func (p *pinned) charge() int64 {
	if !p.orphaned || p.count == 0 {
		return 0
	}
	return max(p.held-p.paid, 0)
}

// take adds a pin to a run.
func (p *pins) take(r heap.Run) { p.takeFor(r, nil) }

// takeFor adds a pin that belongs to a patch. If the run has a patch already, it is an ordinary pin.
func (p *pins) takeFor(r heap.Run, owner *patch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.runs == nil {
		p.runs = map[heap.Run]*pinned{}
	}
	pin := p.runs[r]
	if pin == nil {
		pin = &pinned{}
		p.runs[r] = pin
	}
	if pin.count++; pin.patch == nil {
		pin.patch = owner
	}
}

// forget turns the pin of a patch into an ordinary pin.
func (p *pins) forget(r heap.Run, owner *patch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pin := p.runs[r]; pin.patch == owner {
		pin.patch = nil
	}
}

// onlyPatch returns the patch of a run that has no other pins, or nil.
func (p *pins) onlyPatch(r heap.Run) *patch {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pin := p.runs[r]; pin != nil && pin.count == 1 {
		return pin.patch
	}
	return nil
}

// orphan tells that the entry of a run is gone; false if nobody pins it.
func (p *pins) orphan(r heap.Run, capacity int, held int64) (charge int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pin := p.runs[r]
	if pin == nil {
		return 0, false
	}
	pin.orphaned, pin.capacity, pin.held = true, capacity, held
	p.held += held
	return pin.charge(), true
}

// pinned tells whether anybody pins a run.
func (p *pins) pinned(r heap.Run) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.runs[r] != nil
}

func (p *pins) release(ks *Keyspace, r heap.Run, paid int64) {
	p.mu.Lock()
	pin := p.runs[r]
	before := pin.charge()
	pin.count--
	pin.paid -= paid
	change := pin.charge() - before
	last := pin.count == 0
	if last {
		delete(p.runs, r)
	}
	if last && pin.orphaned {
		p.held -= pin.held
	}
	p.mu.Unlock()
	if change != 0 {
		ks.Charge(reserve.Pinned, change)
	}
	if last && pin.orphaned {
		ks.freeRun(r, pin.capacity*ks.arena.PageSize(), pin.held)
	}
}

func (p *pins) orphans() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

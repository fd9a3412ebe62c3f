package bufpool

import (
	"runtime"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"
)

const (
	classes      = 9*classesPerDoubling + 1 // from Smallest to Largest
	defaultLimit = 8 << 20
	// largerClasses is how many classes above its own a request may take a free buffer from.
	largerClasses = 3
	pageShift     = 13 // the runtime puts objects of only one size on a page
)

// Stats describes the pool.
type Stats struct {
	FreeBytes int64 // kept for reuse
	InUse     int   // buffers with references
	Leaked    int64 // buffers that became unreachable while they had references
}

// buffer describes one allocation. The pool does not keep it alive while it is in use.
type buffer struct {
	start, end uintptr
	first      weak.Pointer[byte]
	class      int
	refs       int
	free       []byte // set while refs is 0
	freedAt    uint64 // by pool.releases
}

type pool struct {
	// pages counts the buffers on each page, modulo its length, so that most other slices need no lock.
	pages [1 << 14]atomic.Int32

	mu                  sync.Mutex // guards the fields below, and all buffers
	all                 []*buffer  // by address
	free                [classes][]*buffer
	limit               int64
	releases, trimmedAt uint64
	stats               Stats
}

var shared = &pool{limit: defaultLimit}

// SetLimit sets how many bytes of free buffers are kept.
func SetLimit(bytes int64) {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	shared.limit = bytes
	shared.shrink(0)
}

// Trim drops the buffers that have been free since its previous call, and counts leaks.
func Trim() {
	p := shared
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shrink(p.trimmedAt)
	p.trimmedAt = p.releases
	for i := len(p.all) - 1; i >= 0; i-- {
		if p.all[i].first.Value() == nil {
			p.forgetLeaked(p.all[i])
		}
	}
}

// Read returns the current statistics.
func Read() Stats {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	return shared.stats
}

func address(b []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(b))) }

// search returns the position of the first buffer that ends after addr.
func (p *pool) search(addr uintptr) int {
	return sort.Search(len(p.all), func(i int) bool { return p.all[i].end > addr })
}

func (p *pool) page(addr uintptr) *atomic.Int32 {
	return &p.pages[addr>>pageShift%uintptr(len(p.pages))]
}

func (p *pool) countPages(x *buffer, delta int32) {
	for addr := x.start >> pageShift << pageShift; addr < x.end; addr += 1 << pageShift {
		p.page(addr).Add(delta)
	}
}

func (p *pool) register(b []byte, class int) {
	x := &buffer{start: address(b), end: address(b) + uintptr(cap(b)), first: weak.Make(unsafe.SliceData(b)), class: class, refs: 1}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := p.search(x.start)
	for i < len(p.all) && p.all[i].start < x.end { // the runtime has reused its memory
		p.forgetLeaked(p.all[i])
	}
	p.all = slices.Insert(p.all, i, x)
	p.countPages(x, 1)
	p.stats.InUse++
}

func (p *pool) unregister(x *buffer) {
	i := p.search(x.start)
	p.all = slices.Delete(p.all, i, i+1)
	if p.countPages(x, -1); x.refs > 0 {
		p.stats.InUse--
	}
}

func (p *pool) forgetLeaked(x *buffer) {
	p.unregister(x)
	p.stats.Leaked++
}

// update calls change for the buffer that contains b, if there is one.
func (p *pool) update(b []byte, change func(*buffer)) {
	addr := address(b)
	if cap(b) == 0 || p.page(addr).Load() == 0 {
		return
	}
	defer runtime.KeepAlive(b)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch i := p.search(addr); {
	case i == len(p.all) || p.all[i].start > addr:
	case p.all[i].first.Value() == nil: // b is a later allocation at the same address
		p.forgetLeaked(p.all[i])
	case p.all[i].refs == 0:
		panic("internal error: a buffer was used after its release")
	default:
		change(p.all[i])
	}
}

func (p *pool) release(x *buffer) {
	if x.refs--; x.refs > 0 {
		return
	}
	if x.free = unsafe.Slice(x.first.Value(), x.end-x.start); poisons.Load() {
		poison(x.free)
	}
	p.releases++
	x.freedAt, p.free[x.class] = p.releases, append(p.free[x.class], x)
	p.stats.InUse--
	if p.stats.FreeBytes += int64(len(x.free)); p.stats.FreeBytes > p.limit {
		p.shrink(0)
	}
}

// take returns the most recently freed buffer of a class or of a slightly larger one, or nil.
func (p *pool) take(class int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := class; c <= min(class+largerClasses, classes-1); c++ {
		if n := len(p.free[c]); n > 0 {
			p.free[c][n-1].refs = 1
			p.stats.InUse++
			return p.removeFree(c, n-1)[:0]
		}
	}
	return nil
}

func (p *pool) removeFree(class, i int) (b []byte) {
	x := p.free[class][i]
	b, x.free, p.free[class] = x.free, nil, slices.Delete(p.free[class], i, i+1)
	p.stats.FreeBytes -= int64(len(b))
	return b
}

// shrink drops the oldest free buffers until the rest fit the limit and were freed after the given release.
func (p *pool) shrink(after uint64) {
	for {
		var oldest *buffer
		for _, list := range &p.free {
			if len(list) > 0 && (oldest == nil || list[0].freedAt < oldest.freedAt) {
				oldest = list[0]
			}
		}
		if oldest == nil || oldest.freedAt > after && p.stats.FreeBytes <= p.limit {
			return
		}
		p.removeFree(oldest.class, 0)
		p.unregister(oldest)
	}
}

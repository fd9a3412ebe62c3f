package heap

import (
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// LargestRetained is the size of the largest run that Retain accepts and that Reuse returns.
	LargestRetained = 2 << 20
	// leastTrim is the smallest part of a run that is worth a system call.
	leastTrim = 128 << 10
)

// retained holds freed runs whose pages are still resident, and still contain their old bytes. They are in no bin,
// so Alloc and Reserve always return zeroes. They do not count in Arena.Resident.
type retained struct {
	bytes  atomic.Int64 // changed under mu
	reused atomic.Bool  // since the last TrimIdle

	mu   sync.Mutex // locked before Arena.mu
	runs []extent   // no two are adjacent
}

type extent struct{ first, pages uint32 }

// Retained returns the bytes that are kept for Reuse.
func (a *Arena) Retained() int64 { return a.retained.bytes.Load() }

// Retain frees a run of n bytes whose pages were all committed, and keeps them for Reuse. The caller limits the
// total with TrimRetained.
func (a *Arena) Retain(r Run, n int) {
	k, freed := &a.retained, extent{uint32(r) - 1, uint32(a.Pages(n))}
	size := int64(freed.pages) * int64(a.page)
	a.resident.Add(-size)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.bytes.Add(size)
	k.runs = slices.DeleteFunc(k.runs, func(e extent) bool {
		adjacent := e.first+e.pages == freed.first || freed.first+freed.pages == e.first
		if !adjacent || e.first>>a.spanBits != freed.first>>a.spanBits {
			return false
		}
		freed = extent{min(e.first, freed.first), e.pages + freed.pages}
		return true
	})
	k.runs = append(k.runs, freed)
}

// Reuse is like Alloc, but returns retained pages, or 0 if none fit. The caller must overwrite the first n bytes.
// The rest of the last page is zero.
func (a *Arena) Reuse(n int) Run {
	if n > LargestRetained || int64(n) > a.Retained() {
		return 0
	}
	k, pages := &a.retained, uint32(a.Pages(n))
	k.mu.Lock()
	defer k.mu.Unlock()
	i := k.smallest(pages)
	if i < 0 {
		return 0
	}
	k.reused.Store(true)
	r := a.cutRetained(i, pages)
	clear(a.Bytes(r, int(pages)*a.page)[n:])
	return r
}

// TrimRetained returns retained pages to the system until at most limit bytes remain. It starts with the smallest
// runs, because they fit the fewest values.
func (a *Arena) TrimRetained(limit int64) {
	if limit = max(limit, 0); a.Retained() <= limit {
		return
	}
	k := &a.retained
	k.mu.Lock()
	defer k.mu.Unlock()
	for a.Retained() > limit {
		i := k.smallest(1)
		pages := min(k.runs[i].pages, uint32(a.Pages(int(max(a.Retained()-limit, leastTrim)))))
		a.Free(a.cutRetained(i, pages), int(pages)*a.page, 0)
	}
}

// TrimIdle returns all retained pages to the system if none has been reused since its previous call.
func (a *Arena) TrimIdle() {
	if !a.retained.reused.Swap(false) {
		a.TrimRetained(0)
	}
}

// smallest returns the index of the smallest run with at least the given pages, or -1.
func (k *retained) smallest(pages uint32) int {
	best := -1
	for i, e := range k.runs {
		if e.pages >= pages && (best < 0 || e.pages <= k.runs[best].pages) {
			best = i
		}
	}
	return best
}

// cutRetained removes the first pages of a retained run, and returns them.
func (a *Arena) cutRetained(i int, pages uint32) Run {
	k := &a.retained
	e := k.runs[i]
	if k.runs[i] = (extent{e.first + pages, e.pages - pages}); e.pages == pages {
		k.runs = slices.Delete(k.runs, i, i+1)
	}
	k.bytes.Add(-int64(pages) * int64(a.page))
	return Run(e.first + 1)
}

package workload

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// A workload is costly if its transactions on one node take costlyTime within costlyWindow.
	costlyTime   = time.Second
	costlyWindow = time.Minute
	// costlyRetention is how long it is reported afterwards, so that periodic jobs are noticed.
	costlyRetention = time.Hour

	maxTrackedWorkloads = 64
)

// Workload identifies transactions of the same origin.
type Workload struct {
	Kind string `json:"kind"`           // script, function, queue or command
	Name string `json:"name"`           // the SHA1 of a script, or the name of a function or command
	Keys string `json:"keys,omitempty"` // the first keys of a queue, each in quotes

	Cache bool `json:"cache,omitempty"` // it runs in a cache database, where colocation rules do not apply
}

// CostlyWorkload is a workload that is slow because no node can lead all of its partitions.
type CostlyWorkload struct {
	Workload
	Partitions int     `json:"partitions"`  // the most that one transaction used
	Runs       int64   `json:"runs"`        // including retries
	Seconds    float64 `json:"seconds"`     // of all runs, including waits for locks
	AgeSeconds int64   `json:"age_seconds"` // since it was last costly
}

// CostTable tracks the workloads that this node coordinates.
type CostTable struct {
	mu      sync.Mutex
	entries []costEntry
}

type costEntry struct {
	CostlyWorkload
	windowStart time.Time
	inWindow    time.Duration
	costlyAt    time.Time // zero if it has never been costly
}

// Add records one run of a workload.
func (t *CostTable) Add(w Workload, partitions int, took time.Duration, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entry(w, now)
	e.Partitions, e.Runs, e.Seconds = max(e.Partitions, partitions), e.Runs+1, e.Seconds+took.Seconds()
	if now.Sub(e.windowStart) > costlyWindow {
		e.windowStart, e.inWindow = now, 0
	}
	if e.inWindow += took; e.inWindow >= costlyTime {
		e.costlyAt = now
	}
}

// Reset forgets all workloads.
func (t *CostTable) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = nil
}

// entry finds or adds the entry of a workload. In a full table, it replaces the cheapest one.
func (t *CostTable) entry(w Workload, now time.Time) *costEntry {
	if i := slices.IndexFunc(t.entries, func(e costEntry) bool { return e.Workload == w }); i >= 0 {
		return &t.entries[i]
	}
	t.entries = slices.DeleteFunc(t.entries, func(e costEntry) bool {
		return now.Sub(e.windowStart) > costlyWindow && now.Sub(e.costlyAt) > costlyRetention
	})
	if len(t.entries) == maxTrackedWorkloads {
		slices.SortFunc(t.entries, func(a, b costEntry) int { return cmp.Compare(b.Seconds, a.Seconds) })
		t.entries = t.entries[:len(t.entries)-1]
	}
	t.entries = append(t.entries, costEntry{CostlyWorkload: CostlyWorkload{Workload: w}})
	return &t.entries[len(t.entries)-1]
}

// Costly returns the workloads that have been costly within the retention period.
func (t *CostTable) Costly(now time.Time) (list []CostlyWorkload) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		if age := now.Sub(e.costlyAt); age <= costlyRetention {
			e.AgeSeconds = int64(age.Seconds())
			list = append(list, e.CostlyWorkload)
		}
	}
	return list
}

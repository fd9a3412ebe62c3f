//go:build seeded

package sim

import (
	"runtime"
	"runtime/debug"
)

func init() {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1) // only reseed collects
}

// reseed has the runtime that tests/internal/seeded builds begin anew from a seed: one goroutine at
// a time, in an order that the seed decides.
func reseed(seed uint64) {
	runtime.GC()
	runtime.Reseed(seed)
}

// Seeded reports whether tests/internal/seeded built this binary.
const Seeded = true

// RunIn runs f in a process. Goroutines and timer functions that f starts stay in that process.
func RunIn(p Process, f func()) {
	defer runtime.SetProcess(runtime.CurrentProcess())
	runtime.SetProcess(p)
	p.Wake()
	f()
}

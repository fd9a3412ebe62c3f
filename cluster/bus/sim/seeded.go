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

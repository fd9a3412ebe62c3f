package goheap

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// SetLimit sets the runtime's memory limit, unless GOMEMLIMIT does. clients is the limit on client
// buffers in bytes, or 0 if there is none.
func SetLimit(clients int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit := int64(math.MaxInt64)
	if clients > 0 {
		limit = clients + heapOfTheRest
	}
	debug.SetMemoryLimit(limit)
}

// Runtime is the part of the Go runtime that an Account uses.
type Runtime interface {
	Read() Stats
	// SetPercent sets GOGC.
	SetPercent(int)
	// Release collects garbage, returns free pages to the system, and reports how long that took.
	Release() time.Duration
}

// Stats describes the Go heap. Sizes are in bytes.
type Stats struct {
	Held    int64 // taken from the system, including stacks
	Live    int64 // reachable at the last collection, including roots: the base of GOGC
	Garbage int64 // free pages, and objects allocated since the last collection
	Scanned int64 // may contain pointers
	Cycles  int64 // collections that the runtime started by itself
}

// Empty is a Runtime without a heap. An Account that measures it neither paces nor runs the collector.
type Empty struct{}

// Read implements Runtime.
func (Empty) Read() Stats { return Stats{} }

// SetPercent implements Runtime.
func (Empty) SetPercent(int) {}

// Release implements Runtime.
func (Empty) Release() time.Duration { return 0 }

// goRuntime is the Runtime of this process.
type goRuntime []metrics.Sample

func newGoRuntime() goRuntime {
	return goRuntime{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/scan/heap:bytes"},
		{Name: "/gc/scan/total:bytes"},
		{Name: "/gc/cycles/automatic:gc-cycles"},
	}
}

func (r goRuntime) Read() Stats {
	metrics.Read(r)
	at := func(i int) int64 { return int64(r[i].Value.Uint64()) }
	objects, unused, free, stacks := at(0), at(1), at(2), at(3)
	live, scanned, roots := at(4), at(5), at(6)-at(5)
	return Stats{
		Held: objects + unused + free + stacks, Live: live + roots, Garbage: objects + free - live,
		Scanned: min(scanned, live), Cycles: at(7),
	}
}

func (goRuntime) SetPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

func (goRuntime) Release() time.Duration {
	began := time.Now()
	debug.FreeOSMemory()
	return time.Since(began)
}

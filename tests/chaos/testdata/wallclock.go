package node

import (
	"math"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/cachedserver/cached/cluster/boottime"
	"github.com/cachedserver/cached/cluster/bus"
)

// The chaos tests add this file to cached with a build overlay.

// clockSettings is the content of the file DIR.clock, where DIR is the working directory.
type clockSettings struct {
	offset atomic.Int64  // of the wall clock, in ns
	rate   atomic.Uint64 // of the clock of leases, as the bits of a float64; 0 means 1
}

func mapClockSettings() *clockSettings {
	dir, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	f, err := os.Open(dir + ".clock")
	if err != nil {
		panic(err)
	}
	defer f.Close()
	b, err := syscall.Mmap(int(f.Fd()), 0, 16, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*clockSettings)(unsafe.Pointer(&b[0]))
}

// settableWallClock returns a clock that adds the offset to the time of day.
func settableWallClock() func() time.Time {
	settings := mapClockSettings()
	return func() time.Time { return time.Now().Add(time.Duration(settings.offset.Load())) }
}

// openDriftingBus opens a bus whose clock runs at the set rate.
func openDriftingBus(o bus.Options) (*bus.Bus, error) {
	settings := mapClockSettings()
	var mu sync.Mutex
	last := boottime.Now()
	shown := last
	o.Now = func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		elapsed := max(boottime.Now()-last, 0)
		last += elapsed
		if rate := settings.rate.Load(); rate != 0 {
			elapsed = time.Duration(float64(elapsed) * math.Float64frombits(rate))
		}
		shown += elapsed
		return shown
	}
	return bus.Open(o)
}

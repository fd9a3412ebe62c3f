package node

import (
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// settableWallClock returns a clock that adds the nanoseconds in the file DIR.clock to the time of day,
// where DIR is the working directory. The chaos tests add this file to cached with a build overlay.
func settableWallClock() func() time.Time {
	dir, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	f, err := os.Open(dir + ".clock")
	if err != nil {
		panic(err)
	}
	defer f.Close()
	b, err := syscall.Mmap(int(f.Fd()), 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	offset := (*atomic.Int64)(unsafe.Pointer(&b[0]))
	return func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
}

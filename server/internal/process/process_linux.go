package process

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// statm is the descriptor of /proc/self/statm plus one, or 0 until that file has been opened.
var statm atomic.Int64

// readStatm keeps the file open, because a node reads it ten times per second and opening it costs most of the time.
func readStatm(b *[64]byte) []byte {
	if statm.Load() == 0 {
		fd, err := unix.Open("/proc/self/statm", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return nil
		}
		if !statm.CompareAndSwap(0, int64(fd)+1) {
			_ = unix.Close(fd)
		}
	}
	// The call is raw, because any other may wake the runtime's monitor thread.
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(statm.Load()-1), uintptr(unsafe.Pointer(b)), uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return nil
	}
	return b[:n]
}

// Resident returns the process's RSS, and the part of it that maps files.
func Resident() (rss, fileBacked int64) {
	var b [64]byte
	f := strings.Fields(string(readStatm(&b)))
	if len(f) < 3 {
		return 0, 0
	}
	pages, _ := strconv.ParseInt(f[1], 10, 64)
	shared, _ := strconv.ParseInt(f[2], 10, 64)
	return pages * int64(os.Getpagesize()), shared * int64(os.Getpagesize())
}

// SystemName returns the kernel's name, release and architecture.
func SystemName() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return "Linux"
	}
	return unix.ByteSliceToString(u.Sysname[:]) + " " + unix.ByteSliceToString(u.Release[:]) + " " + unix.ByteSliceToString(u.Machine[:])
}

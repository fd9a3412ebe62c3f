//go:build !seeded

package writeback

import (
	"os"
	"runtime"
	"syscall"
	_ "unsafe" // for go:linkname
)

// Sync makes a file's bytes and length durable, but not its times.
//
// It gives up its Go processor before it waits. After an ordinary system call has blocked, the runtime takes up to
// 20 ms to do that, and a node with one processor would serve nobody meanwhile.
func Sync(f *os.File) error {
	defer runtime.KeepAlive(f)
	if errno := fdatasync(f.Fd()); errno != 0 {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: errno}
	}
	return nil
}

// fdatasync must not grow its stack or call the race detector while it has no processor.
//
//go:nosplit
//go:norace
func fdatasync(fd uintptr) (errno syscall.Errno) {
	entersyscallblock()
	for errno = syscall.EINTR; errno == syscall.EINTR; {
		_, _, errno = syscall.RawSyscall(syscall.SYS_FDATASYNC, fd, 0, 0)
	}
	exitsyscall()
	return errno
}

// The runtime keeps these two functions available to other modules; see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

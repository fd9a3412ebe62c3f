package handshake

import (
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// hungUp reports whether either side has closed the socket, even if it still holds unread bytes.
func hungUp(sock syscall.RawConn) bool {
	events := []unix.PollFd{{Events: unix.POLLRDHUP}}
	err := sock.Control(func(fd uintptr) {
		events[0].Fd = int32(fd)
		_, _ = unix.Poll(events, 0) // an interrupted call reports no events
	})
	return err != nil || events[0].Revents != 0
}

// idleEvent is an eventfd that the runtime's poller watches, or nil if it could not be created.
var idleEvent = sync.OnceValue(func() syscall.RawConn {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil
	}
	raw, _ := os.NewFile(uintptr(fd), "idle").SyscallConn() // it fails only for a nil file
	return raw
})

// awaitIdle returns after the runtime has polled the network. The runtime does that when a processor has no runnable
// goroutine, and otherwise about every 10 ms (findRunnable and sysmon in runtime/proc.go). runtime.Gosched alone
// would leave ready sockets unnoticed for those 10 ms.
func awaitIdle() {
	if event := idleEvent(); event != nil {
		signalled := false
		_ = event.Read(func(fd uintptr) (done bool) { // on failure, Gosched has to suffice
			count := [8]byte{1}
			if signalled {
				_, _ = unix.Read(int(fd), count[:])
				return true
			}
			_, err := unix.Write(int(fd), count[:])
			signalled = true
			return err != nil
		})
	}
	runtime.Gosched() // the goroutines that the same poll has woken go first
}

package loadgen

import (
	"errors"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// PinThread restricts the calling thread to the given CPUs.
func PinThread(cpus []int) error {
	var set unix.CPUSet
	for _, cpu := range cpus {
		set.Set(cpu)
	}
	if set.Count() == 0 {
		return errors.New("no CPUs specified")
	}
	return os.NewSyscallError("sched_setaffinity", unix.SchedSetaffinity(0, &set))
}

// lockThread locks the goroutine to its thread, pins the thread to cpus if there are any, and makes its
// timers precise.
//
// A pinned thread stays locked, so it exits with its goroutine. Any other thread must be unlocked and
// survive, because the kernel may kill child processes that were started from a thread when it exits.
func lockThread(cpus []int) (unlock func()) {
	runtime.LockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // the default slack adds about 50 µs to latencies
	if cpus != nil {
		_ = PinThread(cpus) // the caller has checked that pinning works
		return func() {}
	}
	return func() {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) // restores the default
		runtime.UnlockOSThread()
	}
}

// sleep is like time.Sleep, but precise to the microsecond.
func sleep(d time.Duration) {
	if d > 0 {
		t := unix.NsecToTimespec(int64(d))
		_ = unix.Nanosleep(&t, nil) // a signal may end the sleep slightly early
	}
}

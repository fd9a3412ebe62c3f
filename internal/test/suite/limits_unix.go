//go:build unix

package suite

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// OpenFiles is how many files this process may have open.
func OpenFiles(t testing.TB) int {
	t.Helper()
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		t.Fatal(err)
	}
	return int(l.Cur)
}

// RaiseOpenFiles lets this process, and those that it starts, have so many files open, or as
// many as the hard limit allows.
func RaiseOpenFiles(n int) error {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return err
	}
	l.Cur = atMost(l.Max, n)
	return unix.Setrlimit(unix.RLIMIT_NOFILE, &l)
}

// atMost returns n or the limit, which FreeBSD has signed and others unsigned.
func atMost[N int64 | uint64](limit N, n int) N { return min(limit, N(n)) }

// ProcessorTime is what this process has taken so far.
func ProcessorTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // it fails for wrong arguments only
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

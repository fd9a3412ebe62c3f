//go:build unix

package process

import (
	"time"

	"golang.org/x/sys/unix"
)

// Read returns the process's resource usage. Values that the system does not report are zero.
func Read() Usage {
	rss, _ := Resident()
	var r unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &r) != nil {
		return Usage{RSS: rss}
	}
	return Usage{RSS: rss, User: time.Duration(r.Utime.Nano()), System: time.Duration(r.Stime.Nano())}
}

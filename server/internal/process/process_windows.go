package process

import (
	"time"

	"golang.org/x/sys/windows"
)

// Read returns the process's resource usage. Values that the system does not report are zero.
func Read() Usage {
	var created, ended, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &created, &ended, &kernel, &user) != nil {
		return Usage{}
	}
	return Usage{User: span(user), System: span(kernel)}
}

// span converts a Filetime that holds a duration in units of 100 ns.
func span(t windows.Filetime) time.Duration {
	return 100 * time.Duration(uint64(t.HighDateTime)<<32|uint64(t.LowDateTime))
}

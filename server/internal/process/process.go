// Package process reads the resource usage of the current process from the operating system.
package process

import (
	"runtime/metrics"
	"time"
)

// Usage is the memory and CPU time that the process uses.
type Usage struct {
	RSS          int64         // bytes
	User, System time.Duration // CPU time of all threads
}

// HeapBytes returns the size of the Go objects that are live or not yet swept.
func HeapBytes() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}

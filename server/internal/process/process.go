// Package process reads the resource usage of the current process from the operating system.
package process

import "time"

// Usage is the memory and CPU time that the process uses.
type Usage struct {
	RSS          int64         // bytes
	User, System time.Duration // CPU time of all threads
}

//go:build !linux

package process

import "runtime"

// Resident returns zeros, because the RSS is only known on Linux.
func Resident() (rss, fileBacked int64) { return 0, 0 }

// SystemName returns the operating system and architecture.
func SystemName() string { return runtime.GOOS + " " + runtime.GOARCH }

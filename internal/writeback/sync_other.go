//go:build !linux || seeded

package writeback

import "os"

// Sync makes a file's bytes and length durable.
func Sync(f *os.File) error { return f.Sync() }

//go:build !seeded

package sim

// reseed leaves the order of goroutines to the scheduler.
func reseed(uint64) {}

// Seeded reports whether tests/internal/seeded built this binary.
const Seeded = false

// RunIn runs f. The standard runtime cannot assign goroutines to a process.
func RunIn(_ Process, f func()) { f() }

// Package prefetch asks the processor to bring memory into its caches.
//
// A load would do that too, but holds up all instructions behind it once some hundred have gathered. After a
// prefetch instruction the processor goes on, so many more waits for memory overlap. Go has no function for it.
package prefetch

import "unsafe"

// Line begins to fetch the cache line at p. It never faults, and changes nothing that a program can read.
func Line[T any](p *T) { line(unsafe.Pointer(p)) }

// Package bufpool recycles medium-sized byte slices. A full cache leaves the garbage collector
// little headroom, so a buffer that is allocated for every reply causes frequent collections.
package bufpool

import (
	"math/bits"
	"sync"
)

// Capacities are the powers of two from Smallest to Largest. Other sizes are left to the collector.
const (
	Smallest = 32 << 10
	Largest  = 1 << 20
)

var pools = make([]sync.Pool, class(Largest)+1) // of *[]byte

// class returns the index of the smallest capacity that holds n bytes.
func class(n int) int { return bits.Len(uint(n-1) / Smallest) }

// Get returns an empty slice with room for n bytes.
func Get(n int) []byte {
	if n <= Smallest/2 || n > Largest {
		return make([]byte, 0, n)
	}
	if b, ok := pools[class(n)].Get().(*[]byte); ok {
		return *b
	}
	return make([]byte, 0, Smallest<<class(n))
}

// Put recycles a slice, which need not come from Get. The caller must hold the only reference to it.
func Put(b []byte) {
	if n := cap(b); n >= Smallest && n <= Largest && n&(n-1) == 0 {
		empty := b[:0]
		pools[class(n)].Put(&empty)
	}
}

// Grow returns b with room for n more bytes. If that takes another slice, b is recycled.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	grown := append(Get(len(b)+max(n, len(b)/2)), b...)
	Put(b)
	return grown
}

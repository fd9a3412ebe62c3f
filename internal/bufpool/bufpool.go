// Package bufpool recycles reference-counted byte slices. A full cache leaves the garbage collector little headroom, so
// a buffer that is allocated for every request causes frequent collections.
//
// Buffers pass through interfaces that take plain slices, such as hashicorp/raft's. The pool therefore finds a buffer
// by the address of any slice of it, and ignores all other slices. Its owner must not let append replace it.
//
// Releasing a buffer too early corrupts data, but forgetting to release it is safe: the collector frees it, and the
// pool counts a leak. Code that cannot tell when a buffer's last user has finished calls Detach.
package bufpool

import (
	"math/bits"
	"os"
	"sync/atomic"
)

// Sizes from Smallest to Largest are recycled. Others are left to the collector.
const (
	Smallest = 4 << 10
	Largest  = 2 << 20
)

// classesPerDoubling limits the unused capacity of a new buffer to an eighth.
const classesPerDoubling = 8

// class returns the index and the capacity of the smallest class that holds n bytes.
func class(n int) (index, capacity int) {
	doubling := bits.Len(uint(n-1) / Smallest)
	step := Smallest << doubling / 2 / classesPerDoubling
	steps := (n + step - 1) / step
	return (doubling-2)*classesPerDoubling + steps, steps * step
}

// Get returns an empty slice with room for n bytes and one reference. Its capacity holds arbitrary bytes.
func Get(n int) []byte {
	if n < Smallest || n > Largest {
		return make([]byte, 0, n)
	}
	index, capacity := class(n)
	if b := shared.take(index); b != nil {
		return b
	}
	b := make([]byte, 0, capacity)
	shared.register(b, index)
	return b
}

// Clone returns a copy of b in a buffer from Get.
func Clone(b []byte) []byte { return append(Get(len(b)), b...) }

// Grow returns b with room for n more bytes. If that takes another slice, b is released.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	grown := append(Get(len(b)+max(n, len(b)/2)), b...)
	Release(b)
	return grown
}

// Retain adds a reference to the buffer that contains b. The buffer must still have one.
func Retain(b []byte) { shared.update(b, func(x *buffer) { x.refs++ }) }

// Release undoes Get or Retain. After the last reference, the buffer is reused.
func Release(b []byte) { shared.update(b, shared.release) }

// Detach leaves the buffer that contains b to the collector, so that all slices of it stay valid. The buffer must
// still have a reference. Later calls of Retain and Release do nothing.
func Detach(b []byte) { shared.update(b, shared.unregister) }

// PoisonVariable is the environment variable that calls Poison in a process under test.
const PoisonVariable = "BUFPOOL_POISON"

var poisons atomic.Bool

func init() { poisons.Store(os.Getenv(PoisonVariable) != "") }

// Poison makes the pool overwrite released buffers, so that a test notices a use after release.
func Poison() { poisons.Store(true) }

func poison(b []byte) {
	b[0] = 0xDB
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}

package group

import (
	"reflect"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// ring is a queue of entries that costs no copies while as many go as come. Its array is
// at least a quarter full, or small.
type ring struct {
	array []raft.Log // its length is a power of two, or 0
	head  int
	n     int
}

const smallRing = 64

var ringSlots atomic.Int64 // allocated by all rings

// LogArraysAllocated returns the bytes that this process has allocated to resize the arrays of its logs, without
// the entries' data. A measurement of one command can subtract them, because they are amortized over many entries.
func LogArraysAllocated() int64 { return ringSlots.Load() * int64(reflect.TypeFor[raft.Log]().Size()) }

func (r *ring) at(i int) *raft.Log { return &r.array[(r.head+i)&(len(r.array)-1)] }

func (r *ring) push(e raft.Log) {
	if r.n == len(r.array) {
		r.resize(max(2*r.n, smallRing))
	}
	r.n++
	*r.at(r.n - 1) = e
}

// dropFirst takes n entries off the beginning.
func (r *ring) dropFirst(n int) {
	for i := range n {
		*r.at(i) = raft.Log{}
	}
	if r.n -= n; r.n == 0 {
		r.head = 0
	} else {
		r.head = (r.head + n) & (len(r.array) - 1)
	}
	r.shrink()
}

// keep takes off the end what comes behind the first n.
func (r *ring) keep(n int) {
	for i := n; i < r.n; i++ {
		*r.at(i) = raft.Log{}
	}
	r.n = n
	r.shrink()
}

func (r *ring) shrink() {
	size := len(r.array)
	for size > smallRing && r.n < size/4 {
		size /= 2
	}
	if size < len(r.array) {
		r.resize(size)
	}
}

func (r *ring) resize(size int) {
	ringSlots.Add(int64(size))
	array := make([]raft.Log, size)
	for i := range r.n {
		array[i] = *r.at(i)
	}
	r.array, r.head = array, 0
}

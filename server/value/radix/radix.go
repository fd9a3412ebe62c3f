// Package radix sorts elements by 64-bit keys, several times faster than a comparison sort.
package radix

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"sync"
)

// Entry represents the element with the given index in the caller's data.
type Entry struct {
	Key   uint64
	Index int
}

const (
	maxInsertion = 24      // up to this length, insertion sort is fastest
	maxBuffered  = 1 << 15 // limits the temporary memory to 512 KiB
)

var buffers = sync.Pool{New: func() any { return new([]Entry) }}

// FloatKey returns a key that orders floats as cmp.Compare does.
func FloatKey(f float64) uint64 {
	switch {
	case f >= 0:
		return math.Float64bits(f) | 1<<63
	case f < 0:
		return ^math.Float64bits(f)
	}
	return 0
}

// Sort orders entries by key. It orders equal keys by calling tie with their indexes.
func Sort(entries []Entry, tie func(i, j int) int) {
	buffer := buffers.Get().(*[]Entry)
	sortKeys(entries, buffer)
	buffers.Put(buffer)
	for from, to := 0, 0; from < len(entries); from = to {
		for to++; to < len(entries) && entries[to].Key == entries[from].Key; to++ {
		}
		if to-from > 1 {
			slices.SortFunc(entries[from:to], func(a, b Entry) int { return tie(a.Index, b.Index) })
		}
	}
}

// SortSlice orders elements by key, and equal keys by tie. Both functions receive the original indexes.
func SortSlice[T any](elements []T, key func(i int) uint64, tie func(i, j int) int) {
	buffer := buffers.Get().(*[]Entry)
	order := slices.Grow((*buffer)[:0], len(elements))[:len(elements)]
	for i := range order {
		order[i] = Entry{key(i), i}
	}
	Sort(order, tie)
	for start, first := range elements { // apply each cycle of the permutation
		i := start
		for from := order[i].Index; from != start; i, from = from, order[from].Index {
			elements[i], order[i].Index = elements[from], i
		}
		elements[i], order[i].Index = first, i
	}
	if len(order) <= maxBuffered {
		*buffer = order
	}
	buffers.Put(buffer)
}

// sortKeys splits the range of the keys into up to 256 buckets, and then sorts each bucket.
func sortKeys(entries []Entry, buffer *[]Entry) {
	switch {
	case len(entries) <= maxInsertion:
		insertionSort(entries)
		return
	case len(entries) > maxBuffered:
		slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Key, b.Key) })
		return
	}
	low, high, sorted := keyRange(entries)
	if sorted {
		return
	}
	shift := max(bits.Len64(high-low)-min(bits.Len(uint(len(entries))), 8), 0) & 63
	var offsets [256]int32
	for _, e := range entries {
		offsets[byte((e.Key-low)>>shift)]++
	}
	used, sum := offsets[:(high-low)>>shift+1], int32(0)
	for i, n := range used {
		used[i], sum = sum, sum+n
	}
	*buffer = append((*buffer)[:0], entries...)
	for _, e := range *buffer {
		at := &offsets[byte((e.Key-low)>>shift)]
		entries[*at] = e
		*at++
	}
	from := int32(0)
	for _, to := range used {
		if to-from > maxInsertion {
			sortKeys(entries[from:to], buffer)
		}
		from = to
	}
	insertionSort(entries) // finishes the small buckets
}

func keyRange(entries []Entry) (low, high uint64, sorted bool) {
	var disorder uint64
	low = math.MaxUint64
	for _, e := range entries {
		low, high = min(low, e.Key), max(high, e.Key)
		disorder |= high ^ e.Key
	}
	return low, high, disorder == 0
}

func insertionSort(entries []Entry) {
	for i, e := range entries {
		for ; i > 0 && entries[i-1].Key > e.Key; i-- {
			entries[i] = entries[i-1]
		}
		entries[i] = e
	}
}

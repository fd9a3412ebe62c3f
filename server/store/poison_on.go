//go:build invariants

package store

import "sync"

// In this build Bytes lends copies, and the next write to the stripe, or
// Unlock, spoils them: code that keeps a slice too long reads nonsense.
// Copies are cut from large chunks, so that tests which count allocations hold in this build too.
var lent struct {
	sync.Mutex
	by    map[*stripe][][]byte
	chunk []byte     // the rest of the current chunk; spoiled bytes are never reused
	spare [][][]byte // empty lists for by
}

const lentChunk = 64 << 10

func (s *stripe) lend(b []byte) []byte {
	lent.Lock()
	defer lent.Unlock()
	if lent.by == nil {
		lent.by = map[*stripe][][]byte{}
	}
	if len(b) >= len(lent.chunk) {
		lent.chunk = make([]byte, max(len(b), lentChunk))
	}
	c := append(lent.chunk[:0:len(b)], b...)
	lent.chunk = lent.chunk[len(b):]
	if last := len(lent.spare) - 1; last >= 0 && lent.by[s] == nil {
		lent.by[s], lent.spare = lent.spare[last], lent.spare[:last]
	}
	lent.by[s] = append(lent.by[s], c)
	return c
}

func (s *stripe) endCopies() {
	lent.Lock()
	defer lent.Unlock()
	copies := lent.by[s]
	if copies == nil {
		return
	}
	for _, b := range copies {
		for i := range b {
			b[i] = 0xDB
		}
	}
	clear(copies)
	lent.spare = append(lent.spare, copies[:0])
	delete(lent.by, s)
}

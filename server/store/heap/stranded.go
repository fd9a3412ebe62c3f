package heap

// Compaction cannot close every hole. If all blocks have 13 KiB, four fit into a page of 64 KiB
// and a fifth of each page stays empty. The heap detects this when compaction stops freeing pages.
// It then stops moving blocks, and reports the holes so that they count against maxmemory.
//
// The holes are recorded as a share of the live bytes. Freeing a block therefore lowers Stranded,
// although it leaves a hole, and evictions cannot cause further evictions.
type strandedShare struct {
	share  int64 // of the live bytes, in 1/shareUnit
	placed int64 // bytes allocated since share was last lowered

	// The current window of compactions:
	attempts int
	freed    int64 // pages
	holes    int64 // excessHoles at its start
}

const (
	shareUnit = 1024
	// A window of compactions has failed if the holes have not shrunk and it has freed at most
	// futileYield pages. Under load it frees a few in any case, because deletions leave new holes.
	window      = 32
	futileYield = 4
	shareSlack  = 4 // added to a measured share, so that compaction does not resume immediately
	// The share falls by one unit whenever 1/decayShare of the live bytes has been allocated, because
	// the block sizes may have changed. If they have not, compaction fails again and raises it.
	decayShare = 16
)

// PagesToDetectStranded is how many pages a Tight heap may take before Stranded reports its page ends.
const PagesToDetectStranded = 2 * window

// Stranded returns the bytes in holes that compaction has failed to close.
func (h *Heap) Stranded() int64 { return h.live * h.stranded.share / shareUnit }

// excessHoles returns the bytes in holes, less the two pages that are never worth compacting.
func (h *Heap) excessHoles() int64 { return h.PageBytes() - h.live - 2*int64(h.pageBytes()) }

func (h *Heap) holeShare() int64 {
	return max(h.excessHoles(), 0)*shareUnit/max(h.live, 1) + shareSlack
}

// noteCompaction records by how many pages a compaction has shrunk the heap.
func (h *Heap) noteCompaction(freed int64) {
	s := &h.stranded
	s.freed += freed
	if s.attempts++; s.attempts == 1 {
		s.holes = h.excessHoles()
	}
	if s.attempts < window {
		return
	}
	if s.freed <= futileYield && h.excessHoles() > s.holes-int64(h.pageBytes()) {
		s.share = h.holeShare()
	}
	s.attempts, s.freed = 0, 0
}

// ageStranded records the allocation of a block.
func (h *Heap) ageStranded(units uint64) {
	s := &h.stranded
	if s.share == 0 || h.compacting {
		return
	}
	if s.placed += int64(units) << unitBits; s.placed > h.live/decayShare {
		s.share, s.placed = min(s.share-1, h.holeShare()), 0
	}
}

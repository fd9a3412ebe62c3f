package heap

import "fmt"

// Check walks the whole heap and reports the first broken invariant. For
// tests; it costs as much as the heap is large.
func (h *Heap) Check() error {
	var live, free int64
	for p := range h.pages {
		if h.base[p] == nil {
			continue
		}
		l, f, err := h.checkPage(uint32(p))
		if err != nil {
			return err
		}
		live, free = live+l, free+f
	}
	if live != h.live {
		return fmt.Errorf("internal error: the allocated blocks total %d bytes, but the heap's counter reports %d", live, h.live)
	}
	if binned := h.binned(); binned != free {
		return fmt.Errorf("internal error: %d bytes are free, but the free lists hold %d bytes", free, binned)
	}
	return nil
}

// checkPage checks the blocks of one page.
func (h *Heap) checkPage(p uint32) (live, free int64, err error) {
	before := false
	h.walk(h.firstBlock(p), func(addr, n, w uint64) {
		isFree := w&freeBit != 0
		switch handle := uint32(w>>ownerPos) & MaxHandles; {
		case err != nil:
		case before != (w&prevFree != 0):
			err = fmt.Errorf("internal error: heap block %#x has a corrupt header: the flag for \"previous block is free\" is wrong", addr)
		case isFree && before:
			err = fmt.Errorf("internal error: heap block %#x: adjacent free blocks were not merged", addr)
		case isFree && *h.footer(addr + n)>>tagPos != n:
			err = fmt.Errorf("internal error: heap block %#x: the footer has the wrong length", addr)
		case !isFree && h.address(handle) != addr:
			err = fmt.Errorf("internal error: memory corruption in block %#x: its lookup table entry (%d) points to a different block", addr, handle)
		}
		if isFree {
			free += int64(n) << unitBits
		} else {
			live += int64(n) << unitBits
		}
		before = isFree
	})
	if err == nil && uint32(live) != h.pages[p].live {
		err = fmt.Errorf("internal error: heap page %d: the allocated blocks total %d bytes, but the page's counter reports %d", p, live, h.pages[p].live)
	}
	return live, free, err
}

// binned is how many bytes the bins hold.
func (h *Heap) binned() (bytes int64) {
	for _, addr := range h.bins {
		for ; addr != 0; addr = *h.head(addr) >> ownerPos {
			bytes += int64(*h.head(addr)&unitsMask) << unitBits
		}
	}
	return bytes
}

package heap

// GivePage hands a page to another heap of the same arena and page size, without copying it. handles are blocks of
// that page, and are replaced by their handles in the other heap. If the page has any other live block,
// GivePage does nothing and returns false.
func (h *Heap) GivePage(handles []uint32, to *Heap) bool {
	p, live := h.PageOf(handles[0]), uint64(0)
	for _, handle := range handles {
		live += *h.head(h.address(handle)) & unitsMask
	}
	if live<<unitBits != uint64(h.pages[p].live) {
		return false
	}
	h.walk(h.firstBlock(p), func(addr, n, w uint64) {
		if w&freeBit != 0 {
			h.unlink(addr, n)
		}
	})
	q := to.addPage(h.pages[p].run)
	to.walk(to.firstBlock(q), func(addr, n, w uint64) {
		if w&freeBit != 0 {
			to.link(addr, n)
		}
	})
	for i, handle := range handles {
		handles[i] = to.newHandle()
		to.own(uint64(q)<<to.shift|h.address(handle)&h.mask, handles[i])
		h.freeHandle(handle)
	}
	to.account(to.firstBlock(q), int64(live))
	to.owning = to.owning || h.owning
	h.live -= int64(live) << unitBits
	h.removePage(p)
	return true
}

package heap

// The handle table holds the low 32 bits of each block's address, which reach 16 GiB. A heap that
// grows beyond that adds one high byte per handle.
type highBytes [MaxHandles + 1]uint8

// address returns the address of a handle's block.
func (h *Heap) address(handle uint32) (addr uint64) {
	if h.high != nil {
		addr = uint64(h.high[handle]) << 32
	}
	return addr | uint64(*h.slot(handle))
}

// PageOf returns the number of the page that holds a block.
func (h *Heap) PageOf(handle uint32) uint32 { return h.pageOf(h.address(handle)) }

func (h *Heap) setAddress(handle uint32, addr uint64) {
	*h.slot(handle) = uint32(addr)
	if h.high != nil {
		h.high[handle] = uint8(addr >> 32)
	}
}

// widenTable adds the high bytes. It only reserves address space, so it takes constant time.
func (h *Heap) widenTable() {
	h.highRun = h.arena.Reserve(len(h.high))
	h.high = (*highBytes)(h.arena.Bytes(h.highRun, len(h.high)))
	h.arena.Commit(h.highInUse())
}

// highInUse returns the number of high bytes that count as resident.
func (h *Heap) highInUse() int64 {
	if h.high == nil {
		return 0
	}
	return int64(len(h.table)) * chunkLen
}

// newHandle returns a handle without an address.
func (h *Heap) newHandle() uint32 {
	if n := h.free; n != 0 {
		h.free = *h.slot(n)
		for _, m := range h.Marks {
			m.Set(n)
		}
		return n
	}
	n := h.handles
	if n>>chunkBits >= uint32(len(h.table)) {
		h.growTable()
	}
	h.handles++
	return n
}

func (h *Heap) growTable() {
	if h.handles >= MaxHandles {
		panic("internal error: too many memory blocks in one lock stripe")
	}
	r := h.arena.Alloc(4 * chunkLen)
	h.arena.Commit(4 * chunkLen)
	if h.high != nil {
		h.arena.Commit(chunkLen)
	}
	h.runs = append(h.runs, r)
	h.table = append(h.table, chunkOf(h.arena.Bytes(r, 4*chunkLen)))
}

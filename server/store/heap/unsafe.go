package heap

import (
	"unsafe"

	"github.com/cachedserver/cached/internal/prefetch"
)

// This file is the only one that computes addresses. What must hold:
//   - an addr lies in a page that h.base knows, and is that of a block made by
//     place or of a free block in a bin;
//   - memory behind base comes from an Arena, never from Go's heap, so the
//     collector neither moves nor frees it;
//   - blocks are 4-byte aligned and hold no Go pointers.

// at returns the address of unit addr. Without the mask the compiler would provide for a longer shift.
func (h *Heap) at(addr uint64) unsafe.Pointer {
	return unsafe.Add(h.base[addr>>(h.shift&31)], uintptr(addr&h.mask)<<unitBits)
}

// head returns the header word of the block at addr.
func (h *Heap) head(addr uint64) *uint64 { return (*uint64)(h.at(addr)) }

// word returns the i-th word after the header of the block at addr.
func (h *Heap) word(addr uint64, i uintptr) *uint64 {
	return (*uint64)(unsafe.Add(h.at(addr), i<<3))
}

// Bytes returns the payload of a block, slack included.
func (h *Heap) Bytes(handle uint32) []byte {
	p := h.at(h.address(handle))
	n := *(*uint16)(p)<<unitBits - headerLen                              // the shift drops both flags
	return (*[unitsMask << unitBits]byte)(unsafe.Add(p, headerLen))[:n:n] // has fewer checks than unsafe.Slice
}

// Prefix returns the first n bytes of a block, which must be that long, without
// looking at its header: a cache line less to wait for. They include the header, which must not be changed.
func (h *Heap) Prefix(handle uint32, n int) []byte {
	return (*[unitsMask << unitBits]byte)(h.at(h.address(handle)))[:n:n]
}

// PrefetchSlot begins to fetch where a block is.
func (h *Heap) PrefetchSlot(handle uint32) { prefetch.Line(h.slot(handle)) }

// PrefetchHead begins to fetch the first cache line of a block.
func (h *Heap) PrefetchHead(handle uint32) { prefetch.Line(h.head(h.address(handle))) }

// PrefetchBlock begins to fetch the first two cache lines of a block.
func (h *Heap) PrefetchBlock(handle uint32) {
	addr := h.address(handle)
	prefetch.Line(h.head(addr))
	if addr&h.mask+lineWords*wordUnits < h.mask {
		prefetch.Line(h.word(addr, lineWords))
	}
}

// PrefetchThirdLine continues PrefetchBlock. Most blocks of more than 100 bytes reach into a third line.
func (h *Heap) PrefetchThirdLine(handle uint32) {
	if addr := h.address(handle); addr&h.mask+2*lineWords*wordUnits < h.mask {
		prefetch.Line(h.word(addr, 2*lineWords))
	}
}

const lineWords = 8

// Lent is some bytes and the handle that they belong to in two words, so that a
// struct that holds it is small enough to be passed in registers.
type Lent struct {
	first  *byte
	n      uint32
	handle uint32
}

// Lend makes a Lent of less than 4 GiB.
func Lend(b []byte, handle uint32) Lent {
	return Lent{unsafe.SliceData(b), uint32(len(b)), handle}
}

// Bytes are those that were lent.
func (l Lent) Bytes() []byte { return unsafe.Slice(l.first, int(l.n)) }

// Handle is what the bytes belong to.
func (l Lent) Handle() uint32 { return l.handle }

// raw returns n units of the block at addr, header included.
func (h *Heap) raw(addr, n uint64) []byte {
	return unsafe.Slice((*byte)(h.at(addr)), int(n)<<unitBits)
}

// slot returns the place of a handle's address.
func (h *Heap) slot(handle uint32) *uint32 {
	// Indexing the chunk would load its first byte as a nil check, which often misses the cache.
	return (*uint32)(unsafe.Add(unsafe.Pointer(h.table[handle>>chunkBits]), handle&(chunkLen-1)*4))
}

// chunkOf makes a handle-table chunk of a run.
func chunkOf(b []byte) *[chunkLen]uint32 { return (*[chunkLen]uint32)(unsafe.Pointer(&b[0])) }

// baseOf returns where a run begins.
func baseOf(b []byte) unsafe.Pointer { return unsafe.Pointer(&b[0]) }

// recordsOf makes run records of raw memory.
func recordsOf(b []byte) []record {
	return unsafe.Slice((*record)(unsafe.Pointer(&b[0])), len(b)/int(unsafe.Sizeof(record{})))
}

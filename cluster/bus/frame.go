package bus

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/cachedserver/cached/internal/bufpool"
)

// Sizes of frames.
const (
	frameHeader = 8         // length and checksum
	chunkSize   = 64 << 10  // bytes of a long message that go before the next one's turn
	maxFrame    = 256 << 10 // longest body that is read; the writer stays well below
	wholeLimit  = 64 << 10  // a message with more bytes of payload goes in chunks
)

// Forms of a frame's body.
const (
	formWhole = 1 + iota // a message
	formFirst            // lane u32, total u64, the first bytes of a message
	formMore             // lane u32, more bytes of it; it ends when total is there
)

// beginFrame reserves a frame's header at the end of dst; endFrame fills it once
// the body stands behind it.
func beginFrame(dst []byte) []byte { return append(dst, 0, 0, 0, 0, 0, 0, 0, 0) }

func endFrame(dst []byte, start int) {
	body := dst[start+frameHeader:]
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(body, castagnoli))
}

// cutFrame returns the body of the first frame in b and the frame's length; 0
// when it is not all there yet: need bytes are.
func cutFrame(b []byte) (body []byte, n, need int, err error) {
	if len(b) < frameHeader {
		return nil, 0, frameHeader, nil
	}
	size := binary.LittleEndian.Uint32(b)
	if size == 0 || size > maxFrame {
		return nil, 0, 0, errFrame
	}
	n = frameHeader + int(size)
	if len(b) < n {
		return nil, 0, n, nil
	}
	body = b[frameHeader:n:n]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(b[4:]) {
		return nil, 0, 0, errFrame
	}
	return body, n, 0, nil
}

// assembly is a long message of which some chunks are there.
type assembly struct {
	buf   []byte
	total int
}

// assemblies of one connection. What the far end may make this one hold is
// bounded: limit for a message (strangerLimit for that of a stranger), twice that
// for all that are not complete. A message has its memory at once, so that its
// last byte costs no copy.
type assemblies struct {
	limit  int
	held   int // bytes of memory
	byLane map[uint32]*assembly
}

const (
	maxAssemblies = 8192
	spareCapacity = 256     // see BorrowLimit
	strangerLimit = 1 << 20 // longest message of a stranger
)

func (a *assemblies) first(lane uint32, total uint64, chunk []byte) (message []byte, err error) {
	if total > uint64(a.limit) || total <= uint64(len(chunk)) || len(a.byLane) >= maxAssemblies {
		return nil, errFrame
	}
	if _, open := a.byLane[lane]; open {
		return nil, errFrame
	}
	if a.byLane == nil {
		a.byLane = map[uint32]*assembly{}
	}
	if a.held+int(total) > 2*a.limit {
		return nil, errFrame
	}
	a.held += int(total)
	as := &assembly{total: int(total), buf: bufpool.Get(int(total) + spareCapacity)}
	a.byLane[lane] = as
	return a.add(lane, as, chunk)
}

func (a *assemblies) more(lane uint32, chunk []byte) (message []byte, err error) {
	as := a.byLane[lane]
	if as == nil || len(chunk) == 0 || len(as.buf)+len(chunk) > as.total {
		return nil, errFrame
	}
	return a.add(lane, as, chunk)
}

// add returns the message when it is complete. The caller must release it.
func (a *assemblies) add(lane uint32, as *assembly, chunk []byte) ([]byte, error) {
	as.buf = append(as.buf, chunk...)
	if len(as.buf) < as.total {
		return nil, nil
	}
	delete(a.byLane, lane)
	a.held -= as.total
	return as.buf, nil
}

// release drops the incomplete messages.
func (a *assemblies) release() {
	for _, as := range a.byLane { // order: they are independent
		bufpool.Release(as.buf)
	}
}

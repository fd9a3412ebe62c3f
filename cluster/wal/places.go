package wal

import (
	"encoding/binary"
	"iter"
	"slices"
)

// blockPlaces is the number of places in a block. A lookup decodes half a block on average.
const blockPlaces = 64

// places is the list of a log's entries on disk. It counts against maxmemory and can have millions of
// elements, so all but the newest are packed into about 7 bytes each.
type places struct {
	blocks  []placeBlock
	tail    []place // follows the blocks, and is shorter than one
	dropped int     // places at the start of the first block, or of the tail, that have been removed
}

// placeBlock holds three varints per place: its index in segments, the distance from the previous place, and its size.
type placeBlock struct {
	segments []*segment
	packed   []byte
}

func packPlaces(list []place) (b placeBlock) {
	packed, end := make([]byte, 0, 8*blockPlaces), int64(0)
	for _, p := range list {
		if !slices.Contains(b.segments, p.segment) {
			b.segments = append(b.segments, p.segment)
		}
		packed = binary.AppendVarint(packed, int64(slices.Index(b.segments, p.segment)))
		packed = binary.AppendVarint(packed, p.at-end)
		packed = binary.AppendVarint(packed, p.size)
		end = p.at + p.size
	}
	b.packed = make([]byte, len(packed))
	copy(b.packed, packed)
	return b
}

// unpack appends the first n places to list.
func (b placeBlock) unpack(list []place, n int) []place {
	rest, end := b.packed, int64(0)
	varint := func() int64 {
		v, size := binary.Varint(rest)
		rest = rest[size:]
		return v
	}
	for range n {
		in, distance, size := varint(), varint(), varint()
		list = append(list, place{b.segments[in], end + distance, size})
		end += distance + size
	}
	return list
}

func (l *places) len() int { return len(l.blocks)*blockPlaces + len(l.tail) - l.dropped }

// locate returns the block of place i and its offset there. Block len(l.blocks) is the tail.
func (l *places) locate(i int) (block, offset int) {
	return (i + l.dropped) / blockPlaces, (i + l.dropped) % blockPlaces
}

func (l *places) at(i int) place {
	block, offset := l.locate(i)
	if block == len(l.blocks) {
		return l.tail[offset]
	}
	return l.blocks[block].unpack(make([]place, 0, blockPlaces), offset+1)[offset]
}

// between yields the places from start up to, but not including, end.
func (l *places) between(start, end int) iter.Seq2[int, place] {
	return func(yield func(int, place) bool) {
		buf := make([]place, 0, blockPlaces)
		for i := start; i < end; {
			block, offset := l.locate(i)
			list := l.tail
			if block < len(l.blocks) {
				list = l.blocks[block].unpack(buf, blockPlaces)
			}
			for _, p := range list[offset:min(len(list), offset+end-i)] {
				if !yield(i, p) {
					return
				}
				i++
			}
		}
	}
}

// in yields the places that lie in a segment. It does not unpack blocks that have none.
func (l *places) in(s *segment) iter.Seq2[int, place] {
	return func(yield func(int, place) bool) {
		for block := range len(l.blocks) + 1 {
			if block < len(l.blocks) && !slices.Contains(l.blocks[block].segments, s) {
				continue
			}
			start := block*blockPlaces - l.dropped
			for i, p := range l.between(max(start, 0), min(start+blockPlaces, l.len())) {
				if p.segment == s && !yield(i, p) {
					return
				}
			}
		}
	}
}

func (l *places) push(p place) {
	if l.tail = append(l.tail, p); len(l.tail) == blockPlaces {
		l.blocks, l.tail = append(l.blocks, packPlaces(l.tail)), l.tail[:0]
	}
}

// replace sets place i and returns its previous value.
func (l *places) replace(i int, p place) (old place) {
	block, offset := l.locate(i)
	if block == len(l.blocks) {
		old, l.tail[offset] = l.tail[offset], p
		return old
	}
	list := l.blocks[block].unpack(make([]place, 0, blockPlaces), blockPlaces)
	old, list[offset] = list[offset], p
	l.blocks[block] = packPlaces(list)
	return old
}

// keep removes all but the first n places.
func (l *places) keep(n int) {
	block, offset := l.locate(n)
	if block < len(l.blocks) {
		l.tail = l.blocks[block].unpack(l.tail[:0], offset)
		l.blocks = slices.Delete(l.blocks, block, len(l.blocks))
	}
	l.tail = l.tail[:offset]
}

// dropFirst removes the first n places.
func (l *places) dropFirst(n int) {
	block, offset := l.locate(n)
	l.blocks, l.dropped = append([]placeBlock(nil), l.blocks[block:]...), offset
}

package value

import (
	"bytes"
	"encoding/binary"
)

// BloomInfo is what BF.INFO tells.
type BloomInfo struct {
	Capacity, Items uint64 // of all layers
	Layers          int
	Expansion       int // 0: there is no next layer
}

// Info adds up the layers.
func (b *Bloom) Info() BloomInfo {
	info := BloomInfo{Layers: b.head.layers()}
	if !b.head.fixed() {
		info.Expansion = int(b.head.expansion())
	}
	for i := range info.Layers {
		l := b.head.layer(i)
		info.Capacity += uint64(l.capacity)
		info.Items += uint64(l.items)
	}
	return info
}

// Blocks is how many blocks the filter may have.
func (b *Bloom) Blocks() int { return int(b.end()) - 1 }

// Parts visits what a filter consists of, by number: the head, which has 0, and the blocks, until visit
// returns false.
func (b *Bloom) Parts(from uint32, visit func(number uint32, part []byte) bool) {
	if b.it.Encoding() == BloomChunked {
		c := b.tree.Seek(bloomKey(from))
		for ; c.Valid() && visit(binary.BigEndian.Uint32(c.Key()), c.Value()); c.Next() {
		}
		return
	}
	if from == 0 && !visit(0, b.head) {
		return
	}
	for n := max(from, 1); n <= uint32(b.head.layers()) && visit(n, b.block(n)); n++ {
	}
}

// LoadBloom makes the item, as NewBloom, the filter that has a head; its blocks follow.
func LoadBloom(it Item, head []byte) (Bloom, error) {
	if !ValidBloom(head) {
		return Bloom{}, ErrBloomFormat
	}
	h := bloomHead(head)
	b := Bloom{it: it, head: it.Payload()}
	copy(b.head, h[:bloomHeadLen-2])
	for i := range h.layers() {
		b.addLayer(h.layer(i))
	}
	return b, nil
}

// ValidBloom tells whether a head is one that this package has made: sizes follow from capacities.
func ValidBloom(b bloomHead) bool {
	if len(b) < bloomHeadLen || b[0] != bloomVersion || b[1] > 1 || len(b) != b.len() {
		return false
	}
	n, rate := b.layers(), b.rate()
	if n < 1 || n > bloomLayersMost || b.fixed() && n > 1 || b.expansion() < 1 || rate < bloomRateLeast || rate > bloomRateMost {
		return false
	}
	for i := range n {
		l := b.layer(i)
		if l.capacity < 1 || l.capacity > MaxBloomCapacity || l.items > l.capacity {
			return false
		}
		made := newBloomLayer(l.capacity, rate, i, b.fixed())
		made.items = l.items
		if at := bloomHeadLen + i*bloomLayerLen; !bytes.Equal(made.append(nil), b[at:at+bloomLayerLen]) {
			return false
		}
	}
	return true
}

// BlockSize is how long a block is; 0: there is none of that number.
func (b *Bloom) BlockSize(number uint32) int {
	last := uint32(0)
	for i := range b.head.layers() {
		l := b.head.layer(i)
		if last += l.blocks; number >= 1 && number <= last {
			return l.bytes
		}
	}
	return 0
}

// SetBlock takes over a block that Parts gave.
func (b *Bloom) SetBlock(number uint32, block []byte) error {
	if n := b.BlockSize(number); n == 0 || n != len(block) {
		return ErrBloomFormat
	}
	copy(b.made(number, len(block)), block)
	return nil
}

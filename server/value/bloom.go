package value

import (
	"encoding/binary"
	"errors"

	"github.com/cachedserver/cached/server/value/tree"
	"github.com/zeebo/xxh3"
)

// Bloom is a scalable Bloom filter (Almeida, Baquero, Preguiça, Hutchison, "Scalable Bloom Filters",
// 2007): it tells whether an item was added, and at times that one was that was not. Behind a full
// layer comes a larger one with half its rate of errors.
//
//	packed    head | layers | the block of each layer
//	chunked   u64 bytes charged | tree: 0 -> head and layers, number -> block
//
//	head      u8 1 | u8 fixed | u16 expansion | u16 rate (bloomRate) | u16 layers
//	layer     u32 capacity | u32 items | u32 blocks | u16 bytes of a block | u8 probes | 0
//
// All bits of an item lie in one block: to add one changes one chunk and a counter. Blocks are
// numbered from 1 on through all layers. In chunks those without items are not there, so that a filter
// takes room as items come, whatever its capacity.
type Bloom struct {
	it   Item
	tree tree.Tree // of one in chunks
	head bloomHead // head and layers
}

// The forms of a Bloom. In the store JSON has the same number of a kind, and the other forms.
const (
	BloomPacked  uint8 = 2
	BloomChunked uint8 = 3
)

// EmptyBloom is how long the payload is that NewBloom is given.
const EmptyBloom = bloomHeadLen

const (
	bloomVersion    = 1
	bloomHeadLen    = 8
	bloomPackedMost = 4 << 10 // bytes
	bloomLayersMost = 64
	bloomBlockCost  = 32 // what a block is charged beside its bytes
)

// The reasons why an item is not added.
var (
	ErrBloomFull = errors.New("the non-scaling Bloom filter is full")
	ErrBloomEnd  = errors.New("the Bloom filter has reached the maximum number of sub-filters")
)

// ErrBloomFormat is of bytes that no filter gave.
var ErrBloomFormat = errors.New("not a Bloom filter")

// BloomOptions are what a filter is made from.
type BloomOptions struct {
	Rate      float64 // of errors, 0 < Rate < 1
	Capacity  uint32  // of the first layer, 1 to MaxBloomCapacity
	Expansion uint16  // how many times as large the next layer is, at least 1
	Fixed     bool    // there is no next layer
}

// bloomHead is the bytes of a head with its layers, where they are kept.
type bloomHead []byte

func (b bloomHead) fixed() bool       { return b[1] != 0 }
func (b bloomHead) expansion() uint16 { return binary.LittleEndian.Uint16(b[2:]) }
func (b bloomHead) rate() uint16      { return binary.LittleEndian.Uint16(b[4:]) }
func (b bloomHead) layers() int       { return int(binary.LittleEndian.Uint16(b[6:])) }
func (b bloomHead) layer(i int) bloomLayer {
	return readBloomLayer(b[bloomHeadLen+i*bloomLayerLen:])
}

// len is how long head and layers are.
func (b bloomHead) len() int { return bloomHeadLen + b.layers()*bloomLayerLen }

// NewBloom makes the item, which has EmptyBloom bytes in packed form, a filter.
func NewBloom(it Item, o BloomOptions) Bloom {
	b := Bloom{it: it, head: it.Payload()}
	b.head[0] = bloomVersion
	if o.Fixed {
		b.head[1] = 1
	}
	binary.LittleEndian.PutUint16(b.head[2:], o.Expansion)
	binary.LittleEndian.PutUint16(b.head[4:], bloomRate(o.Rate))
	b.addLayer(newBloomLayer(o.Capacity, b.head.rate(), 0, o.Fixed))
	return b
}

// OpenBloom opens the item's filter.
func OpenBloom(it Item) Bloom {
	b := Bloom{it: it}
	b.open()
	return b
}

// open finds the head.
func (b *Bloom) open() {
	if b.it.Encoding() == BloomPacked {
		p := bloomHead(b.it.Payload())
		b.head = p[:p.len()]
		return
	}
	b.tree = openTree(b.it, 0)
	b.head, _ = b.tree.Get(bloomKey(0))
}

// bloomKey is the tree's key of a block, or of the head for 0.
func bloomKey(number uint32) []byte { return binary.BigEndian.AppendUint32(nil, number) }

// Has tells whether an item seems to have been added.
func (b *Bloom) Has(item []byte) bool { return b.has(hashOfBloom(item)) }

func hashOfBloom(item []byte) bloomHash {
	h := xxh3.Hash128(item)
	return bloomHash{block: h.Hi, bits: h.Lo}
}

// has looks from the last layer on, which has the most items.
func (b *Bloom) has(h bloomHash) bool {
	first := b.end()
	for i := b.head.layers() - 1; i >= 0; i-- {
		l := b.head.layer(i)
		first -= l.blocks
		if block := b.block(first + h.in(&l)); block != nil && h.isSet(&l, block) {
			return true
		}
	}
	return false
}

// end is the number behind that of the last block.
func (b *Bloom) end() uint32 {
	n := uint32(1)
	for i := range b.head.layers() {
		n += b.head.layer(i).blocks
	}
	return n
}

// block returns a block to be read; nil: it has no bits.
func (b *Bloom) block(number uint32) []byte {
	if b.it.Encoding() != BloomPacked {
		block, _ := b.tree.Get(bloomKey(number))
		return block
	}
	at := len(b.head) // packed layers have one block each
	for i := range int(number) - 1 {
		at += b.head.layer(i).bytes
	}
	return b.it.Payload()[at : at+b.head.layer(int(number)-1).bytes]
}

// Add adds an item and tells whether it was new, as far as a filter knows.
func (b *Bloom) Add(item []byte) (added bool, err error) {
	h := hashOfBloom(item)
	if b.has(h) {
		return false, nil
	}
	i := b.head.layers() - 1
	l := b.head.layer(i)
	if l.items >= l.capacity {
		if err := b.grow(); err != nil {
			return false, err
		}
		i++
		l = b.head.layer(i)
	}
	h.set(&l, b.made(b.end()-l.blocks+h.in(&l), l.bytes))
	if b.it.Encoding() == BloomChunked {
		b.head = b.tree.Edit(bloomKey(0))
	}
	binary.LittleEndian.PutUint32(b.head[bloomHeadLen+i*bloomLayerLen+4:], l.items+1)
	return true, nil
}

// made returns a block to be written, which is made if it is not there.
func (b *Bloom) made(number uint32, size int) []byte {
	if b.it.Encoding() == BloomPacked {
		return b.block(number)
	}
	if block := b.tree.Edit(bloomKey(number)); block != nil {
		return block
	}
	b.put(number, make([]byte, size))
	return b.tree.Edit(bloomKey(number))
}

// put puts a block, or the head, into the tree.
func (b *Bloom) put(number uint32, bytes []byte) {
	was := 0
	if old, there := b.tree.Get(bloomKey(number)); there {
		was = len(old) + bloomBlockCost
	}
	b.tree.Put(bloomKey(number), bytes)
	saveCharged(b.it, &b.tree, len(bytes)+bloomBlockCost-was)
	b.head, _ = b.tree.Get(bloomKey(0))
}

// grow adds a layer behind the last.
func (b *Bloom) grow() error {
	n := b.head.layers()
	switch {
	case b.head.fixed():
		return ErrBloomFull
	case n == bloomLayersMost:
		return ErrBloomEnd
	}
	factor := uint64(b.head.expansion())
	if n >= bloomLayersMost/4 { // each look-up asks all layers: from here on none is as small as the one before
		factor = max(factor, 2)
	}
	capacity := min(uint64(b.head.layer(n-1).capacity)*factor, MaxBloomCapacity)
	b.addLayer(newBloomLayer(uint32(capacity), b.head.rate(), n, false))
	return nil
}

// addLayer puts a layer without items behind the last.
func (b *Bloom) addLayer(l bloomLayer) {
	if b.it.Encoding() == BloomPacked {
		size := len(b.it.Payload()) + bloomLayerLen + l.bytes
		if l.blocks == 1 && size <= bloomPackedMost {
			at, n := b.head.len(), b.head.layers()
			p := b.it.Resize(size)
			copy(p[at+bloomLayerLen:len(p)-l.bytes], p[at:])
			l.append(p[at:at])
			clear(p[len(p)-l.bytes:])
			binary.LittleEndian.PutUint16(p[6:], uint16(n+1))
			b.open()
			return
		}
		b.becomeTree()
	}
	head := l.append(append([]byte(nil), b.head...))
	binary.LittleEndian.PutUint16(head[6:], uint16(b.head.layers()+1))
	b.put(0, head)
}

// becomeTree puts a packed filter into chunks.
func (b *Bloom) becomeTree() {
	old := bloomHead(append([]byte(nil), b.it.Payload()...))
	clear(b.it.Resize(ChunkHeader + tree.HeaderSize))
	b.it.SetEncoding(BloomChunked)
	b.tree = tree.New(b.it.Memory())
	b.put(0, old[:old.len()])
	blocks := old[old.len():]
	for i := range old.layers() {
		n := old.layer(i).bytes
		b.put(uint32(i+1), blocks[:n])
		blocks = blocks[n:]
	}
}

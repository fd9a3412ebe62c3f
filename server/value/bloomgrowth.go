package value

import "math"

// BloomBlockSize is the most memory that adding one item to a Bloom filter allocates.
const BloomBlockSize = bloomBlock + bloomBlockCost

// Growth estimates the memory of a new filter after n items are added.
func (o BloomOptions) Growth(n int) int64 {
	rate := bloomRate(o.Rate)
	return o.growthFrom(newBloomLayer(o.Capacity, rate, 0, o.Fixed), 0, rate, n)
}

// Growth estimates the memory that adding n items allocates.
func (b *Bloom) Growth(n int) int64 {
	last := b.head.layers() - 1
	o := BloomOptions{Expansion: b.head.expansion(), Fixed: b.head.fixed()}
	return o.growthFrom(b.head.layer(last), last, b.head.rate(), n)
}

// growthFrom adds n items to layer l, whose number is i, and to the layers after it. Items choose
// blocks at random, so k items leave a fraction exp(-k/blocks) of the blocks unallocated.
func (o BloomOptions) growthFrom(l bloomLayer, i int, rate uint16, n int) (bytes int64) {
	for n > 0 && i < bloomLayersMost {
		added, blocks := min(n, int(l.capacity-l.items)), float64(l.blocks)
		allocated := blocks * math.Exp(-float64(l.items)/blocks) * -math.Expm1(-float64(added)/blocks)
		bytes += int64(allocated) * int64(l.bytes+bloomBlockCost)
		if o.Fixed {
			break
		}
		n, i = n-added, i+1
		l = newBloomLayer(uint32(min(uint64(l.capacity)*uint64(o.Expansion), MaxBloomCapacity)), rate, i, false)
	}
	return bytes
}

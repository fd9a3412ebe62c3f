package shard

// perCommand is the memory, in bytes, that a command may need in addition to its arguments.
const perCommand = 96

// needs is how much a batch may take. Keys and values lie in cells whose sizes are up to an eighth
// apart, or in whole pages.
func (b *batch) needs() int64 {
	if b.exclusive != nil {
		return b.exclusive.Batch.Needs + b.growth
	}
	return int64(len(b.Body)+len(b.Body)/8+perCommand*b.Count) + b.growth
}

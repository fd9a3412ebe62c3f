package claim

import (
	"cmp"

	"github.com/cachedserver/cached/server/reserve"
)

// window applies backpressure to pipelined reads in a cluster. The replies to forwarded reads are held in memory on
// two nodes until the last one has arrived. A session therefore submits only as many reads at a time as are expected to
// fit into a small part of maxmemory, judging by the mean size of its recent replies.
type window struct {
	meanReply uint32 // bytes; 0 if it is unknown
	expected  uint32 // bytes that the claim has added to Node.expectedReads
}

const (
	// These two apply while the size of the replies is unknown.
	firstWindow  = 8 // reads
	assumedReply = 4 << 10
	// fewReplyBytes is the window that a session always has. Smaller submissions are not counted.
	fewReplyBytes = 8 << 10
)

// full reports whether the given number of reads must be answered before more are submitted.
func (w window) full(reads int, maxMemory int64) bool {
	if w.meanReply == 0 {
		return maxMemory > 0 && reads >= firstWindow
	}
	return maxMemory > 0 && int64(reads)*int64(w.meanReply) >= reserve.ReadBatch.Of(maxMemory)
}

// bytes returns the memory that the replies to the given number of reads will take.
func (w window) bytes(reads int) int64 {
	return int64(reads) * int64(cmp.Or(w.meanReply, assumedReply))
}

// observe records the replies to one submission. The estimate falls by at most half, so that a few misses do not open
// the window for a pipeline of large values.
func (w *window) observe(reads, bytes int) {
	if reads > 0 {
		w.meanReply = max(uint32(min(bytes/reads, 1<<30)), w.meanReply/2, 1)
	}
}

// WindowFull reports whether the client has collected as many reads as it may submit together.
func (c *Claim) WindowFull(reads int) bool { return c.window.full(reads, c.node.Keyspace.MaxMemory()) }

// Congested reports whether the collected reads must be answered before a further command runs. local is the size of
// the replies that wait behind them. It limits those, and the windows of all clients together: while one partition fails
// over, the throttle admits every session, and each keeps the replies of the other partitions.
func (c *Claim) Congested(reads int, local int64) bool {
	n, maxMemory := c.node, c.node.Keyspace.MaxMemory()
	if c.window.bytes(reads)+local < fewReplyBytes || maxMemory == 0 {
		return false
	}

	// The replies become output, which stays in memory if the client does not read.
	room := min(reserve.BuffersWhenFull.Of(maxMemory), n.Network.BufferRoom())
	expected := n.expectedReads.Load()
	return local >= reserve.ReadBatch.Of(maxMemory) || expected > room && expected >= n.Heap.Free()/2
}

// StartReads counts the replies of the collected reads until FinishReads. It returns the mean size of recent replies.
func (c *Claim) StartReads(reads int, local int64) (meanReply int) {
	c.expectReads(c.window.bytes(reads) + local)
	return int(c.window.meanReply)
}

// FinishReads records that the given number of reads were answered with bytes in total.
func (c *Claim) FinishReads(reads, bytes int) {
	c.expectReads(0)
	c.window.observe(reads, bytes)
}

func (c *Claim) expectReads(bytes int64) {
	bytes = min(bytes, 1<<30)
	if bytes <= fewReplyBytes {
		bytes = 0
	}
	if delta := bytes - int64(c.window.expected); delta != 0 {
		c.window.expected = uint32(bytes)
		c.node.expectedReads.Add(delta)
	}
}

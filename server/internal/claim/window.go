package claim

import (
	"cmp"

	"github.com/cachedserver/cached/server/reserve"
)

// Window applies backpressure to pipelined reads in a cluster. The replies to forwarded reads are held in memory on
// two nodes until the last one has arrived. A session therefore submits only as many reads at a time as are expected to
// fit into a small part of maxmemory, judging by the mean size of its recent replies.
type Window struct {
	MeanReply uint32 // bytes; 0 if it is unknown
}

const (
	// These two apply while the size of the replies is unknown.
	firstWindow  = 8 // reads
	assumedReply = 4 << 10
	// FewReplyBytes is the window that a session always has. Smaller submissions are not counted.
	FewReplyBytes = 8 << 10
)

// Full reports whether the given number of reads must be answered before more are submitted.
func (w Window) Full(reads int, maxMemory int64) bool {
	if w.MeanReply == 0 {
		return maxMemory > 0 && reads >= firstWindow
	}
	return maxMemory > 0 && int64(reads)*int64(w.MeanReply) >= reserve.ReadBatch.Of(maxMemory)
}

// Bytes returns the memory that the replies to the given number of reads will take.
func (w Window) Bytes(reads int) int64 {
	return int64(reads) * int64(cmp.Or(w.MeanReply, assumedReply))
}

// Observe records the replies to one submission. The estimate falls by at most half, so that a few misses do not open
// the window for a pipeline of large values.
func (w *Window) Observe(reads, bytes int) {
	if reads > 0 {
		w.MeanReply = max(uint32(min(bytes/reads, 1<<30)), w.MeanReply/2, 1)
	}
}

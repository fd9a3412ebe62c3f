package server

import "github.com/cachedserver/cached/server/reserve"

// readWindow applies backpressure to pipelined reads in a cluster. The replies to forwarded reads
// are held in memory on two nodes until the last one has arrived, so a session submits only as
// many reads at a time as are expected to fit into a small part of maxmemory. The expectation is
// the mean size of its recent replies.
type readWindow struct {
	meanReply uint32 // bytes; 0: unknown
}

const firstWindow = 8 // reads, while the size of the replies is unknown

// full reports whether the given number of reads must be answered before more are submitted.
func (w readWindow) full(reads int, maxMemory int64) bool {
	if maxMemory == 0 {
		return false
	}
	if w.meanReply == 0 {
		return reads >= firstWindow
	}
	return int64(reads)*int64(w.meanReply) >= reserve.ReadBatch.Of(maxMemory)
}

// observe records the replies to one submission. The estimate falls by at most half, so that a
// few misses do not open the window for a pipeline of large values.
func (w *readWindow) observe(reads, bytes int) {
	if reads > 0 {
		w.meanReply = max(uint32(min(bytes/reads, 1<<30)), w.meanReply/2, 1)
	}
}

package session

import (
	"cmp"

	"github.com/cachedserver/cached/server/reserve"
)

// readWindow applies backpressure to pipelined reads in a cluster. The replies to forwarded reads
// are held in memory on two nodes until the last one has arrived, so a session submits only as
// many reads at a time as are expected to fit into a small part of maxmemory. The expectation is
// the mean size of its recent replies.
type readWindow struct {
	meanReply uint32 // bytes; 0: unknown
	expected  uint32 // bytes that the session has added to clientMemory.expectedReads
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

const (
	assumedReply = 4 << 10 // while the size of the replies is unknown
	// fewReplyBytes is the window that a session always has. Smaller submissions are not counted.
	fewReplyBytes = 8 << 10
)

// replyBytes returns the memory that the replies of the calls being collected will take. It includes the replies of
// local reads, which wait behind those of the calls in flight.
func (s *session) replyBytes(l *execContext) (all, local int64) {
	local = int64(l.begun.localBytes + l.out.Len() - l.out.Pinned())
	return int64(l.begun.reads)*int64(cmp.Or(s.window.meanReply, assumedReply)) + local, local
}

// readWindowFull limits the local replies of a session, and the windows of all sessions together. While one partition fails over, the
// throttle admits every session, and each keeps the replies of the other partitions.
func (s *session) readWindowFull(l *execContext) bool {
	srv, limit := s.srv, s.srv.ks.MaxMemory()
	all, local := s.replyBytes(l)
	if all < fewReplyBytes || limit == 0 {
		return false
	}

	// The replies become output, which stays in memory if the client does not read.
	room := min(reserve.BuffersWhenFull.Of(limit), srv.net.BufferRoom())
	expected := srv.clientMemory.expectedReads.Load()
	return local >= reserve.ReadBatch.Of(limit) || expected > room && expected >= srv.heap.Free()/2
}

// expectReplies records the result of replyBytes while the calls are in flight.
func (s *session) expectReplies(bytes int64) {
	bytes = min(bytes, 1<<30)
	if bytes <= fewReplyBytes {
		bytes = 0
	}
	if delta := bytes - int64(s.window.expected); delta != 0 {
		s.window.expected = uint32(bytes)
		s.srv.clientMemory.expectedReads.Add(delta)
	}
}

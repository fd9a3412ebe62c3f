package session

import (
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/reserve"
)

// readWindow limits the pipelined reads of a session in a cluster.
type readWindow struct {
	claim.Window
	expected uint32 // bytes that the session has added to clientMemory.expectedReads
}

// replyBytes returns the memory that the replies of the calls being collected will take. It includes the replies of
// local reads, which wait behind those of the calls in flight.
func (s *session) replyBytes(l *execContext) (all, local int64) {
	local = int64(l.begun.localBytes + l.out.Len() - l.out.Pinned())
	return s.window.Bytes(l.begun.reads) + local, local
}

// readWindowFull limits the local replies of a session, and the windows of all sessions together. While one partition fails over, the
// throttle admits every session, and each keeps the replies of the other partitions.
func (s *session) readWindowFull(l *execContext) bool {
	srv, limit := s.srv, s.srv.ks.MaxMemory()
	all, local := s.replyBytes(l)
	if all < claim.FewReplyBytes || limit == 0 {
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
	if bytes <= claim.FewReplyBytes {
		bytes = 0
	}
	if delta := bytes - int64(s.window.expected); delta != 0 {
		s.window.expected = uint32(bytes)
		s.srv.clientMemory.expectedReads.Add(delta)
	}
}

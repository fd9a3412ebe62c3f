package server

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard"
)

const (
	// requestSlack is the part of the clients' memory that the largest request leaves for other buffers.
	requestSlack = 64 << 10
	// reserveAhead limits a reservation to a multiple of the bytes received, because announcing a length is free.
	reserveAhead = 16
	// maxDeletionPolls delays a refusal, because a follower applies deletions after they were acknowledged.
	maxDeletionPolls = 40
	// maxCompactionPolls bounds the wait for freed pages, because a long script can keep their stripe locked.
	maxCompactionPolls = 200
)

// checkLongSize refuses a command as soon as its next argument is announced, if that makes it too large.
// The argument is then discarded as it arrives, so nothing is evicted for it.
func (s *session) checkLongSize(long *longCommand) {
	if long.refusal != nil {
		return
	}
	start, length, _ := s.parser.Pending()
	values := int64(long.omitted + length)
	if limit := s.requestLimit(); limit > 0 && values+int64(start) > limit {
		long.refuse(errRequestTooLarge(values+int64(start), limit, s.srv.ks.MaxMemory()))
	} else if long.cmd.Is(command.Write) {
		if err := s.srv.mode.checkWriteSize(values); err != nil {
			long.refuse(err)
		}
	}
}

// requestLimit returns the size of the largest request that maxmemory allows; 0 is no limit.
func (s *session) requestLimit() int64 {
	srv := s.srv
	if srv.ks.MaxMemory() == 0 {
		return 0
	}
	limit := reserve.PartialRequests.Of(srv.ks.MaxMemory())
	if srv.config.Int("maxmemory-clients") == 0 && !s.settings.NoEvict() { // if set, it closes the client as in Redis
		limit = min(limit, srv.clientMemory.bound.Load())
	}
	return limit - requestSlack
}

// makeRoom prepares memory for a large write while it arrives, or refuses the write before keys are evicted in vain.
func (s *session) makeRoom(long *longCommand) {
	srv := s.srv
	if long.refusal != nil || long.missing == 0 || long.omitted < shard.LargeWrite ||
		srv.ks.MaxMemory() == 0 || !srv.ks.Evicts() || srv.loads() || srv.isReplica() {
		return
	}
	srv.mode.makeRoom(s, long)
}

// awaitsRoom reserves memory for the command, and reports whether the session pauses until that memory is
// available. Deleted and evicted keys count as free immediately, so it also waits for their pages to be released.
func (s *session) awaitsRoom(long *longCommand, bytes int64) bool {
	long.reserve(bytes)
	if s.srv.ks.Over() > 0 {
		return s.pollMemory(&long.polls, goheap.MaxEvictionPolls)
	}
	return s.srv.heap.CompactBriefly() && s.pollMemory(&long.compactionPolls, maxCompactionPolls)
}

// room returns the bytes that are free for the command, including those that it has been charged, and the
// bytes that can be evicted.
func (long *longCommand) room() (free, evictable int64) {
	ks := long.srv.ks
	free, evictable = long.buffered+long.reserved-ks.Over(), ks.Dataset()+ks.Saved()
	for _, g := range ks.Groups() {
		for p := range max(ks.Partitions(), 1) {
			evictable -= ks.Protected(p, g.Prefix)
		}
	}
	if saved := ks.Saved(); saved > 0 { // the sizes above are uncompressed
		evictable -= int64(float64(evictable) * float64(saved) / float64(max(ks.Dataset()+saved, 1)))
	}
	return free, evictable
}

// pollMemory pauses the session briefly and increments polls. It returns false if polls has reached the limit.
func (s *session) pollMemory(polls *int, limit int) bool {
	if *polls >= limit {
		return false
	}
	*polls++
	s.conn.Park()
	time.AfterFunc(goheap.EvictionPoll, s.conn.Wake)
	return true
}

// reserve sets the bytes that are charged for the command in addition to its buffers.
func (long *longCommand) reserve(bytes int64) {
	long.srv.ks.Charge(reserve.Requests, bytes-long.reserved)
	long.srv.heap.AddOffHeap(bytes - long.reserved)
	long.reserved = bytes
}

// countBuffers updates the count of bytes in the command's buffers, which are outside the Go heap.
func (long *longCommand) countBuffers() {
	bytes := int64(long.bufferBytes())
	long.srv.heap.AddOffHeap(bytes - long.buffered)
	long.buffered = bytes
}

// refuse discards the command's arguments. The client gets err when the command is complete.
func (long *longCommand) refuse(err error) {
	long.refusal = err
	long.releaseBuffers()
	long.reserve(0)
}

// releaseArguments frees a long command's buffers once the log has its own copy of the arguments.
func (w *workerCall) releaseArguments() {
	w.long.release()
	w.long = nil
	w.session.conn.Post(func(c *network.Conn) { c.SetHeld(0) })
	w.session.srv.cron.wakeNow() // it returns the pages to the system
}

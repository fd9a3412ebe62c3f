package server

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/budget"
)

const (
	// requestSlack is the part of the clients' memory that the largest request leaves for other buffers.
	requestSlack = 64 << 10
	// reserveAhead limits a reservation to a multiple of the bytes received, because announcing a length is free.
	reserveAhead = 16
	// A write waits for evictions in steps of evictionPoll, at most maxEvictionPolls times.
	evictionPoll     = 5 * time.Millisecond
	maxEvictionPolls = 200
	// maxDeletionPolls delays a refusal, because a follower applies deletions after they were acknowledged.
	maxDeletionPolls = 40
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
	} else if s.srv.shards != nil && long.cmd.Is(command.Write) {
		if err := s.srv.shards.CheckWriteSize(values); err != nil {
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
	limit := max(srv.ks.MaxMemory()/partialShare, leastBuffers)
	if srv.config.Int("maxmemory-clients") == 0 && !s.is(noEvict) { // if set, it closes the client as in Redis
		limit = min(limit, srv.clientMemory.bound.Load())
	}
	return limit - requestSlack
}

// makeRoom prepares memory for a large write while it arrives, or refuses the write before keys are evicted in vain.
//
// In a cluster every replica holds the value twice for a moment, in the log entry and in the keyspace. Leaders
// evict asynchronously, so the session pauses until they have caught up.
func (s *session) makeRoom(long *longCommand) {
	srv := s.srv
	if long.refusal != nil || long.missing == 0 || long.omitted < shard.LargeWrite ||
		srv.ks.MaxMemory() == 0 || !srv.ks.Evicts() || srv.loads() || srv.isReplica() {
		return
	}
	size := int64(long.omitted)
	if !long.cmd.Is(command.DenyOOM) {
		if srv.shards != nil && s.scripted(long.cmd) { // it may not write at all, so it is not refused
			s.awaitsRoom(long, min(size, reserveAhead*long.buffered)-long.buffered)
		}
		return
	}
	if long.fitting < size {
		if most := srv.largestWrite(long.buffered + long.reserved); size > most {
			if srv.shards == nil || !s.pollMemory(long, maxDeletionPolls) {
				long.refuse(errWriteCannotFit(size, max(most, 0)))
			}
			return
		}
		long.fitting = size
	}
	if srv.shards != nil {
		need, extra := 2*size, min(size, srv.ks.MaxMemory()/8)
		if long.forwarded { // this node also keeps the request for a retry
			need += extra
		}
		if srv.config.Bool("appendonly") { // snapshots, encryption and reads of the WAL copy the value
			need += extra
		}
		s.awaitsRoom(long, min(need, reserveAhead*long.buffered)-long.buffered)
	}
}

// awaitsRoom reserves memory for the command, and reports whether the session pauses for evictions.
func (s *session) awaitsRoom(long *longCommand, bytes int64) bool {
	long.reserve(bytes)
	return s.srv.ks.Over() > 0 && s.pollMemory(long, maxEvictionPolls)
}

// largestWrite returns the size of the largest write for which this node can make room. The write has been
// charged so many bytes already.
func (srv *Server) largestWrite(charged int64) int64 {
	ks := srv.ks
	free := charged - ks.Over()
	evictable := ks.Dataset()
	for _, g := range ks.Groups() {
		for p := range max(ks.Partitions(), 1) {
			evictable -= ks.Protected(p, g.Prefix)
		}
	}
	if srv.shards == nil {
		return free + evictable
	}
	// The leader admits a write with a margin of an eighth, while its log entry is in memory as well.
	withEntry := func(room int64) int64 { return room * 8 / 17 }
	return max(withEntry(free), min(withEntry(free+evictable), budget.LargestEviction(ks.MaxMemory())*8/9))
}

// pollMemory pauses the session briefly. It returns false if the command has paused the given number of times.
func (s *session) pollMemory(long *longCommand, limit int) bool {
	if long.polls >= limit {
		return false
	}
	long.polls++
	s.conn.Park()
	time.AfterFunc(evictionPoll, s.conn.Wake)
	return true
}

// reserve sets the bytes that are charged for the command in addition to its buffers.
func (long *longCommand) reserve(bytes int64) {
	long.srv.ks.Charge(bytes - long.reserved)
	long.srv.clientMemory.offHeap.Add(bytes - long.reserved)
	long.reserved = bytes
}

// countBuffers updates the count of bytes in the command's buffers, which are outside the Go heap.
func (long *longCommand) countBuffers() {
	bytes := int64(long.bufferBytes())
	long.srv.clientMemory.offHeap.Add(bytes - long.buffered)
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

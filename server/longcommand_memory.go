package server

import (
	"fmt"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/shard"
)

const (
	// requestSlack is the part of the clients' memory that the largest request leaves for other buffers.
	requestSlack = 64 << 10
	// reserveAhead limits a reservation to a multiple of the bytes received, because announcing a length is free.
	reserveAhead = 16
	// A write waits for evictions in steps of evictionPoll, at most maxEvictionPolls times.
	evictionPoll     = 5 * time.Millisecond
	maxEvictionPolls = 200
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
		long.refuse(protocol.Error(fmt.Sprintf("OOM request of %d bytes exceeds the limit of %d bytes for 'maxmemory' %d",
			values+int64(start), limit, s.srv.ks.MaxMemory())))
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

// reserveForReplication makes room for a large write while it arrives. Every replica holds the value twice for
// a moment, in the log entry and in the keyspace. Leaders evict asynchronously, so the session pauses until
// they have caught up.
func (s *session) reserveForReplication(long *longCommand) {
	srv := s.srv
	if srv.shards == nil || long.refusal != nil || long.missing == 0 || long.omitted < shard.LargeWrite ||
		!long.cmd.Is(command.DenyOOM) || !srv.ks.Evicts() {
		return
	}
	long.reserve(min(2*int64(long.omitted), reserveAhead*long.buffered) - long.buffered)
	if srv.ks.Over() > 0 && long.polls < maxEvictionPolls {
		long.polls++
		s.conn.Park()
		time.AfterFunc(evictionPoll, s.conn.Wake)
	}
}

// reserve sets the bytes that are charged for the command in addition to its buffers.
func (long *longCommand) reserve(bytes int64) {
	long.srv.ks.Charge(bytes - long.reserved)
	long.srv.clientMemory.offHeap.Add(bytes - long.reserved)
	long.reserved = bytes
}

// countBuffers updates the count of bytes in the command's buffers, which are outside the Go heap.
func (long *longCommand) countBuffers() {
	bytes := int64(long.held() - cap(long.text))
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

package server

import (
	"time"

	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

// A cluster evicts asynchronously, so a large transaction or script waits for the evictions before it allocates.

const (
	// The arguments of a batch are copied into a message or a log entry, and into the keyspace.
	batchCopies = 2
	// A script also copies them into Lua.
	scriptCopies = batchCopies + 1
	// Keys are evicted in advance for batches of up to 1/batchShare of maxmemory. A larger one may be refused.
	batchShare = 7

	// A transaction's queue is throttled at every queueStep bytes, for at most maxQueuePause.
	queueStep     = 256 << 10
	maxQueuePause = 10 * goheap.EvictionPoll
)

// makeBatchRoom frees memory for the copies that a cluster makes of the calls' arguments. It waits, so the
// caller must be a worker that holds no stripe.
func (s *session) makeBatchRoom(calls ...queued) {
	if !s.srv.log.MayBlock() {
		return
	}
	var size, need int64
	for _, q := range calls {
		n, copies := int64(requestSize(q.args)), int64(batchCopies)
		if s.scripted(q.cmd) {
			copies = scriptCopies
		} else if n < store.LongString {
			copies++ // the buffer of many short effects grows in steps
		}
		size, need = size+n, need+copies*n
	}
	if ks := s.srv.ks; need >= shard.LargeWrite && size <= ks.MaxMemory()/batchShare {
		ks.MakeRoom(need, true)
	}
}

// throttleQueue pauses a session whose transaction grows faster than the cluster evicts.
func (s *session) throttleQueue(before, after int64) {
	if before/queueStep == after/queueStep || !s.srv.log.MayBlock() || !s.srv.ks.Evicts() {
		return
	}
	if steps := s.srv.ks.Over() / queueStep; steps > 0 {
		s.conn.Park()
		time.AfterFunc(min(time.Duration(steps)*goheap.EvictionPoll, maxQueuePause), s.conn.Wake)
	}
}

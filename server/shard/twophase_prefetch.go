package shard

import (
	"bytes"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The message that locks a remote partition also fetches a script's small declared keys. The coordinator
// answers reads from these copies until it sends the partition another call. The reads still travel with
// the next message, because the leader must count hits, record accesses and publish keymiss events. If
// one of its replies differs, the transaction restarts without prefetching.

// These limits apply to each partition.
const (
	maxPrefetchedKeys  = 8
	maxPrefetchedReads = 16 << 10 // bytes of calls and replies
)

// prefetchedKeys holds the copies from one partition.
type prefetchedKeys struct {
	db      int
	keys    [][]byte
	fetches []plannedCall // one for each key
	stale   bool          // the transaction may have changed the partition

	calls   []byte // the encoded reads that the partition has not received yet
	replies []byte // their replies, each preceded by its length
}

// joinDeclared locks a declared partition, and sends its planned calls or prefetches its keys.
func (co *coordinator) joinDeclared(p int, guards []engine.Guard) bool {
	t, l := co.batch, co.log
	if t.Prefetcher == nil || l.leaders.Leads(p) || !l.host.Supports(meta.FeatureRelease6) {
		return co.join(p, guards, 0, co.planned[p])
	}
	f := prefetchedKeys{db: t.DB.Index()}
	for _, key := range t.Keys {
		if len(f.keys) == maxPrefetchedKeys || l.host.Layout().Of(key) != p {
			continue
		}
		args := t.Prefetcher.Request(key)
		if args == nil {
			break
		}
		call := wire.TxCall{Flags: wire.CallNoTouch | wire.CallRepeat, DB: f.db, Node: l.host.Origin(), Args: args}
		f.keys, f.fetches = append(f.keys, key), append(f.fetches, plannedCall{call: call})
	}
	if !co.join(p, guards, 0, f.fetches) {
		return false
	}
	co.heldAs(p).prefetched = f
	return true
}

// readPrefetched returns the reply of a call from a copy, or nil if it must be sent to partition p.
func (co *coordinator) readPrefetched(p int, c *engine.Call) []byte {
	h := co.heldAs(p)
	if h == nil || co.failed() || co.batch.Prefetcher == nil || len(h.deletes.calls) > 0 {
		return nil
	}
	f := &h.prefetched
	if f.stale || f.db != c.DB.Index() || len(f.calls)+len(f.replies) > maxPrefetchedReads {
		return nil
	}
	var fetched []byte
	for i, key := range f.keys {
		if bytes.Equal(key, c.Keys[0]) {
			fetched = f.fetches[i].reply
		}
	}
	reply := co.batch.Prefetcher.Read(c, fetched)
	if reply != nil {
		call := co.log.callOf(c, c.Args)
		f.calls, f.replies = call.Append(f.calls), pack.AppendBytes(f.replies, reply)
	}
	return reply
}

// message starts the next message to a locked partition, with the reads that were answered from copies.
func (co *coordinator) message(what wire.TxOp, h *heldPartition) []byte {
	f := &h.prefetched
	if len(f.calls) > 0 {
		what |= wire.TxCalls
	}
	body := append(wire.TxHead(what, co.id, h.p), f.calls...)
	f.calls, f.stale = nil, true
	return body
}

// confirmReads consumes the results of those reads. If one differs, it fails the attempt and returns false.
func (co *coordinator) confirmReads(h *heldPartition, results *pack.Reader) bool {
	given := pack.Reader{Rest: h.prefetched.replies}
	for h.prefetched.replies = nil; given.More(); {
		results.Uvarint() // the number of changes
		if !bytes.Equal(results.Bytes(), given.Bytes()) {
			co.err, co.copyDiffered = host.ErrNotLogged, true
			return false
		}
	}
	return true
}

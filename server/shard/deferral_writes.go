package shard

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A batch with writes cannot unwind, so its leader measures the replies before it queues the batch.

func hasWrites(b *batch) bool { return b.Has(wire.FlagWrites) }

// measureReplies returns the size that the replies of a batch would have now.
func (pt *partition) measureReplies(b *batch) (size int64) {
	l := pt.log
	r := l.readers.Get().(*reader)
	defer l.readers.Put(r)
	pt.prepare(r, b)
	c := &r.call
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		r.args = wire.ReadArgs(&d, r.args)
		cmd, err := l.host.Table.Resolve(r.args)
		if err != nil || !cmd.ReturnsData(r.args) {
			continue
		}
		c.Keys = cmd.KeysOf(r.args, c.Keys[:0])
		c.DB.LockKeys(c.Keys)
		if size += c.ReplySize(cmd, r.args, c.Keys, b.allowance/int64(2*b.Count+1)); size >= reserve.Slack {
			c.DB.Begin(c.Now, false)
			for _, key := range c.Keys { // the eviction for the reply should prefer other keys
				c.DB.GetForWrite(key)
			}
		}
		c.DB.Unlock()
	}
	r.args, c.Keys = emptied(r.args), emptied(c.Keys)
	return size
}

// defersWrite answers a batch with the size of its replies if they exceed its allowance, and reports whether it did.
func (pt *partition) defersWrite(b *batch) bool {
	if b.allowance == 0 {
		return false
	}
	size := pt.measureReplies(b)
	if size <= b.allowance {
		return false
	}
	b.done(b, host.DeferredError(size))
	return true
}

// reserveReplies waits for the memory of the large replies of deferred writes, on this node and on the nodes that
// will build them. It is released when all calls are answered.
func (f *inflight) reserveReplies(list []*batch) {
	l := f.log
	var bytes int64
	var nodes []cluster.NodeID
	for _, b := range list {
		switch {
		case !hasWrites(b) || b.deferred < reserve.Slack:
		case b.Has(wire.FlagSpeculate): // its log entry and undo records may repeat the reply
			bytes, nodes = bytes+reserve.Replicated.Copies()*b.deferred, append(nodes, l.host.PeersOf(b.p)...)
		default:
			bytes, nodes = bytes+b.deferred, append(nodes, l.leaders.RemoteLeader(b.p))
		}
	}
	if bytes = min(bytes, reserve.Eviction.Of(l.host.Keyspace.MaxMemory())); bytes == 0 {
		return
	}
	slices.Sort(nodes)
	nodes = slices.DeleteFunc(slices.Compact(nodes), func(id cluster.NodeID) bool { return id == "" })
	own, peers := new(reserve.Reservation).Init(l.host.Keyspace.Reservations()), new(host.PeerReservations)
	deadline := time.Now().Add(l.host.MemoryWait())
	own.Acquire(reserve.Need{Bytes: bytes, Deadline: deadline, Expedited: true})
	l.host.AcquireOnPeers(peers, nodes, bytes, 0, deadline)
	blocked, completed := time.AfterFunc(host.RemoteLifetime, own.Release), f.completed
	f.completed = func() {
		blocked.Stop()
		own.Release()
		l.host.ReleasePeers(peers)
		completed()
	}
}

package shard

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The coordinator's reservation covers the memory of a transaction in all of its partitions.

// usageLen is the length of the answer to wire.CallUsage.
const usageLen = 8

// askWithUsage is ask for a message that may end with calls. It also records the memory that they have used.
func (co *coordinator) askWithUsage(h *heldPartition, body []byte) (wire.TxStatus, pack.Reader) {
	if h.local != nil {
		return co.askLocal(h, body)
	}
	l := co.log
	if wire.TxOp(body[0])&wire.TxCalls == 0 || h.ended || l.host.Keyspace.MaxMemory() == 0 || !l.host.Supports(meta.FeatureRelease6) {
		return co.ask(h.p, body)
	}
	status, d := co.ask(h.p, (&wire.TxCall{Flags: wire.CallUsage, Args: [][]byte{nil}}).Append(body))
	if at := len(d.Rest) - usageLen; status == wire.TxDone && at > 0 {
		co.setUsage(h, int64(binary.LittleEndian.Uint64(d.Rest[at:])))
		d.Rest = d.Rest[:at]
	}
	return status, d
}

func (co *coordinator) setUsage(h *heldPartition, bytes int64) {
	co.batch.RemoteMemory += bytes - h.memory
	h.memory = bytes
}

// checkOverdraft refuses a transaction that lacks much memory and has locked most partitions. Locked
// partitions cannot evict, so nothing would repay its overdraft.
func (co *coordinator) checkOverdraft(b *command.Budget) {
	locksMost := co.batch.Wide || 2*(len(co.held)+1) > co.log.host.Layout().Count()
	if locksMost && !co.failed() {
		if limit, overdrawn := b.Overdrawn(); overdrawn {
			co.refusal = command.ErrRollbackMemory(limit)
		}
	}
}

// copyReserver returns the function that reserves memory before c copies values between partitions. It
// returns nil if there is plenty of memory, because measuring the values takes a round trip.
func (co *coordinator) copyReserver(c *engine.Call) func(valueBytes int64) {
	l := co.log
	limit := l.host.Keyspace.MaxMemory()
	if limit == 0 || !l.host.Keyspace.Evicts() || -l.host.Keyspace.Over() > reserve.HalfFull.Of(limit) || !l.host.Supports(meta.FeatureRelease6) {
		return nil
	}
	return c.CoverCopy
}

// onShortage returns what the transaction does when it lacks memory. It cannot unwind if the guards in other
// partitions cannot be renewed, because its own writes would then abort every further attempt.
func (co *coordinator) onShortage() command.Shortage {
	guardedElsewhere := slices.ContainsFunc(co.guards, func(g []engine.Guard) bool { return len(g) > 0 })
	if guardedElsewhere && (co.planned != nil || !co.log.host.Supports(meta.FeatureRelease7)) {
		return command.Overdraw
	}
	return command.Unwind
}

// acquireForTransaction is acquire for a transaction that had locked its home and the other given partitions.
func (l *Log) acquireForTransaction(t *engine.Batch, held *host.PeerReservations, home int, others []*heldPartition) {
	var partitions []int
	bytes, replicated := t.Attempt.Needed()
	if replicated {
		partitions = append(partitions, home)
		for _, h := range others {
			partitions = append(partitions, h.p)
		}
	}
	replicas, reply, deadline := l.host.PeersOf(partitions...), t.Attempt.NeededForReply(), time.Now().Add(l.host.MemoryWait())
	l.host.Acquire(&t.Attempt, held, replicas, bytes/reserve.Replicated.Copies())
	if from := l.senders.nodeOf(t.Origin); from != "" && reply >= reserve.Slack && !slices.Contains(replicas, from) {
		t.Attempt.Blocked(func() { l.host.AcquireOnPeers(held, []cluster.NodeID{from}, reply, 0, deadline) })
	}
}

// senders records the origin of each node that has forwarded a transaction.
type senders struct {
	mu      sync.Mutex
	origins map[cluster.NodeID]uint64
}

func (s *senders) note(node cluster.NodeID, origin uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.origins == nil {
		s.origins = map[cluster.NodeID]uint64{}
	}
	s.origins[node] = origin
}

// nodeOf returns the node with the given origin, or "" if that is this node.
func (s *senders) nodeOf(origin uint64) cluster.NodeID {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, o := range s.origins {
		if o == origin {
			return node
		}
	}
	return ""
}

// acquireBeyondHome reserves memory for large arguments on the nodes that the home's admission does not cover.
func (l *Log) acquireBeyondHome(t *engine.Batch, held *host.PeerReservations, home int, others []int) {
	limit := l.host.Keyspace.MaxMemory()
	if t.Needs < reserve.Slack || t.Needs > reserve.Eviction.Of(limit) {
		return
	}
	covered := l.host.PeersOf(home)
	nodes := slices.DeleteFunc(l.host.PeersOf(others...), func(id cluster.NodeID) bool { return slices.Contains(covered, id) })
	bytes := reserve.Estimate(t.Needs, reserve.Logged|reserve.Stored, limit)
	t.Attempt.Blocked(func() { l.host.AcquireOnPeers(held, nodes, bytes, t.Needs, time.Now().Add(l.host.MemoryWait())) })
}

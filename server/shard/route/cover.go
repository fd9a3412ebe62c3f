package route

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/localread"
)

// The parts of a split read go to as few nodes as possible, because a message costs more than the keys in it. This
// node serves the parts for which it holds read leases. The others go to a cover: a set of nodes that lead their
// partitions or hold leases on them. A part that a holder refuses goes to its leader, and the other parts stand.
//
// Each answer lists the leases of its node, so only a lease that has just ended costs a second round trip. Each request
// lists the leases that the sender has missed, which count as demand there. Sets of partitions are bit masks.

const (
	// leasesKnownFor is how long the leases in an answer are assumed to be renewed.
	leasesKnownFor = 150 * time.Millisecond
	// refusalBackoff is how long a partition is read from its leader after a holder has refused a part.
	refusalBackoff = 100 * time.Millisecond
	// holderTimeout is how long, in ms, a part waits for a holder. It is checked at each tick.
	holderTimeout = 100
)

// holder is another node with replicas.
type holder struct {
	id             cluster.NodeID
	leads, follows uint64
	leases         *knownLeases
}

// knownLeases is what a node has last reported.
type knownLeases struct {
	mask  atomic.Uint64
	until atomic.Int64 // by Cluster.Now
}

func (k *knownLeases) at(now time.Duration) uint64 {
	if int64(now) >= k.until.Load() {
		return 0
	}
	return k.mask.Load()
}

// holders is a topology as masks.
type holders struct {
	topology *cluster.Topology
	local    uint64 // the partitions that this node stores
	others   []holder
}

func (h *holders) find(id cluster.NodeID) int {
	return slices.IndexFunc(h.others, func(n holder) bool { return n.id == id })
}

func (rt *Router) currentHolders() *holders {
	t, old := rt.host.Cluster.Topology(), rt.holders.Load()
	if old != nil && old.topology == t {
		return old
	}
	h := &holders{topology: t}
	for p, part := range t.Partitions[:min(len(t.Partitions), localread.MaxMaskedPartitions)] {
		for _, r := range part.Replicas {
			if r.Node == rt.host.Cluster.ID() {
				h.local |= 1 << p
				continue
			}
			if h.find(r.Node) < 0 {
				n := holder{id: r.Node, leases: new(knownLeases)}
				if old != nil && old.find(r.Node) >= 0 {
					n.leases = old.others[old.find(r.Node)].leases
				}
				h.others = append(h.others, n)
			}
			if n := &h.others[h.find(r.Node)]; r.Node == part.Leader {
				n.leads |= 1 << p
			} else {
				n.follows |= 1 << p
			}
		}
	}
	rt.holders.Store(h)
	return h
}

// share is the message for one node of a cover.
type share struct {
	*holder
	parts  uint64
	missed uint64 // partitions that went to a leader because this node has no lease
}

// chooseCover appends the shares of a small cover of the partitions in open. Only those in leasable may go to followers.
// It picks the node with the most open partitions each time, and breaks ties from the index first on.
func chooseCover(shares []share, nodes []holder, open, leasable uint64, now time.Duration, first int) []share {
	all := open
	for open != 0 {
		var best share
		for i := range nodes {
			n := &nodes[(first+i)%len(nodes)]
			if parts := open & (n.leads | n.follows&leasable&n.leases.at(now)); bits.OnesCount64(parts) > bits.OnesCount64(best.parts) {
				best = share{holder: n, parts: parts}
			}
		}
		if best.parts == 0 {
			break
		}
		shares, open = append(shares, best), open&^best.parts
	}
	var led uint64 // a leader that is asked anyway serves its own partitions, because it never refuses
	for _, s := range shares {
		led |= all & s.leads
	}
	for i := range shares {
		s := &shares[i]
		s.parts = s.parts&^led | all&s.leads
		s.missed = led & leasable & s.follows &^ s.leases.at(now)
	}
	return slices.DeleteFunc(shares, func(s share) bool { return s.parts == 0 })
}

// isLonePart reports whether a batch has nothing but a part that lease holders may serve.
func isLonePart(b *batch) bool { return b.leasable && b.Count == 1 }

// cover serves or sends the batches of f whose leaders are remote, and returns those that are left for forward.
func (rt *Router) cover(f *inflight, list []*batch) (rest []*batch) {
	list = slices.DeleteFunc(list, func(b *batch) bool { return isLonePart(b) && rt.readPartHere(b) })
	if len(list) == 0 || slices.ContainsFunc(list, func(b *batch) bool { return !isLonePart(b) }) {
		return list // a pipeline has a message for most leaders anyway
	}
	var open, leasable uint64
	var byPartition [localread.MaxMaskedPartitions]*batch
	for _, b := range list {
		open, byPartition[b.Partition] = open|1<<b.Partition, b
		if int64(f.began) >= rt.targets[b.Partition].leaderOnlyUntil.Load() {
			leasable |= 1 << b.Partition
		}
	}
	h := rt.currentHolders()
	leasable &^= h.local // the other followers would refuse for the same reason as this one
	for _, s := range chooseCover(make([]share, 0, 8), h.others, open, leasable, f.began, rand.IntN(len(h.others)+1)) {
		message := make([]*batch, 0, bits.OnesCount64(s.parts))
		for parts := s.parts; parts != 0; parts &= parts - 1 {
			p := bits.TrailingZeros64(parts)
			if s.leads&(1<<p) == 0 {
				byPartition[p].check.mode, f.leasedParts = checkLeased, true
			} else if rt.leaders.RemoteLeader(p) != s.id { // it is unresponsive, or the topology has changed
				continue
			}
			message, open = append(message, byPartition[p]), open&^(1<<p)
		}
		if len(message) > 0 {
			rt.call(s.id, message, &leaseExchange{s.missed, s.leases})
		}
	}
	for rest = list[:0]; open != 0; open &= open - 1 {
		rest = append(rest, byPartition[bits.TrailingZeros64(open)])
	}
	return rest
}

// readPartHere answers a batch under this node's lease, if possible.
func (rt *Router) readPartHere(b *batch) bool {
	quiet, ok := rt.readPart(b)
	if ok {
		b.inflight.leasedParts = true
		rt.checkQuiet(b, quiet)
		b.Done(nil)
	}
	return ok
}

// servePart answers a batch that another node has sent to this one as a lease holder.
func (rt *Router) servePart(b *batch) (ok bool) {
	quiet, ok := rt.readPart(b)
	b.check.version, b.check.checked = uint64(quiet), true
	return ok
}

// readPart answers a batch under this node's lease, and returns the duration for checkQuiet.
func (rt *Router) readPart(b *batch) (quiet time.Duration, ok bool) {
	quiet, ok = rt.reads.ReadPart(&b.Request)
	if ok && b.check.strict {
		quiet = rt.unchangedFor(b)
	}
	return quiet, ok
}

// askLeaders sends parts to their leaders after a holder has refused them or has not replied.
func (rt *Router) askLeaders(list ...*batch) {
	for _, b := range list {
		b.check.mode = checkFirst // with the version that was known before the read began
		rt.targets[b.Partition].leaderOnlyUntil.Store(int64(rt.host.Cluster.Now() + refusalBackoff))
	}
	rt.forward(list)
}

// leaseExchange is the addition to a message for a node of a cover. The request ends with missed, and the answer has the
// node's leases before the results of the checks. Both are u64 masks.
type leaseExchange struct {
	missed uint64
	leases *knownLeases
}

// maskSize is the encoded size of a set of partitions.
const maskSize = 8

// readAnswer notes the leases in the answer to a message with n batches.
func (x *leaseExchange) readAnswer(answer []byte, n int, now time.Duration) {
	var mask uint64
	if at := len(answer) - n*checkSize - maskSize; at >= 0 {
		mask = binary.LittleEndian.Uint64(answer[at:])
	}
	x.leases.mask.Store(mask)
	x.leases.until.Store(int64(now + leasesKnownFor))
}

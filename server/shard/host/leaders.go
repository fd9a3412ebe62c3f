package host

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
)

// Leaders tracks which node leads each partition, and the calls to those nodes.
type Leaders struct {
	// Leads reports whether this node leads a partition. The topology may lag behind it.
	Leads func(p int) bool

	host            *Host
	remote          remoteCalls
	withoutMajority []atomic.Int32 // by partition, consecutive ticks without a leader or a reachable majority
	majorityLostAt  []atomic.Int64 // by partition, the first of those ticks, by clock.Steady
	failsSooner     []atomic.Bool  // by partition, whether it is a cache partition that has been founded
}

// NewLeaders returns the leaders of h's partitions.
func NewLeaders(h *Host, leads func(p int) bool) *Leaders {
	n := h.Layout().Limit()
	return &Leaders{
		Leads: leads, host: h,
		withoutMajority: make([]atomic.Int32, n), majorityLostAt: make([]atomic.Int64, n), failsSooner: make([]atomic.Bool, n),
	}
}

// Leader returns the leader of a partition, or "" if none is known.
func (l *Leaders) Leader(p int) cluster.NodeID {
	if l.Leads(p) {
		return l.host.Cluster.ID()
	}
	if t := l.host.Cluster.Topology(); p < len(t.Partitions) {
		return t.Partitions[p].Leader
	}
	return ""
}

// CallParts sends one message to the node that leads the partitions of all parts. If a part ends before the answer
// arrives, ended is called with its index, and answered must ignore it.
func (l *Leaders) CallParts(node cluster.NodeID, kind uint8, body []byte, parts []Part, ended func(i int, err error), answered func([]byte, error)) {
	call := &remoteCall{node: node, parts: parts, end: ended}
	l.remote.begin(call)
	l.host.CallAsync(node, kind, body, func(answer []byte, err error) {
		l.remote.answered(call)
		answered(answer, err)
	})
}

// Ask sends a message to the remote leader of a partition. The channel receives its answer, or nil after a failure.
func (l *Leaders) Ask(p int, kind uint8, body []byte, deadline int64) <-chan []byte {
	result, parts := make(chan []byte, 1), []Part{{Partition: p, Deadline: deadline}}
	node := l.RemoteLeader(p)
	if node == "" {
		result <- nil
		return result
	}
	l.CallParts(node, kind, body, parts, func(int, error) { result <- nil }, func(answer []byte, err error) {
		if err != nil {
			answer = nil
		}
		if !parts[0].Ended {
			result <- Retain(answer)
		}
	})
	return result
}

// remoteCalls lists the unanswered calls to other nodes. A hung or unreachable node keeps its connections open, so each
// part of a call ends when its partition gets another leader, or at its deadline if the node is unresponsive. The part
// may still run there, but its sequence number makes a retry safe. Calls to responsive nodes never time out here.
//
// Nothing is sent to an unresponsive node, so that new requests fail with a known outcome.
type remoteCalls struct {
	mu           sync.Mutex
	first        *remoteCall                             // guarded by mu
	unresponsive atomic.Pointer[map[cluster.NodeID]bool] // nil if all nodes respond
}

// remoteCall is one message. Its answer applies only to the parts that have not ended.
type remoteCall struct {
	node  cluster.NodeID
	parts []Part
	end   func(i int, err error) // called if part i ends before the answer arrives

	begun int64        // ms
	open  int          // guarded by remoteCalls.mu; parts that have not ended
	next  *remoteCall  // guarded by remoteCalls.mu
	link  **remoteCall // guarded by remoteCalls.mu; the list's pointer to this call
}

// Part is the share of one partition in a call to another node.
type Part struct {
	Partition int
	Deadline  int64 // ms, by clock.Steady; 0 for none
	Ended     bool  // guarded by remoteCalls.mu until the answer arrives

	OnFollower bool // the node need not lead, and the part ends at its deadline
}

// probeAfter is how long a call may be unanswered before its node is probed.
const probeAfter = 300 // ms

// begin notes a call that is about to be sent.
func (r *remoteCalls) begin(c *remoteCall) {
	c.open, c.begun = len(c.parts), clock.Steady()
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.next = r.first; c.next != nil {
		c.next.link = &c.next
	}
	r.first, c.link = c, &r.first
}

// answered removes a call from the list. Part.Ended does not change afterwards.
func (r *remoteCalls) answered(c *remoteCall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.open > 0 {
		c.unlink()
	}
}

// unlink is called with remoteCalls.mu held.
func (c *remoteCall) unlink() {
	*c.link = c.next
	if c.next != nil {
		c.next.link = c.link
	}
	c.link, c.next, c.open = nil, nil, 0
}

// overdue ends the parts for which over is true, and returns their callbacks, which must run without mu.
func (r *remoteCalls) overdue(over func(cluster.NodeID, *Part) bool) (ended []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := r.first; c != nil; {
		next, end := c.next, c.end
		for i := range c.parts {
			if part := &c.parts[i]; !part.Ended && over(c.node, part) {
				part.Ended = true
				ended = append(ended, func() { end(i, cluster.ErrUnknown) })
				c.open--
			}
		}
		if c.open == 0 {
			c.unlink()
		}
		c = next
	}
	return ended
}

// awaited returns the nodes with an unanswered call that began no later than since.
func (r *remoteCalls) awaited(since int64) map[cluster.NodeID]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	nodes := map[cluster.NodeID]bool{}
	for c := r.first; c != nil; c = c.next {
		if c.begun <= since {
			nodes[c.node] = true
		}
	}
	return nodes
}

// probe updates and returns the set of unresponsive nodes. They are probed again for as long as they lead a partition.
// The leaders of the cache are always probed, so that the first request after a fault does not have to wait for it.
func (l *Leaders) probe(now int64) (unresponsive map[cluster.NodeID]bool) {
	unresponsive = l.remote.awaited(now - probeAfter)
	if before := l.remote.unresponsive.Load(); before != nil {
		for p := range l.host.Layout().All() {
			if leader := l.Leader(p); (*before)[leader] {
				unresponsive[leader] = true
			}
		}
	}
	for p := range l.host.Layout().Cache().All() {
		if leader := l.RemoteLeader(p); leader != "" {
			unresponsive[leader] = true
		}
	}

	maps.DeleteFunc(unresponsive, func(node cluster.NodeID, _ bool) bool { return l.host.Cluster.Responds(node) })
	if len(unresponsive) == 0 {
		l.remote.unresponsive.Store(nil)
	} else {
		l.remote.unresponsive.Store(&unresponsive)
	}
	return unresponsive
}

// RemoteLeader returns the leader of a partition, or "" if it is this node, unknown or unresponsive.
func (l *Leaders) RemoteLeader(p int) cluster.NodeID {
	node := l.Leader(p)
	if unresponsive := l.remote.unresponsive.Load(); node == l.host.Cluster.ID() || unresponsive != nil && (*unresponsive)[node] {
		return ""
	}
	return node
}

// HasLeader reports whether this node or a responsive other node leads a partition.
func (l *Leaders) HasLeader(p int) bool { return l.Leads(p) || l.RemoteLeader(p) != "" }

// EndOverdue ends the parts whose leader was replaced, and the overdue parts whose leader is unresponsive.
func (l *Leaders) EndOverdue() {
	now := clock.Steady()
	unresponsive := l.probe(now)
	ended := l.remote.overdue(func(node cluster.NodeID, part *Part) bool {
		if part.OnFollower {
			return part.Deadline <= now
		}
		leader := l.Leader(part.Partition)
		hopeless := unresponsive[node] || l.host.Abandoned()
		return leader != "" && leader != node || hopeless && part.Deadline != 0 && (part.Deadline <= now || l.NoMajority(part.Partition))
	})
	for _, end := range ended {
		end()
	}
}

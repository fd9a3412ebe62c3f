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
}

// NewLeaders returns the leaders of h's partitions.
func NewLeaders(h *Host, leads func(p int) bool) *Leaders {
	return &Leaders{Leads: leads, host: h, withoutMajority: make([]atomic.Int32, h.Layout().Count())}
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
	l.host.Cluster.CallAsync(node, kind, body, func(answer []byte, err error) {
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

// remoteCalls are the calls to other nodes whose answers are awaited. A node that hangs, or
// is cut off, keeps its connections and says nothing, so what waits for it does not wait for
// them: each part of a call ends when another node is known to lead its partition, and at its
// deadline if the node does not respond. It may have been handled then, or may still be; its
// number makes it safe to send it again. One that responds is at work, which may take long.
//
// To a node that does not respond nothing is sent: what was not sent surely changes nothing.
type remoteCalls struct {
	mu     sync.Mutex
	first  *remoteCall                             // guarded by mu
	silent atomic.Pointer[map[cluster.NodeID]bool] // nodes that do not respond; nil: none
}

// remoteCall is one of them. Its parts are batches for partitions, or one question. The
// answer counts for the parts that have not ended until then.
type remoteCall struct {
	node  cluster.NodeID
	parts []Part
	end   func(i int, err error) // is told that part i is not awaited any more

	begun      int64       // ms
	open       int         // guarded by remoteCalls.mu; parts that have not ended
	prev, next *remoteCall // guarded by remoteCalls.mu
}

type Part struct {
	Partition int
	Deadline  int64 // ms; 0: none
	Ended     bool  // guarded by remoteCalls.mu until the answer is there
}

// askAfter is how long an answer is awaited before it is looked whether the node responds.
const askAfter = 300 // ms

// begin notes a call that is about to be sent.
func (r *remoteCalls) begin(c *remoteCall) {
	c.open, c.begun = len(c.parts), clock.Steady()
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.next = r.first; c.next != nil {
		c.next.prev = c
	}
	r.first = c
}

// answered takes a call off the list: which parts have not ended is certain from now on.
func (r *remoteCalls) answered(c *remoteCall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.open > 0 {
		r.remove(c)
	}
}

// remove is called with mu held.
func (r *remoteCalls) remove(c *remoteCall) {
	if c.prev != nil {
		c.prev.next = c.next
	} else {
		r.first = c.next
	}
	if c.next != nil {
		c.next.prev = c.prev
	}
	c.prev, c.next, c.open = nil, nil, 0
}

// endedPart is a part that is to be told of its end.
type endedPart struct {
	call *remoteCall
	i    int
}

// overdue ends the parts that over names.
func (r *remoteCalls) overdue(over func(cluster.NodeID, *Part) bool) (ended []endedPart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := r.first; c != nil; {
		next := c.next
		for i := range c.parts {
			if part := &c.parts[i]; !part.Ended && over(c.node, part) {
				part.Ended = true
				ended = append(ended, endedPart{c, i})
				c.open--
			}
		}
		if c.open == 0 {
			r.remove(c)
		}
		c = next
	}
	return ended
}

// awaited lists the nodes whose answers are awaited since a time.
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

// probe finds out which nodes do not respond, of those that have not answered for a while. It
// looks at these again as long as they lead anything.
func (l *Leaders) probe(now int64) (silent map[cluster.NodeID]bool) {
	silent = l.remote.awaited(now - askAfter)
	if before := l.remote.silent.Load(); before != nil {
		for p := range l.host.Layout().Count() {
			if leader := l.Leader(p); (*before)[leader] {
				silent[leader] = true
			}
		}
	}
	maps.DeleteFunc(silent, func(node cluster.NodeID, _ bool) bool { return l.host.Cluster.Responds(node) })
	if len(silent) == 0 {
		l.remote.silent.Store(nil)
	} else {
		l.remote.silent.Store(&silent)
	}
	return silent
}

// RemoteLeader is the other node that leads a partition; "": none is known to, or it does not
// respond.
func (l *Leaders) RemoteLeader(p int) cluster.NodeID {
	node := l.Leader(p)
	if silent := l.remote.silent.Load(); node == l.host.Cluster.ID() || silent != nil && (*silent)[node] {
		return ""
	}
	return node
}

// HasLeader reports whether this node or a responsive other node leads a partition.
func (l *Leaders) HasLeader(p int) bool { return l.Leads(p) || l.RemoteLeader(p) != "" }

// EndOverdue ends what waits for nodes that were replaced, or for too long for one that does
// not respond.
func (l *Leaders) EndOverdue() {
	now := clock.Steady()
	silent := l.probe(now)
	ended := l.remote.overdue(func(node cluster.NodeID, part *Part) bool {
		leader := l.Leader(part.Partition)
		hopeless := silent[node] || l.host.Abandoned()
		return leader != "" && leader != node || hopeless && part.Deadline != 0 && (part.Deadline <= now || l.NoMajority(part.Partition))
	})
	for _, e := range ended {
		e.call.end(e.i, cluster.ErrUnknown)
	}
}

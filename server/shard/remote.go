package shard

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
)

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
	moved  chan struct{}                           // a partition may have another leader
	silent atomic.Pointer[map[cluster.NodeID]bool] // nodes that do not respond; nil: none
}

// remoteCall is one of them. Its parts are batches for partitions, or one question. The
// answer counts for the parts that have not ended until then.
type remoteCall struct {
	node  cluster.NodeID
	parts []remotePart
	end   func(i int, err error) // is told that part i is not awaited any more

	begun      int64       // ms
	open       int         // guarded by remoteCalls.mu; parts that have not ended
	prev, next *remoteCall // guarded by remoteCalls.mu
}

type remotePart struct {
	p        int
	deadline int64 // ms; 0: none
	ended    bool  // guarded by remoteCalls.mu until the answer is there
}

// handoverGrace is how long a node may still answer for a partition that another leads: one
// that has handed it over does, and then knows what a repetition may not (see replyCache).
const handoverGrace = 50 * time.Millisecond

// askAfter is how long an answer is awaited before it is looked whether the node responds.
const askAfter = 300 // ms

// begin notes a call that is about to be sent.
func (r *remoteCalls) begin(c *remoteCall) {
	c.open, c.begun = len(c.parts), nowMs()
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
func (r *remoteCalls) overdue(over func(cluster.NodeID, *remotePart) bool) (ended []endedPart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := r.first; c != nil; {
		next := c.next
		for i := range c.parts {
			if part := &c.parts[i]; !part.ended && over(c.node, part) {
				part.ended = true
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
func (l *Log) probe(now int64) (silent map[cluster.NodeID]bool) {
	silent = l.remote.awaited(now - askAfter)
	if before := l.remote.silent.Load(); before != nil {
		for p := range l.parts {
			if leader := l.leader(p); (*before)[leader] {
				silent[leader] = true
			}
		}
	}
	for node := range silent { // order: each by itself
		if l.cluster.Responds(node) {
			delete(silent, node)
		}
	}
	if len(silent) == 0 {
		l.remote.silent.Store(nil)
	} else {
		l.remote.silent.Store(&silent)
	}
	return silent
}

// remoteLeader is the other node that leads a partition; "": none is known to, or it does not
// respond.
func (l *Log) remoteLeader(p int) cluster.NodeID {
	node := l.leader(p)
	if silent := l.remote.silent.Load(); node == l.cluster.ID() || silent != nil && (*silent)[node] {
		return ""
	}
	return node
}

// hasLeader reports whether this node or a responsive other node leads a partition.
func (l *Log) hasLeader(p int) bool { return l.leads(p) || l.remoteLeader(p) != "" }

// endRemote ends what waits for nodes that were replaced, or for too long for one that does
// not respond.
func (l *Log) endRemote() {
	now := nowMs()
	for p := range l.parts { // before others give them their numbers back
		l.endUnnumbered(p, now)
	}
	silent := l.probe(now)
	ended := l.remote.overdue(func(node cluster.NodeID, part *remotePart) bool {
		leader := l.leader(part.p)
		hopeless := silent[node] || l.retries.abandoned.Load()
		return leader != "" && leader != node || hopeless && part.deadline != 0 && (part.deadline <= now || l.noMajority(part.p))
	})
	for _, e := range ended {
		e.call.end(e.i, cluster.ErrUnknown)
	}
}

// endUnnumbered refuses the overdue batches that wait for a sequence number while their partition has no leader.
func (l *Log) endUnnumbered(p int, now int64) {
	if l.hasLeader(p) && !l.retries.abandoned.Load() {
		return
	}
	if l.noMajority(p) {
		now = math.MaxInt64
	}
	for _, b := range append(l.parts[p].sequencer.takeOverdue(now), l.parts[p].transactions.takeOverdue(now)...) {
		l.fail(b, errDown)
	}
}

// watchLeaders ends what waits for a node soon after another is known to lead.
func (l *Log) watchLeaders() {
	for {
		select {
		case <-l.quit:
			return
		case <-l.remote.moved:
		}
		select {
		case <-l.quit:
			return
		case <-time.After(handoverGrace):
			l.endRemote()
		}
	}
}

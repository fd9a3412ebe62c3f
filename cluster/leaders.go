package cluster

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
)

// leadership says who leads a partition. Of two, the one of the later epoch and
// term is right; within a term there is one leader, or none known yet.
type leadership struct {
	epoch, term uint64
	node        NodeID
}

func (l leadership) newer(than leadership) bool {
	if l.epoch != than.epoch {
		return l.epoch > than.epoch
	}
	return l.term > than.term
}

// leaderTable is what this node has heard of leaders: from the replicas it
// hosts, from announcements, and from tables that nodes pass on in turn.
type leaderTable struct {
	mu    sync.Mutex
	known map[int]leadership // guarded by mu
	over  map[int]leadership // guarded by mu; the last that its leader gave up: in that term nobody leads again

	electedAt atomic.Pointer[time.Time] // when this node last became a leader, or nil

	greeted map[NodeID]uint64 // the reconcile loop's own; incarnations that were told what is led here
	passed  int               // the report loop's own; how often the table was passed on
}

func newLeaderTable() *leaderTable {
	return &leaderTable{known: map[int]leadership{}, over: map[int]leadership{}, greeted: map[NodeID]uint64{}}
}

// set takes in what was heard and says whether it was news.
func (t *leaderTable) set(p int, l leadership) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	have := t.known[p]
	if l == have || have.newer(l) || l.node != "" && t.over[p].term > 0 && !l.newer(t.over[p]) {
		return false
	}
	t.known[p] = l
	return true
}

// end takes in that a leader has given up and says whether that was news.
func (t *leaderTable) end(p int, epoch, term uint64) bool {
	l := leadership{epoch: epoch, term: term}
	t.mu.Lock()
	if l.newer(t.over[p]) {
		t.over[p] = l
	}
	t.mu.Unlock()
	return t.set(p, l)
}

func (t *leaderTable) get(p int) leadership {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known[p]
}

// all tells whether a leader is known of each of so many partitions.
func (t *leaderTable) all(partitions int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range partitions {
		if t.known[p].node == "" {
			return false
		}
	}
	return true
}

// encode writes all that is known and has a leader; of a node: what that one leads.
func (t *leaderTable) encode(of NodeID) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	var b []byte
	for p, l := range t.known {
		if l.node != "" && (of == "" || of == l.node) {
			b = appendLeadership(b, p, l)
		}
	}
	return b
}

func appendLeadership(b []byte, p int, l leadership) []byte {
	b = binary.AppendUvarint(b, uint64(p))
	b = binary.AppendUvarint(b, l.epoch)
	b = binary.AppendUvarint(b, l.term)
	return pack.AppendBytes(b, string(l.node))
}

// readLeadership reads one record; ok is false at the end or when it is malformed.
func readLeadership(r *pack.Reader) (p int, l leadership, ok bool) {
	at := r.Uvarint()
	l = leadership{r.Uvarint(), r.Uvarint(), NodeID(r.Bytes())}
	return int(at), l, !r.Bad && at < 1<<16
}

// announce tells every member that this node leads p.
func (n *Node) announce(p int, epoch, term uint64) {
	l := leadership{epoch, term, n.me.Node}
	if n.leaders.set(p, l) {
		n.reconcileSoon()
	}
	now := time.Now()
	n.leaders.electedAt.Store(&now)
	n.reportNow()
	message := appendLeadership(nil, p, l)
	for _, peer := range n.peers() {
		n.bus.Cast(peer, kindLeads, message)
	}
}

// resign tells every member of partitions that this node led and that have had no leader
// since. Who follows is announced; that nobody does is known here alone.
func (n *Node) resign() {
	var message []byte
	n.each(func(r *replica) {
		term := r.ledIn.Load()
		if leader, _ := r.group.Leader(); leader != "" || term == 0 || r.ledUntil.Load() == 0 {
			return
		}
		if n.leaders.end(r.p, r.epoch, term) {
			n.reconcileSoon()
		}
		message = appendLeadership(message, r.p, leadership{epoch: r.epoch, term: term})
	})
	for _, peer := range n.peers() {
		if message != nil {
			n.bus.Cast(peer, kindLeads, message)
		}
	}
}

func (n *Node) serveLeads(r bus.Request) { n.hearLeaders(r.Body) }

// hearLeaders takes in a table, or a part of one.
func (n *Node) hearLeaders(table []byte) {
	news := false
	for body := (pack.Reader{Rest: table}); body.More(); {
		p, l, ok := readLeadership(&body)
		if !ok {
			break
		}
		if l.node == "" {
			news = n.leaders.end(p, l.epoch, l.term) || news
		} else {
			news = n.leaders.set(p, l) || news
		}
	}
	if news {
		n.reconcileSoon()
	}
}

// askWhoLeads has members asked, a few at a time, until a leader of each partition is
// known or all have answered. It is done when this start of the node has become a
// member: the greetings of others come when they know that it is one, which an idle
// follower of the meta group learns by a heartbeat, and may be lost.
func (n *Node) askWhoLeads() {
	n.background.Go(func() {
		for few := range slices.Chunk(n.peers(), 3) {
			n.askSomeWhoLeads(few)
			if n.ctx.Err() != nil || n.leaders.all(len(n.Meta().Partitions)) {
				return
			}
		}
	})
}

func (n *Node) askSomeWhoLeads(peers []NodeID) {
	ctx, cancel := context.WithTimeout(n.ctx, 2*n.options.Heartbeat)
	defer cancel()
	var asked sync.WaitGroup
	for _, peer := range peers {
		asked.Go(func() {
			if table, err := n.bus.Call(ctx, peer, kindWhoLeads, nil); err == nil {
				n.hearLeaders(table)
			}
		})
	}
	asked.Wait()
}

// sendLeadersToNew tells members that have just started what this node leads: they have heard no
// announcement, and their clients would wait for one.
func (n *Node) sendLeadersToNew(s *meta.State) {
	for id, m := range s.Nodes {
		if n.leaders.greeted[id] == m.Incarnation {
			continue
		}
		n.leaders.greeted[id] = m.Incarnation
		n.reportNow() // the planner needs current sizes before it moves replicas to the member
		if led := n.leaders.encode(n.me.Node); led != nil && id != n.me.Node {
			n.bus.Cast(id, kindLeads, led)
		}
	}
}

// passLeadersOn sends the whole table to one peer, so that what was lost arrives in
// the end.
func (n *Node) passLeadersOn() {
	if peers := n.peers(); len(peers) > 0 {
		n.bus.Cast(peerInTurn(peers, n.me.Node, n.leaders.passed), kindLeads, n.leaders.encode(""))
		n.leaders.passed++
	}
}

// peerInTurn goes round the peers, from the one that follows me. With random ones a node might be left out for long.
func peerInTurn(peers []NodeID, me NodeID, turn int) NodeID {
	slices.Sort(peers)
	first, _ := slices.BinarySearch(peers, me)
	return peers[(first+turn)%len(peers)]
}

// peers are the other members.
func (n *Node) peers() []NodeID {
	var ids []NodeID
	for id := range n.Meta().Nodes {
		if id != n.me.Node {
			ids = append(ids, id)
		}
	}
	return ids
}

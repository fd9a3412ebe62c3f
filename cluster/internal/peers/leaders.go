package peers

import (
	"context"
	"encoding/binary"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
)

// leadership says who leads a partition. Of two, the one of the later epoch and
// term is right; within a term there is one leader, or none known yet.
type leadership struct {
	epoch, term uint64
	node        meta.NodeID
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

	greeted map[meta.NodeID]uint64 // the reconcile loop's own; incarnations that were told what is led here
	passed  int                    // the report loop's own; how often the table was passed on
}

func newLeaderTable() *leaderTable {
	return &leaderTable{known: map[int]leadership{}, over: map[int]leadership{}, greeted: map[meta.NodeID]uint64{}}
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

// all tells whether a leader is known of each of the partitions.
func (t *leaderTable) all(partitions iter.Seq[int]) bool {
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
func (t *leaderTable) encode(of meta.NodeID) []byte {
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
	l = leadership{r.Uvarint(), r.Uvarint(), meta.NodeID(r.Bytes())}
	return int(at), l, !r.Bad && at < 1<<16
}

// Announce tells every member that this node leads p.
func (d *Directory) Announce(p int, epoch, term uint64) {
	l := leadership{epoch, term, d.me.Node}
	if d.leaders.set(p, l) {
		d.proc.ReconcileSoon()
	}
	now := time.Now()
	d.leaders.electedAt.Store(&now)
	d.proc.ReportNow()
	message := appendLeadership(nil, p, l)
	for _, peer := range d.metadata.Peers() {
		d.proc.Bus().Cast(peer, wire.KindLeads, message)
	}
}

// EndedTerm is a term in which this node has led a partition and no longer does.
type EndedTerm struct {
	Partition   int
	Epoch, Term uint64
}

// AnnounceEnds tells every member that nobody leads in these terms.
func (d *Directory) AnnounceEnds(ended []EndedTerm) {
	var message []byte
	for _, e := range ended {
		if d.leaders.end(e.Partition, e.Epoch, e.Term) {
			d.proc.ReconcileSoon()
		}
		message = appendLeadership(message, e.Partition, leadership{epoch: e.Epoch, term: e.Term})
	}
	for _, peer := range d.metadata.Peers() {
		if message != nil {
			d.proc.Bus().Cast(peer, wire.KindLeads, message)
		}
	}
}

// NoteLeader records the leader that the local replica of p sees, or "" for none. The known leader stays
// if other nodes relay calls to it, because then only this node's link to it is cut.
func (d *Directory) NoteLeader(p int, epoch, term uint64, node meta.NodeID) {
	was := d.leaders.get(p).node
	if node == "" && d.proc.Bus().Relays(was) {
		return
	}
	if d.leaders.set(p, leadership{epoch, term, node}) {
		d.proc.ReconcileSoon()
	}
	if node == "" && d.proc.Bus().Relays(was) { // since just now
		d.AskWhoLeads()
	}
}

// LeaderOf returns the last known leader of p, or "", and its epoch. Unlike Topology, it is never delayed.
func (d *Directory) LeaderOf(p int) (leader meta.NodeID, epoch uint64) {
	l := d.leaders.get(p)
	return l.node, l.epoch
}

// ElectedWithin reports whether this node has become the leader of a partition within the given time.
func (d *Directory) ElectedWithin(period time.Duration) bool {
	at := d.leaders.electedAt.Load()
	return at != nil && time.Since(*at) < period
}

func (d *Directory) serveLeads(r bus.Request) { d.hearLeaders(r.Body) }

// hearLeaders takes in a table, or a part of one.
func (d *Directory) hearLeaders(table []byte) {
	news := false
	for body := (pack.Reader{Rest: table}); body.More(); {
		p, l, ok := readLeadership(&body)
		if !ok {
			break
		}
		if l.node == "" {
			news = d.leaders.end(p, l.epoch, l.term) || news
		} else {
			news = d.leaders.set(p, l) || news
		}
	}
	if news {
		d.proc.ReconcileSoon()
	}
}

// AskWhoLeads has members asked, a few at a time, until a leader of each partition is
// known or all have answered. It is done when this start of the node has become a
// member: the greetings of others come when they know that it is one, which an idle
// follower of the meta group learns by a heartbeat, and may be lost.
func (d *Directory) AskWhoLeads() {
	d.proc.Go(func() {
		for few := range slices.Chunk(d.metadata.Peers(), 3) {
			d.askSomeWhoLeads(few)
			if d.proc.Context().Err() != nil || d.leaders.all(d.metadata.Meta().Layout().All()) {
				return
			}
		}
	})
}

func (d *Directory) askSomeWhoLeads(peers []meta.NodeID) {
	ctx, cancel := context.WithTimeout(d.proc.Context(), 2*d.options.Heartbeat)
	defer cancel()
	var asked sync.WaitGroup
	for _, peer := range peers {
		asked.Go(func() {
			if table, err := d.proc.Bus().Call(ctx, peer, wire.KindWhoLeads, nil); err == nil {
				d.hearLeaders(table)
			}
		})
	}
	asked.Wait()
}

// SendLeadersToNew tells members that have just started what this node leads: they have heard no
// announcement, and their clients would wait for one.
func (d *Directory) SendLeadersToNew(s *meta.State) {
	for id, m := range s.Nodes {
		if d.leaders.greeted[id] == m.Incarnation {
			continue
		}
		d.leaders.greeted[id] = m.Incarnation
		d.proc.ReportNow() // the planner needs current sizes before it moves replicas to the member
		if led := d.leaders.encode(d.me.Node); led != nil && id != d.me.Node {
			d.proc.Bus().Cast(id, wire.KindLeads, led)
		}
	}
}

// PassLeadersOn sends the whole table to one peer, so that what was lost arrives in
// the end.
func (d *Directory) PassLeadersOn() {
	if peers := d.metadata.Peers(); len(peers) > 0 {
		d.proc.Bus().Cast(peerInTurn(peers, d.me.Node, d.leaders.passed), wire.KindLeads, d.leaders.encode(""))
		d.leaders.passed++
	}
}

// peerInTurn goes round the peers, from the one that follows me. With random ones a node might be left out for long.
func peerInTurn(peers []meta.NodeID, me meta.NodeID, turn int) meta.NodeID {
	slices.Sort(peers)
	first, _ := slices.BinarySearch(peers, me)
	return peers[(first+turn)%len(peers)]
}

package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// A node that leaves must know that the others are a majority without it, not as
// the table has it but as they answer now, and that they do not leave, too. So
// it asks each of them, after it has made up its mind, in rounds:
//
//   - one that stays counts. Should it make up its mind later it asks in turn, and
//     learns of this node;
//   - of two that leave the smaller id goes first. The larger one counts as there,
//     and its own round, whose answers are older than this node's wish, is void;
//   - one that has decided to go does not count.
//
// If all members leave or are down, as when a whole cluster is shut down, no node can take
// anything over, so the node exits immediately. The data on disk is there at the next start.

const (
	// stopWindow is the longest gap between two shutdowns that count as one stop.
	stopWindow = 10 * time.Second
	// fullStopPatience is how long a node waits for unreachable members while others are stopping too.
	fullStopPatience = 2 * time.Second
	// endPatience is how long a node that exits waits for the members to acknowledge announceEnd.
	endPatience = 200 * time.Millisecond
)

// departure is what a node on its way out has come to.
type departure struct {
	progress  atomic.Int64 // see Node.DrainProgress
	redundant atomic.Bool  // see Node.Redundant
	timeout   atomic.Int64 // see Node.SetDrainTimeout

	mu      sync.Mutex // guards what follows
	leaving bool
	decided bool // it goes now
	round   uint64
	others  map[NodeID]bool      // that leave or have left, and were not heard to stay since
	askedAt map[NodeID]time.Time // when each member last asked to leave
	ended   map[NodeID]uint64    // the lineages that members have given up; see announceEnd
}

// The stages of a departure, as they are told.
const (
	staying = iota
	leaving
	gone
)

func (d *departure) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leaving = true
}

// enter begins a round.
func (d *departure) enter() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.round++
	return d.round
}

// decide ends a round with the decision to go, unless it became void.
func (d *departure) decide(round uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.decided = d.decided || d.round == round
	return d.decided
}

func (d *departure) hasDecided() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.decided
}

// noteRequest records that a member is asking to leave now.
func (d *departure) noteRequest(by NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.askedAt == nil {
		d.askedAt = map[NodeID]time.Time{}
	}
	d.askedAt[by] = time.Now()
}

// noteEnd records that the replicas of a member's lineage will never run again.
func (d *departure) noteEnd(node NodeID, lineage uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended == nil {
		d.ended = map[NodeID]uint64{}
	}
	d.ended[node] = lineage
}

func (d *departure) endedLineages() map[NodeID]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.ended)
}

// leftSince returns the nodes that asked to leave after t.
func (d *departure) leftSince(t time.Time) (nodes []NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, at := range d.askedAt { // order: used as a set
		if at.After(t) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// asked answers one that leaves; if that one goes first, the present round is void.
func (d *departure) asked(by NodeID, first bool) (stage uint8) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hear(by, leaving)
	switch {
	case d.decided:
		return gone
	case !d.leaving:
		return staying
	case first:
		d.round++
	}
	return leaving
}

// hear notes whether another node leaves. mu is held.
func (d *departure) hear(node NodeID, stage uint8) {
	if d.others == nil {
		d.others = map[NodeID]bool{}
	}
	d.others[node] = stage != staying
}

// notLeaving returns the given nodes without those that leave or have left.
func (d *departure) notLeaving(nodes []NodeID) []NodeID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(nodes), func(id NodeID) bool { return d.others[id] })
}

// untilAllLeave returns a context that ends with errAllLeave when all other members are
// found to leave too, or to be down. stop is to be called in any case.
func (n *Node) untilAllLeave(ctx context.Context) (until context.Context, stop func()) {
	until, end := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		began := time.Now()
		lastAnswer := began
		nobodyStays := func() bool {
			rest := n.departure.notLeaving(n.metadata.Peers())
			if slices.ContainsFunc(rest, func(id NodeID) bool { return n.answers(until, id) }) {
				lastAnswer = time.Now()
				return false
			}
			// A node that is stopped on its own waits longer, because restarting nodes may need its data.
			patience := stopWindow
			if len(n.departure.leftSince(began.Add(-stopWindow))) > 0 {
				patience = fullStopPatience
			}
			return len(n.metadata.Peers()) > 0 && (len(rest) == 0 || time.Since(lastAnswer) >= patience)
		}
		n.hearStopped()
		n.present(until) // tells the others that this node leaves
		for until.Err() == nil {
			if nobodyStays() {
				n.present(until) // one that has come back says so
				if nobodyStays() {
					end(errAllLeave)
				}
			}
			select {
			case <-until.Done():
			case <-time.After(drainStep):
			}
		}
	}()
	return until, func() { end(nil); <-done }
}

// hearStopped counts the stopped members as leaving. They may have exited before this node started.
func (n *Node) hearStopped() {
	n.departure.mu.Lock()
	defer n.departure.mu.Unlock()
	for _, id := range n.metadata.Peers() {
		if n.Meta().IsStopped(id) {
			n.departure.hear(id, leaving)
		}
	}
}

var errAllLeave = errors.New("cannot transfer leadership, because all members are shutting down")

// serveLeave answers a node that wants to leave: whether this one stays, and since when
// its data is there. A request with a body comes from announceEnd.
func (n *Node) serveLeave(r bus.Request) {
	if len(r.Body) == 8 {
		n.departure.noteEnd(r.From, binary.LittleEndian.Uint64(r.Body))
		r.Reply(nil)
		return
	}
	if n.Meta().Nodes[r.From] != nil {
		n.departure.noteRequest(r.From)
	}
	stage := n.departure.asked(r.From, r.From < n.me.Node)
	r.Reply(binary.LittleEndian.AppendUint64([]byte{stage}, n.proc.Lineage()))
}

// leave decides to go if the others suffice; else it says what is in the way.
func (n *Node) leave(ctx context.Context) string {
	round := n.departure.enter()
	there := n.present(ctx)
	if why := n.quorumAtRisk(there, n.Meta()); why != "" { // replicas may have moved while present waited for a node that is down
		return why
	}
	if !n.departure.decide(round) {
		return "another node is about to shut down"
	}
	peers := slices.DeleteFunc(slices.Clone(n.metadata.Peers()), n.Meta().IsReplaced)
	n.departure.redundant.Store(len(n.departure.notLeaving(peers)) == len(peers) && quorum.Redundant(n.Meta(), n.me.Node, there))
	return ""
}

// Redundant reports whether Drain has found that no other member is stopping, and that the others
// keep all of this node's data with a majority. Each of them that stops later knows that this node has gone.
func (n *Node) Redundant() bool { return n.departure.redundant.Load() }

// announceEnd tells the members that this node has skipped its save, after it has closed its replicas.
// A member that saves later can then prove that no majority ran on without it.
func (n *Node) announceEnd() {
	if !n.Redundant() || n.Feature() < meta.FeatureRelease12 || n.replicas.WAL() != nil || replicas.HasSavedReplicas(n.me.Dir()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), endPatience)
	defer cancel()
	var told sync.WaitGroup
	for _, peer := range n.metadata.Peers() {
		told.Go(func() {
			n.proc.Bus().Call(ctx, peer, wire.KindLeave, binary.LittleEndian.AppendUint64(nil, n.proc.Lineage())) //nolint:errcheck // that member then lacks the proof
		})
	}
	told.Wait()
}

// quorumAtRisk describes a group that has no quorum without this node, or returns "".
func (n *Node) quorumAtRisk(there map[NodeID]uint64, s *meta.State) string {
	return cmp.Or(quorum.Short(s, n.me.Node, there), quorum.ShortOfVotes(n.metadata.Electorate(), n.me.Node, there))
}

// present are the lineages of the members that will be there when this node is gone.
func (n *Node) present(ctx context.Context) map[NodeID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, accountPatience)
	defer cancel()
	var mu sync.Mutex
	there := map[NodeID]uint64{}
	var asked sync.WaitGroup
	for _, peer := range n.metadata.Peers() {
		asked.Go(func() {
			b, err := n.proc.Bus().Call(ctx, peer, wire.KindLeave, nil)
			if err != nil || len(b) != 9 {
				return
			}
			n.departure.mu.Lock()
			n.departure.hear(peer, b[0])
			n.departure.mu.Unlock()
			if b[0] == gone || b[0] == leaving && peer < n.me.Node {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			there[peer] = binary.LittleEndian.Uint64(b[1:])
		})
	}
	asked.Wait()
	return there
}

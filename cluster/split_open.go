package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file makes the Machine follow the layout in the metadata, and opens the children after a split.
// The reconcile loop calls it.

// inheritance is a child's state in the Machine.
type inheritance struct {
	generation uint64
	seed       group.Seed
	saved      bool // it comes from a saved replica, so the child may have gone on without it
}

// hasLayoutOf reports whether the Machine has the partitions and rules of s. Only then may s be published.
func (n *Node) hasLayoutOf(s *meta.State) bool {
	return n.split.rulesVersion.Load() == s.Colocation.Version && (s.Split == nil || int(n.split.partitions.Load()) == len(s.Partitions))
}

// followLayout gives the Machine the partitions and rules of s. It returns false if that must be retried.
func (n *Node) followLayout(s *meta.State) bool {
	if !n.followColocation(s.Colocation) {
		return false
	}
	if !n.hasLayoutOf(s) {
		if !n.changeLayout(s) {
			return false
		}
		n.split.partitions.Store(int32(len(s.Partitions)))
	}
	n.followAttempt(s)
	return true
}

func (n *Node) changeLayout(s *meta.State) bool {
	n.split.mu.Lock()
	defer n.split.mu.Unlock()
	if parent := n.replicaOf(0); parent != nil {
		n.splitReplica(s, parent)
	} else if !n.recoverChildren(s) {
		return false
	}
	n.setUnsplit(s.CanSplit()) //nolint:errcheck // the Machine is empty, or has been split above
	return true
}

func (n *Node) setUnsplit(unsplit bool) error {
	if n.split.unsplit == unsplit {
		return nil
	}
	n.split.unsplit = unsplit
	return n.options.Splitter.SetUnsplit(unsplit)
}

// splitReplica closes the parent, and leaves its keys in the Machine for the children.
func (n *Node) splitReplica(s *meta.State, parent *replica) {
	n.places(s)[0].open.Store(nil)
	err := errors.Join(parent.group.Retire(), n.setUnsplit(false))
	switch {
	case parent.generation != s.Split.Parent(n.me.Node): // it had already been moved away
		n.dropAll()
		n.forget(0, parent.generation)
	case err != nil:
		n.log.Warn("cannot split this node's replica; resyncing from peers", "error", err)
		n.dropAll()
	default:
		n.bequeath(s, false)
	}
}

func (n *Node) dropAll() {
	for p := range layout.SplitCount {
		n.options.Machine.Drop(p)
	}
}

// bequeath records that the Machine holds the initial state of all children.
func (n *Node) bequeath(s *meta.State, saved bool) {
	for p := range n.places(s) {
		n.places(s)[p].inherited = &inheritance{generation: s.Split.Child(p, n.me.Node), seed: seedOf(s.Split), saved: saved}
	}
}

func seedOf(x *meta.Split) group.Seed { return group.Seed{Term: x.Term, Index: x.Index} }

// openChild opens a replica on its inherited state. It returns false if the metadata no longer wants that replica.
// After a disk error it keeps the state for another try, because all nodes may have failed alike.
func (n *Node) openChild(p int, place *replicaPlace, part *meta.Partition, want *meta.Replica) bool {
	state := place.inherited
	if want == nil || want.Generation != state.generation {
		place.inherited, place.newest = nil, max(place.newest, state.generation)
		n.options.Machine.Drop(p)
		n.forget(p, state.generation)
		return false
	}
	r := &replica{node: n, p: p, epoch: part.Epoch, generation: want.Generation}
	r.resumed.Store(state.saved)
	if err := r.start(*want, part, &state.seed, nil); err != nil {
		n.log.Error("cannot open a replica", "partition", p, "error", err)
		return true
	}
	place.inherited, place.newest = nil, want.Generation
	place.open.Store(r)
	return true
}

// settleSplit completes a split after the children have been opened.
func (n *Node) settleSplit(s *meta.State) {
	if s.SplitEpoch() == 0 || !n.swept {
		return
	}
	if !n.split.opened.Swap(true) {
		if s.Split.Leader == n.me.Node && n.Topology().Partition(0).Leader == "" {
			n.loop(func() { n.leadChildren(s.Split) })
		}
		n.loop(n.resumeAfterSplit)
	}
	if !n.split.settled && !n.childrenNeedParent(s) {
		n.split.settled = n.deleteParent(s)
	}
}

// leadChildren starts the first elections as soon as the other replicas can vote.
func (n *Node) leadChildren(x *meta.Split) {
	ctx, cancel := context.WithTimeout(n.ctx, n.options.Heartbeat)
	defer cancel()
	var nodes []NodeID
	for _, r := range x.Parents {
		nodes = append(nodes, r.Node)
	}
	if _, err := n.askAllToSplit(ctx, nodes, splitRequest{Step: stepOpened}); err != nil {
		return // the election timeouts take over
	}
	n.each(func(r *replica) { r.group.CampaignFirst(ctx) }) //nolint:errcheck // likewise
}

// resumeAfterSplit ends the pause when all children have leaders, so that no client is told of an outage.
func (n *Node) resumeAfterSplit() {
	ctx, cancel := context.WithTimeout(n.ctx, splitTimeout)
	defer cancel()
	pollEvery(ctx, splitPoll, func() bool { //nolint:errcheck // after a timeout, requests wait for their own leaders
		return !slices.ContainsFunc(n.Topology().Partitions, func(p Partition) bool { return p.Leader == "" })
	})
	x := &n.split
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.paused.number == 0 || x.paused.move {
		return
	}
	n.endPause()
	n.log.Info("the partition was split", "partitions", layout.SplitCount, "paused", time.Since(x.pausedAt).Round(time.Millisecond).String())
}

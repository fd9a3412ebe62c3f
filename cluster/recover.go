package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/internal/errtext"
)

// MetaEnd tells what this node's log of the metadata ends with: of several
// survivors the one with the largest (term, index) is the one to recover from.
func (t *metadata) MetaEnd() (term, index uint64) {
	if g := t.group.Load(); g != nil {
		return g.End()
	}
	return 0, 0
}

// Recover is an operator's last resort when a majority of the meta group's
// voters is gone for good: this node's copy of the metadata becomes the metadata, and
// the nodes named are given up. It must be run on one node only, and only when
// those nodes will never come back: whatever they alone knew is lost. Partitions
// that have lost their majority with them go on from the most complete copy that is left.
func (n *Node) Recover(ctx context.Context, lost []NodeID) error {
	g := n.metadata.raftGroup()
	s := n.StoredMeta()
	if g == nil || !s.Born() {
		return fmt.Errorf("this node has no cluster metadata to recover from; run %s", remedy.RecoverElsewhere)
	}
	voters, _ := n.metadata.metaMembers() // a removed node may still be one
	for _, id := range lost {
		if id == n.me.Node || s.Nodes[id] == nil && !slices.Contains(voters, id) {
			return errtext.Reword(meta.ErrNoNode, "cannot declare %s lost: no such node among the other members of the cluster", id)
		}
	}
	for len(lost) > 0 {
		if err := n.leadMetaAlone(ctx, g, lost); err != nil {
			return fmt.Errorf("cannot recover the cluster metadata: %w", err)
		}
		err := n.metadata.proposeMeta(ctx, meta.Command{Kind: meta.GiveUp, ID: lost[0]})
		switch {
		case err == nil, errors.Is(err, meta.ErrStale), errors.Is(err, meta.ErrNoNode): // or it was given up before
			lost = lost[1:]
		case ctx.Err() == nil && (errors.Is(err, ErrUnknown) || errors.Is(err, ErrNotLeader)):
			// The leader had not noticed yet that its majority is gone.
			n.proc.sleepOrStop(20 * time.Millisecond)
		default:
			return fmt.Errorf("recovery stopped while removing node %s: %w", lost[0], err)
		}
	}
	return nil
}

// leadMetaAlone makes this node the only voter of the meta group if that has no leader, and
// waits until it has one.
func (n *Node) leadMetaAlone(ctx context.Context, g *group.Group, lost []NodeID) error {
	if n.leaderless(ctx) {
		n.log.Warn("giving up on the lost nodes; recovering the cluster metadata from this node's copy", "given up", lost)
		if err := g.ForceConfiguration([]group.ServerID{metaServer(n.me.Node, n.me.Disk)}); err != nil {
			return err
		}
	}
	for n.metadata.leader() == "" {
		select {
		case <-ctx.Done():
			return errtext.Reword(errNoMetaLeader, "no leader was elected in time. Run cached recover again")
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// leaderless says, once it is clear, whether the meta group has no leader: one
// that is known from before may be gone.
func (n *Node) leaderless(ctx context.Context) bool {
	for ctx.Err() == nil {
		leader := n.metadata.leader()
		if leader == "" {
			return true
		}
		if n.Answers(leader) {
			return false
		}
		n.proc.sleepOrStop(20 * time.Millisecond)
	}
	return false
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/internal/errtext"
)

// Recover is an operator's last resort when a majority of the meta group's
// voters is gone for good: this node's copy of the metadata becomes the metadata, and
// the nodes named are given up. It must be run on one node only, and only when
// those nodes will never come back: whatever they alone knew is lost. Partitions
// that have lost their majority with them go on from the most complete copy that is left.
func (n *Node) Recover(ctx context.Context, lost []NodeID) error {
	g := n.metadata.Group()
	s := n.StoredMeta()
	if g == nil || !s.Born() {
		return fmt.Errorf("this node has no cluster metadata to recover from; run %s", remedy.RecoverElsewhere)
	}
	voters, _ := n.metadata.MetaMembers() // a removed node may still be one
	for _, id := range lost {
		if id == n.me.Node || s.Nodes[id] == nil && !slices.Contains(voters, id) {
			return errtext.Reword(meta.ErrNoNode, "cannot declare %s lost: no such node among the other members of the cluster", id)
		}
	}
	for len(lost) > 0 {
		if err := n.leadMetaAlone(ctx, g, lost); err != nil {
			return fmt.Errorf("cannot recover the cluster metadata: %w", err)
		}
		err := n.metadata.CommitMeta(ctx, meta.Command{Kind: meta.GiveUp, ID: lost[0]})
		switch {
		case err == nil, errors.Is(err, meta.ErrStale), errors.Is(err, meta.ErrNoNode): // or it was given up before
			lost = lost[1:]
		case ctx.Err() == nil && (errors.Is(err, ErrUnknown) || errors.Is(err, ErrNotLeader)):
			// The leader had not noticed yet that its majority is gone.
			n.proc.SleepOrStop(20 * time.Millisecond)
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
		if err := g.ForceConfiguration([]group.ServerID{wire.MetaServer(n.me.Node, n.me.Disk)}); err != nil {
			return err
		}
	}
	for n.metadata.Leader() == "" {
		select {
		case <-ctx.Done():
			return errtext.Reword(metagroup.ErrNoMetaLeader, "no leader was elected in time. Run cached recover again")
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// leaderless says, once it is clear, whether the meta group has no leader: one
// that is known from before may be gone.
func (n *Node) leaderless(ctx context.Context) bool {
	for ctx.Err() == nil {
		leader := n.metadata.Leader()
		if leader == "" {
			return true
		}
		if n.Answers(leader) {
			return false
		}
		n.proc.SleepOrStop(20 * time.Millisecond)
	}
	return false
}

// A partition waits for an operator if its only surviving replicas were saved at a shutdown, at the user's request.
// Using them could bring back old values, and starting empty would destroy the last copy.

// rejoinPoll is how often RecoverSaved checks whether the restarted nodes have rejoined.
const rejoinPoll = 20 * time.Millisecond

// RecoverSaved recreates the partitions of which only saved replicas survive. With keep, each
// starts from its most complete saved replica. Otherwise it starts empty.
//
// Status reports such a partition as soon as the restarted nodes respond, but the metadata group accepts
// its recovery only after they have rejoined. RecoverSaved waits for that until ctx ends.
func (n *Node) RecoverSaved(ctx context.Context, keep bool) error {
	asking, cancel := context.WithTimeout(ctx, accountPatience)
	defer cancel()
	accounts, _ := n.accounts(asking, n.StoredMeta())
	for {
		waiting := len(savedRecoveries(status.AfterRejoins(n.StoredMeta(), accounts), accounts, keep))
		if waiting == 0 {
			return errors.New("no partition is waiting to be recovered from saved data")
		}
		if batch := savedRecoveries(n.Meta(), accounts, keep); len(batch) >= waiting {
			if err := n.metadata.CommitMeta(ctx, meta.Command{Kind: meta.Many, Batch: batch}); err != nil {
				return fmt.Errorf("recover --saved failed: %w", err)
			}
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.New("nothing was recovered, because a restarted node has not rejoined the cluster yet. Check cached status, then run the command again")
		case <-time.After(rejoinPoll):
		}
	}
}

// savedRecoveries returns a command for each partition of which only saved replicas survive.
func savedRecoveries(s *meta.State, accounts map[NodeID]status.Account, keep bool) (batch []meta.Command) {
	desired := placement.Desired(s)
	for p, part := range s.DurablePartitions() {
		c := meta.Command{Kind: meta.Recreate, Partition: p, Epoch: part.Epoch, LogEnds: status.LogEnds(accounts, p, part.Epoch)}
		switch best := s.SavedCopy(part, c.LogEnds); {
		case best == nil:
			continue
		case keep:
			c.Table, c.ID, c.Generation = [][]NodeID{{best.Node}}, best.Node, best.Generation
			c.Why = "the only surviving replica was saved at a shutdown, and an operator kept it"
		default:
			c.Table, c.Discard = [][]NodeID{desired[p]}, true
			c.Why = "the only surviving replica was saved at a shutdown, and an operator discarded it"
		}
		batch = append(batch, c)
	}
	return batch
}

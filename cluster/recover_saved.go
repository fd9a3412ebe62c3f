package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/remedy"
)

// A partition waits for an operator if its only surviving replicas were saved at a shutdown.
// Using them could bring back old values, and starting empty would destroy the last copy.

var (
	keepSaved    = remedy.Cached("recover", "--saved", "keep")
	discardSaved = remedy.Cached("recover", "--saved", "discard")
	savedRemedy  = fmt.Sprintf("to use the saved keys, which may have old values, run %s. To restart these partitions empty, run %s", keepSaved, discardSaved)
)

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
		waiting := len(savedRecoveries(afterRejoins(n.StoredMeta(), accounts), accounts, keep))
		if waiting == 0 {
			return errors.New("no partition is waiting to be recovered from saved data")
		}
		if batch := savedRecoveries(n.Meta(), accounts, keep); len(batch) >= waiting {
			if err := n.metadata.proposeMeta(ctx, meta.Command{Kind: meta.Many, Batch: batch}); err != nil {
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
func savedRecoveries(s *meta.State, accounts map[NodeID]nodeAccount, keep bool) (batch []meta.Command) {
	desired := placement.Desired(s)
	for p, part := range s.Partitions {
		c := meta.Command{Kind: meta.Recreate, Partition: p, Epoch: part.Epoch, LogEnds: logEnds(accounts, p, part.Epoch)}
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

// logEnds collects the reports of the leaderless replicas of one partition.
func logEnds(accounts map[NodeID]nodeAccount, p int, epoch uint64) (ends []meta.LogEnd) {
	for _, a := range accounts { // order: used as a set
		for _, r := range a.LogEnds {
			if r.Partition == p && r.Epoch == epoch {
				ends = append(ends, r.LogEnd)
			}
		}
	}
	return ends
}

func (g *statusBuilder) judgeSaved() {
	var waiting []int
	for _, p := range g.out.Partitions {
		if p.OnlySaved {
			waiting = append(waiting, p.ID)
		}
	}
	if len(waiting) > 0 {
		g.out.Commands = append(g.out.Commands, keepSaved, discardSaved)
		g.problem(true, savedRemedy, "%d of %d partitions are unavailable (%s), because their only surviving replicas were saved at a shutdown and may lack later writes",
			len(waiting), g.out.Count, ranges(waiting))
	}
}

// warnOfSaved logs once that a saved replica on this node is the last copy of its partition.
func (h *replicaHost) warnOfSaved() {
	s := h.metadata.Meta()
	h.each(func(r *replica) {
		if !h.warnedOfSaved && r.mayBeOutdated() && s.SavedCopy(s.Partition(r.p), []meta.LogEnd{r.reportLeaderless().LogEnd}) != nil {
			h.warnedOfSaved = true
			h.log.Warn("some partitions are unavailable, because the keys that they saved at shutdown may be outdated. Do not kill -9 this node: it has loaded these keys and deleted their files", "remedy", savedRemedy)
		}
	})
}

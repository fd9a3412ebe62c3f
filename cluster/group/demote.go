package group

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

// Demote turns a voter into a learner, which keeps its log. A leader does not demote itself.
// See AddLearner for prev and the results.
func (g *Group) Demote(ctx context.Context, id ServerID, prev uint64) (uint64, error) {
	return g.step(ctx, prev, func(c Configuration) error {
		if s, there := c.Find(id); !there || !s.Voter {
			return errtext.Reword(ErrStep, "the replica is not a voting member")
		}
		if id == g.opts.Local {
			return errtext.Reword(ErrStep, "that replica is still the leader")
		}
		return nil
	}, func(prev uint64) raft.IndexFuture {
		return g.raft().DemoteVoter(raft.ServerID(id), prev, stepWait)
	})
}

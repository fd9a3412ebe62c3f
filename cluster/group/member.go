package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

// stepWait is how long a step waits for the change before it to be committed.
const stepWait = 2 * time.Second

// Configuration returns the last committed configuration that was applied here.
func (g *Group) Configuration() Configuration {
	if c := g.applier.publicConfig.Load(); c != nil {
		return *c
	}
	return Configuration{}
}

// Latest returns the newest configuration in this replica's log, committed or
// not; its Index is 0 if the entry is not in memory any more.
func (g *Group) Latest() Configuration {
	c := publish(0, g.raft().GetConfiguration().Configuration())
	committed := g.Configuration()
	c.Index = g.log.lastConfiguration()
	if c.Index == 0 && slices.Equal(c.Servers, committed.Servers) {
		c.Index = committed.Index
	}
	return c
}

// Find returns the server of that id.
func (c Configuration) Find(id ServerID) (Server, bool) {
	for _, s := range c.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return Server{}, false
}

// AddLearner adds a server without a vote. Each step is made only if prev is
// the index of the configuration (0: the one that is in force), and returns the
// index of the new one once it is committed. ErrNotLeader, ErrChanged,
// ErrLagging, ErrStep: surely not made; ErrUnknown: perhaps.
func (g *Group) AddLearner(ctx context.Context, id ServerID, prev uint64) (uint64, error) {
	return g.step(ctx, prev, func(c Configuration) error {
		if _, there := c.Find(id); there {
			return errtext.Reword(ErrStep, "the replica has already been added")
		}
		return nil
	}, func(prev uint64) raft.IndexFuture {
		return g.raft().AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), prev, stepWait)
	})
}

// Promote gives a caught-up learner a vote; ErrLagging if it is not.
func (g *Group) Promote(ctx context.Context, id ServerID, prev uint64) (uint64, error) {
	return g.step(ctx, prev, func(c Configuration) error {
		s, there := c.Find(id)
		if !there {
			return errtext.Reword(ErrStep, "the replica is not a member of the Raft group")
		}
		if s.Voter {
			return errtext.Reword(ErrStep, "the replica is already a voting member")
		}
		for _, p := range g.Progress() {
			if p.ID == id && p.CaughtUp {
				return nil
			}
		}
		return ErrLagging
	}, func(prev uint64) raft.IndexFuture {
		return g.raft().AddVoter(raft.ServerID(id), raft.ServerAddress(id), prev, stepWait)
	})
}

// Remove removes a server. A leader does not remove itself: TransferLeadership first.
func (g *Group) Remove(ctx context.Context, id ServerID, prev uint64) (uint64, error) {
	return g.step(ctx, prev, func(c Configuration) error {
		if _, there := c.Find(id); !there {
			return errtext.Reword(ErrStep, "the replica is not a member of the Raft group")
		}
		if id == g.opts.Local {
			return errtext.Reword(ErrStep, "that replica is still the leader")
		}
		return nil
	}, func(prev uint64) raft.IndexFuture {
		return g.raft().RemoveServer(raft.ServerID(id), prev, stepWait)
	})
}

// step makes one change of the configuration. The lease rests until it is
// committed or leadership is lost, even if the caller waits no longer.
func (g *Group) step(ctx context.Context, prev uint64, allowed func(Configuration) error, change func(prev uint64) raft.IndexFuture) (uint64, error) {
	term := g.Leads()
	if term == 0 {
		return 0, g.notLeading()
	}
	if g.handing.Load() {
		return 0, errtext.Classify(ErrNotLeader, errHanding)
	}
	c := g.Configuration()
	if prev != 0 && prev != c.Index {
		return 0, ErrChanged
	}
	if err := allowed(c); err != nil {
		return 0, err
	}
	type end struct {
		index uint64
		err   error
	}
	ended := make(chan end, 1)
	defer g.awaitRevocation()()
	if !g.current(term) {
		return 0, g.notLeading()
	}
	g.lease.suspend()
	go func() {
		future := change(c.Index)
		err := awaitFuture(future, g.stopped)
		g.lease.resume(term)
		if err != nil {
			ended <- end{err: stepOutcome(err)}
			return
		}
		ended <- end{index: future.Index()}
	}()
	select {
	case e := <-ended:
		return e.index, e.err
	case <-ctx.Done():
		return 0, errtext.Classify(ErrUnknown, errtext.WaitingFor("the change to commit; it may still take effect", ctx.Err()))
	case <-g.stopped:
		return 0, ErrUnknown
	}
}

func stepOutcome(err error) error {
	switch {
	case errors.Is(err, raft.ErrEnqueueTimeout), strings.HasPrefix(err.Error(), "configuration changed since"):
		return ErrChanged
	case outcome(err) == ErrNotLeader:
		return ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return ErrUnknown
	}
	return fmt.Errorf("%w: %w", ErrStep, err)
}

// Candidacy says when a replica campaigns.
type Candidacy int32

const (
	// Always is how a replica begins.
	Always Candidacy = iota
	// LastResort is for one that is about to go, or should not lead: only after nobody has led for long, as
	// may be when no other replica that lives has the whole log.
	LastResort
	// Never is for one that must not lead.
	Never
	// Reluctant is for an unhealthy replica. It campaigns like LastResort, but accepts a leadership transfer.
	Reluctant
)

func (c Candidacy) acceptsTransfer() bool { return c == Always || c == Reluctant }

// SetCandidacy says when this replica campaigns from now on. It does not end a
// leadership: TransferLeadership does.
func (g *Group) SetCandidacy(when Candidacy) { g.candidacy.Store(int32(when)) }

// isCandidate tells whether this replica may ask for votes now.
func (g *Group) isCandidate() bool {
	if g.witness.Load() {
		return false
	}
	switch Candidacy(g.candidacy.Load()) {
	case Always:
		return true
	case Reluctant:
		if told := g.voteLease.toldToCampaign(); told != 0 && told+1 == g.Term() {
			return true
		}
		fallthrough
	case LastResort:
		return min(g.opts.Now()-g.voteLease.lastHeard(), time.Since(g.leadership.began)) > lastResortAfter*g.opts.Timings.Election
	}
	return false
}

// lastResortAfter is how many election timeouts the others have to elect one of theirs.
const lastResortAfter = 4

package group

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

// arbiter is the candidate for which a replica votes when it reserves a term. No server has this name.
const arbiter = "arbiter"

var errTakeOver = errors.New("failover did not complete")

// TakeOver removes a fenced voter without its consent, and starts an election. The survivors, which
// include this replica, become the voters. The caller must have established that every possible
// quorum contains a survivor; see ../ARBITRATION.md. TakeOver reports false and no error if the
// fenced replica is no longer a voter. It can be retried after an error.
func (g *Group) TakeOver(ctx context.Context, fenced ServerID, survivors []ServerID) (bool, error) {
	return g.takeOver(ctx, fenced, survivors, nil)
}

// TakeOverAndKeep is TakeOver that keeps the fenced replica as a learner. That replica may vote again later, so a late
// call must have no effect. It therefore fails unless this replica's log still ends with the given term and index.
func (g *Group) TakeOverAndKeep(ctx context.Context, fenced ServerID, survivors []ServerID, term, index uint64) (bool, error) {
	return g.takeOver(ctx, fenced, survivors, &position{term: term, index: index})
}

// takeOver keeps the fenced replica if keepAt is not nil.
func (g *Group) takeOver(ctx context.Context, fenced ServerID, survivors []ServerID, keepAt *position) (bool, error) {
	var end position
	outdated := func() bool {
		end.term, end.index = g.End()
		return end.index == 0 || keepAt != nil && end != *keepAt
	}

	if !g.takingOver.CompareAndSwap(false, true) {
		return false, errtext.Reword(errTakeOver, "a failover is already in progress")
	}
	defer g.takingOver.Store(false)
	if !slices.Contains(g.voters(), fenced) {
		return false, nil
	}
	if !slices.Contains(survivors, g.opts.Local) || !g.isCandidate() || outdated() {
		return false, errMayNot
	}
	term, err := g.reserveTerm(ctx)
	if err != nil || !slices.Contains(g.voters(), fenced) { // the log could change until the vote
		return false, err
	}
	if outdated() {
		return false, errMayNot
	}
	if err := g.collectVotes(term, end, survivors); err != nil {
		return false, err
	}
	for g.voteLease.holds(g.opts.Now()) || g.HasReadLeases() {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(probeBackoff):
		}
	}
	if err := g.appendConfiguration(ctx, term, end, g.configurationWithout(fenced, survivors, keepAt != nil)); err != nil {
		return false, err
	}
	if len(survivors) > 1 {
		g.voteLease.noteTimeoutNow(term) // no lease exists in a reserved term
	}
	return true, g.campaignNow(ctx)
}

// reserveTerm moves this replica to the next term and spends its vote, so that it rejects all
// earlier leaders and supports no candidate in that term.
func (g *Group) reserveTerm(ctx context.Context) (uint64, error) {
	request := &raft.RequestVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(arbiter)},
		Term:      g.Term() + 1, LastLogTerm: math.MaxUint64, LeadershipTransfer: true,
	}
	reply, err := g.wire.callSelf(ctx, request)
	if err != nil {
		return 0, err
	}
	if !reply.(*raft.RequestVoteResponse).Granted {
		return 0, errtext.Reword(errTakeOver, "the election could not be started")
	}
	return request.Term, nil
}

// collectVotes asks the other survivors for their votes. They check their logs and vote leases as in any election.
func (g *Group) collectVotes(term uint64, end position, survivors []ServerID) error {
	for _, id := range survivors {
		if id == g.opts.Local {
			continue
		}
		request := &raft.RequestVoteRequest{RPCHeader: g.wire.header(), Term: term, LastLogTerm: end.term, LastLogIndex: end.index}
		var reply raft.RequestVoteResponse
		if err := g.wire.RequestVote(raft.ServerID(id), raft.ServerAddress(id), request, &reply); err != nil {
			return errtext.Classify(errTakeOver, err)
		}
		if !reply.Granted {
			return errtext.Reword(errTakeOver, "node %s voted against the failover", id.node())
		}
	}
	return nil
}

// configurationWithout returns a configuration in which the survivors vote. It keeps the other learners, and with keep
// makes the fenced replica one of them.
func (g *Group) configurationWithout(fenced ServerID, survivors []ServerID, keep bool) (c raft.Configuration) {
	for _, id := range survivors {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	for _, s := range g.raft().GetConfiguration().Configuration().Servers {
		if id := ServerID(s.ID); s.Suffrage != raft.Voter && id != fenced && !slices.Contains(survivors, id) {
			c.Servers = append(c.Servers, s)
		}
	}
	if keep {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(fenced), Address: raft.ServerAddress(fenced), Suffrage: raft.Nonvoter})
	}
	return c
}

// appendConfiguration appends c after end, as the leader of the reserved term would.
func (g *Group) appendConfiguration(ctx context.Context, term uint64, end position, c raft.Configuration) error {
	reply, err := g.wire.callSelf(ctx, &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      term, PrevLogEntry: end.index, PrevLogTerm: end.term,
		Entries: []*raft.Log{{Index: end.index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}},
	})
	if err == nil && !reply.(*raft.AppendEntriesResponse).Success {
		return errtext.Reword(errTakeOver, "the failover could not be recorded in the Raft log")
	}
	return err
}

// campaignNow makes this replica a candidate without waiting for a timeout.
func (g *Group) campaignNow(ctx context.Context) error {
	_, err := g.wire.callSelf(ctx, &raft.TimeoutNowRequest{RPCHeader: g.wire.header()})
	return err
}

// callSelf passes a request directly to this replica's Raft instance, and returns the response.
func (w *wire) callSelf(ctx context.Context, request any) (any, error) {
	if w.muted() || !w.group.ready() {
		return nil, errMuted
	}
	var inbox chan<- raft.RPC = w.pumped
	if t, ok := w.Transport.(interface{ Inbox() chan<- raft.RPC }); ok {
		inbox = t.Inbox()
	}
	replies := make(chan raft.RPCResponse, 1)
	for {
		select {
		case inbox <- raft.RPC{Command: request, RespChan: replies}:
			inbox = nil
		case reply := <-replies:
			return reply.Response, reply.Error
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-w.stop:
			return nil, ErrClosed
		}
	}
}

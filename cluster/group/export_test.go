package group

import (
	"time"

	"github.com/hashicorp/raft"
)

// HearOfLoss is Raft's word that leadership was lost.
func (g *Group) HearOfLoss() { g.leadership.lost() }

// Counted is how far Raft itself knows that entries are committed.
func (g *Group) Counted() uint64 { return g.raft().CommitIndex() }

// ShutDownUnheard ends Raft while nobody can take its word that leadership was lost.
func (g *Group) ShutDownUnheard() error {
	g.leadership.mu.Lock()
	defer g.leadership.mu.Unlock()
	return g.raft().Shutdown().Error()
}

// TermOf is the term of an entry of the log.
func (g *Group) TermOf(index uint64) uint64 { return g.log.termAt(index) }

// TakeSnapshotTurn has the node's durable groups wait with their snapshots until done is called.
func (b *Budget) TakeSnapshotTurn() (done func()) {
	b.snapshot <- struct{}{}
	return func() { <-b.snapshot }
}

// Committed is how far entries are committed, as this replica knows and tells followers.
func (g *Group) Committed() uint64 { return g.committed() }

// RaftContact is when a follower's Raft heard of its leader last.
func (g *Group) RaftContact() time.Time { return g.raft().LastContact() }

// LeaseUntil is when the leader lease ends.
func (g *Group) LeaseUntil() time.Duration { return time.Duration(g.lease.until.Load()) }

// MayVoteForItself reports whether no promise keeps the replica from campaigning.
func (g *Group) MayVoteForItself() bool { return !g.forbidsVote(g.opts.Local, g.Term()+1, false) }

// StopFastPath stops the fast path until the next heartbeat.
func (g *Group) StopFastPath() { g.fastPath.stop(g.Term()) }

// SendTimeoutNow sends only the last message of a hand-over.
func (g *Group) SendTimeoutNow(to ServerID) error {
	request := raft.TimeoutNowRequest{RPCHeader: g.wire.header()}
	return g.wire.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &request, &raft.TimeoutNowResponse{})
}

// OrderTakeOver runs only the last step of a hand-over.
func (g *Group) OrderTakeOver(to ServerID) error { return g.orderTakeOver(g.Leads(), to) }

// AddGroups makes a budget behave as if more groups shared it.
func (b *Budget) AddGroups(n int64) { b.groups.Add(n) }

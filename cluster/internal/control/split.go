package control

import (
	"context"
	"errors"
	"slices"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/layout"
)

// This file coordinates a split. cluster/SPLIT.md has the protocol and its safety argument.

// CheckSplit returns the reason why a kind cannot be split now, or nil. It asks every member.
func (co *Coordinator) CheckSplit(ctx context.Context, kind layout.Kind) error {
	s := co.metadata.Meta()
	if err := s.CheckSplit(kind); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	_, err := co.replicas.AskAllToSplit(ctx, s.NodeIDs(), replicas.SplitRequest{Step: replicas.StepCheck, Kind: kind})
	return err
}

// Split makes one attempt to split the only partition of a kind. Any member can call it. After ErrUnknown, the
// metadata shows the outcome. After any other error, this attempt has changed nothing.
func (co *Coordinator) Split(ctx context.Context, kind layout.Kind) error {
	return co.splitPartition(ctx, kind, true)
}

// ColocateAndSplit adds colocation rules, and then splits the durable partition. The rules stay if only the split fails.
func (co *Coordinator) ColocateAndSplit(ctx context.Context, rules ...string) error {
	if len(rules) == 0 {
		return co.Split(ctx, layout.Durable)
	}
	if err := co.CheckSplit(ctx, layout.Durable); err != nil {
		return err
	}
	plan, err := co.Colocate(ctx, rules...)
	if err != nil {
		return err
	}
	return co.splitPartition(ctx, layout.Durable, !plan.Changes)
}

// splitPartition implements Split. mayGather is false if the measured transactions predate the colocation rules.
func (co *Coordinator) splitPartition(ctx context.Context, kind layout.Kind, mayGather bool) error {
	if err := co.CheckSplit(ctx, kind); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	r := replicas.SplitRequest{Kind: kind, Attempt: co.metadata.Meta().SplitOf(kind).Attempt + 1}
	if err := co.metadata.CommitMeta(ctx, meta.Command{Kind: meta.BeginSplit, Attempt: r.Attempt, Cache: kind == layout.Cache}); err != nil {
		return err
	}
	commit, err := co.prepareSplit(ctx, r, mayGather)
	if err == nil {
		err = co.metadata.CommitMeta(ctx, commit)
	}
	if err != nil {
		co.replicas.Abort(r)
	}
	return err
}

// prepareSplit pauses and seals all members, and returns the command that commits the attempt.
func (co *Coordinator) prepareSplit(ctx context.Context, r replicas.SplitRequest, mayGather bool) (commit meta.Command, err error) {
	s := co.metadata.Meta()
	members, leader := s.NodeIDs(), co.peers.Topology().Partition(s.SplitOf(r.Kind).First).Leader
	if leader == "" {
		return commit, errors.New("the partition has no leader")
	}
	if _, err = co.replicas.AskAllToSplit(ctx, members, r.At(replicas.StepPause)); err != nil {
		return commit, err
	}
	first, err := co.replicas.AskToSplit(ctx, leader, r.At(replicas.StepSeal))
	if err != nil {
		return commit, err
	}
	others := slices.DeleteFunc(members, func(id meta.NodeID) bool { return id == leader })
	r.Index = first.End.Index
	answers, err := co.replicas.AskAllToSplit(ctx, others, r.At(replicas.StepSeal))
	commit = meta.Command{Kind: meta.CommitSplit, Attempt: r.Attempt, Cache: r.Kind == layout.Cache, ID: leader}
	var transactions float64
	for _, a := range slices.Insert(answers, 0, first) {
		commit.LogEnds, transactions = append(commit.LogEnds, a.End), transactions+a.Transactions
	}
	if mayGather && transactions >= placement.GatherRate { // the leaders would be spread, only to gather again
		commit.Anchors = slices.Repeat([]meta.NodeID{leader}, layout.SplitCount)
	}
	return commit, err
}

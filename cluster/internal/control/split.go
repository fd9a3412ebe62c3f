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

// CheckSplit returns the reason why the cluster cannot be split now, or nil. It asks every member.
func (co *Coordinator) CheckSplit(ctx context.Context) error {
	s := co.metadata.Meta()
	if err := s.CheckSplit(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	_, err := co.replicas.AskAllToSplit(ctx, s.NodeIDs(), replicas.SplitRequest{Step: replicas.StepCheck})
	return err
}

// Split makes one attempt to split the cluster's only partition. Any member can call it. After ErrUnknown, the
// metadata shows the outcome. After any other error, this attempt has changed nothing.
func (co *Coordinator) Split(ctx context.Context) error { return co.splitPartition(ctx, true) }

// ColocateAndSplit adds colocation rules, and then calls Split. The rules stay if only the split fails.
func (co *Coordinator) ColocateAndSplit(ctx context.Context, rules ...string) error {
	if len(rules) == 0 {
		return co.Split(ctx)
	}
	if err := co.CheckSplit(ctx); err != nil {
		return err
	}
	plan, err := co.Colocate(ctx, rules...)
	if err != nil {
		return err
	}
	return co.splitPartition(ctx, !plan.Changes)
}

// splitPartition implements Split. mayGather is false if the measured transactions predate the colocation rules.
func (co *Coordinator) splitPartition(ctx context.Context, mayGather bool) error {
	if err := co.CheckSplit(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	attempt := co.metadata.Meta().Split.Attempt + 1
	if err := co.metadata.CommitMeta(ctx, meta.Command{Kind: meta.BeginSplit, Attempt: attempt}); err != nil {
		return err
	}
	commit, err := co.prepareSplit(ctx, attempt, mayGather)
	if err == nil {
		err = co.metadata.CommitMeta(ctx, commit)
	}
	if err != nil {
		co.replicas.Abort(replicas.SplitRequest{Attempt: attempt})
	}
	return err
}

// prepareSplit pauses and seals all members, and returns the command that commits the attempt.
func (co *Coordinator) prepareSplit(ctx context.Context, attempt uint64, mayGather bool) (commit meta.Command, err error) {
	members, leader := co.metadata.Meta().NodeIDs(), co.peers.Topology().Partition(0).Leader
	if leader == "" {
		return commit, errors.New("the partition has no leader")
	}
	if _, err = co.replicas.AskAllToSplit(ctx, members, replicas.SplitRequest{Step: replicas.StepPause, Attempt: attempt}); err != nil {
		return commit, err
	}
	first, err := co.replicas.AskToSplit(ctx, leader, replicas.SplitRequest{Step: replicas.StepSeal, Attempt: attempt})
	if err != nil {
		return commit, err
	}
	others := slices.DeleteFunc(members, func(id meta.NodeID) bool { return id == leader })
	answers, err := co.replicas.AskAllToSplit(ctx, others, replicas.SplitRequest{Step: replicas.StepSeal, Attempt: attempt, Index: first.End.Index})
	commit = meta.Command{Kind: meta.CommitSplit, Attempt: attempt, ID: leader}
	var transactions float64
	for _, a := range slices.Insert(answers, 0, first) {
		commit.LogEnds, transactions = append(commit.LogEnds, a.End), transactions+a.Transactions
	}
	if mayGather && transactions >= placement.GatherRate { // the leaders would be spread, only to gather again
		commit.Anchors = slices.Repeat([]meta.NodeID{leader}, layout.SplitCount)
	}
	return commit, err
}

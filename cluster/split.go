package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/layout"
)

// This file coordinates a split. SPLIT.md has the protocol and its safety argument.

// Splitter is the part of a node that depends on the number of partitions. Its Machine starts with layout.SplitCount
// partitions. Only CheckSplit may be called concurrently with another method.
type Splitter interface {
	// CheckSplit returns the reason why a split must wait, or nil. It is called again after Seal.
	CheckSplit() error
	// Pause suspends new commands until Resume, and waits for those in progress.
	Pause(ctx context.Context) error
	// Seal refuses the requests of other nodes until Resume or SetUnsplit, and waits for those in progress.
	Seal(ctx context.Context) error
	// Resume undoes Pause and Seal, whether or not they have succeeded.
	Resume()
	// SetUnsplit gives an empty Machine one partition, or splits that partition. No replica is open. After an error,
	// the layout has changed too, but the partitions must be dropped.
	SetUnsplit(unsplit bool) error
}

const (
	// drainTimeout is how long a node may take to finish its commands, and then to seal its replica.
	drainTimeout = 500 * time.Millisecond
	// splitTimeout is how long an attempt may stay undecided.
	splitTimeout = 2 * time.Second
	splitPoll    = time.Millisecond
)

// CheckSplit returns the reason why the cluster cannot be split now, or nil. It asks every member.
func (co *coordinator) CheckSplit(ctx context.Context) error {
	s := co.metadata.Meta()
	if err := s.CheckSplit(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	_, err := co.replicas.askAllToSplit(ctx, s.NodeIDs(), splitRequest{Step: stepCheck})
	return err
}

// Split makes one attempt to split the cluster's only partition. Any member can call it. After ErrUnknown, the
// metadata shows the outcome. After any other error, this attempt has changed nothing.
func (co *coordinator) Split(ctx context.Context) error { return co.splitPartition(ctx, true) }

// ColocateAndSplit adds colocation rules, and then calls Split. The rules stay if only the split fails.
func (co *coordinator) ColocateAndSplit(ctx context.Context, rules ...string) error {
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
func (co *coordinator) splitPartition(ctx context.Context, mayGather bool) error {
	if err := co.CheckSplit(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	attempt := co.metadata.Meta().Split.Attempt + 1
	if err := co.metadata.proposeMeta(ctx, meta.Command{Kind: meta.BeginSplit, Attempt: attempt}); err != nil {
		return err
	}
	commit, err := co.prepareSplit(ctx, attempt, mayGather)
	if err == nil {
		err = co.metadata.proposeMeta(ctx, commit)
	}
	if err != nil {
		co.replicas.abort(splitRequest{Attempt: attempt})
	}
	return err
}

// prepareSplit pauses and seals all members, and returns the command that commits the attempt.
func (co *coordinator) prepareSplit(ctx context.Context, attempt uint64, mayGather bool) (commit meta.Command, err error) {
	members, leader := co.metadata.Meta().NodeIDs(), co.peers.Topology().Partition(0).Leader
	if leader == "" {
		return commit, errors.New("the partition has no leader")
	}
	if _, err = co.replicas.askAllToSplit(ctx, members, splitRequest{Step: stepPause, Attempt: attempt}); err != nil {
		return commit, err
	}
	first, err := co.replicas.askToSplit(ctx, leader, splitRequest{Step: stepSeal, Attempt: attempt})
	if err != nil {
		return commit, err
	}
	others := slices.DeleteFunc(members, func(id NodeID) bool { return id == leader })
	answers, err := co.replicas.askAllToSplit(ctx, others, splitRequest{Step: stepSeal, Attempt: attempt, Index: first.End.Index})
	commit = meta.Command{Kind: meta.CommitSplit, Attempt: attempt, ID: leader}
	var transactions float64
	for _, a := range slices.Insert(answers, 0, first) {
		commit.LogEnds, transactions = append(commit.LogEnds, a.End), transactions+a.Transactions
	}
	if mayGather && transactions >= placement.GatherRate { // the leaders would be spread, only to gather again
		commit.Anchors = slices.Repeat([]NodeID{leader}, layout.SplitCount)
	}
	return commit, err
}

// abort proposes to abort the attempt that a request belongs to.
func (h *replicaHost) abort(r splitRequest) { h.abortAttempt(r.id()) }

// abortAttempt proposes to abort an attempt. If the proposal is lost, every member repeats it after the timeout.
func (h *replicaHost) abortAttempt(id attemptID) {
	kind := meta.AbortSplit
	if id.move {
		kind = meta.AbortColocation
	}
	h.metadata.ProposeMeta(meta.Command{Kind: kind, Attempt: id.number}, func(error) {})
}

// askAllToSplit sends a request to several nodes concurrently, and stops at the first error.
func (h *replicaHost) askAllToSplit(ctx context.Context, nodes []NodeID, r splitRequest) ([]splitAnswer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, failures := make([]splitAnswer, len(nodes)), make(chan error, len(nodes))
	var asked sync.WaitGroup
	for i, id := range nodes {
		asked.Go(func() {
			var err error
			if answers[i], err = h.askToSplit(ctx, id, r); err != nil {
				failures <- err
				cancel()
			}
		})
	}
	asked.Wait()
	close(failures)
	return answers, <-failures
}

func (h *replicaHost) askToSplit(ctx context.Context, id NodeID, r splitRequest) (splitAnswer, error) {
	var a splitAnswer
	if id == h.me.Node {
		a = h.takeSplitStep(ctx, r)
	} else if b, err := h.proc.Bus().Call(ctx, id, kindSplit, encode(r)); err != nil || json.Unmarshal(b, &a) != nil {
		return a, fmt.Errorf("node %s does not respond", id)
	}
	if a.Refusal != "" {
		return a, fmt.Errorf("node %s: %s", id, a.Refusal)
	}
	return a, nil
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// This file has a member's part in a move. A move pauses and seals like a split (split_steps.go).

const (
	stepMeasure splitStep = "measure"
	stepCopy    splitStep = "copy"
	stepSync    splitStep = "sync"
	stepSettled splitStep = "settled" // waits until the node's replicas have applied the outcome

	// The leader of the last partition takes these steps. Since meta.FeatureRelease10.
	stepMeasureRelease splitStep = "measurerelease"
	stepDrop           splitStep = "drop"
	stepRelease        splitStep = "release"
)

func (s splitStep) onlyMoves() bool {
	return slices.Contains([]splitStep{stepMeasure, stepCopy, stepSync, stepSettled, stepMeasureRelease, stepDrop, stepRelease}, s)
}

var errNoColocator = errors.New("the state machine cannot colocate keys")

// movedKey is set in the store of a partition that has received copies, only because that syncs the WAL.
var movedKey = []byte("moved")

func (n *Node) takeMoveStep(ctx context.Context, r splitRequest) (a splitAnswer, err error) {
	machine, ok := n.options.Machine.(Colocator)
	if !ok || n.options.Splitter == nil {
		return a, errNoColocator
	}
	s, timeout := n.Meta(), measureTimeout
	if r.Step == stepCopy || r.Step == stepRelease || r.Step == stepSync {
		if timeout = s.Colocation.Timeout; !r.id().pendingIn(s) {
			return a, errAttemptOver
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch r.Step {
	case stepSync:
		indexes := make([]uint64, len(s.Partitions))
		copy(indexes, r.Indexes)
		indexes[len(indexes)-1] = r.Index
		return a, n.syncCopies(ctx, indexes)
	case stepMeasureRelease, stepDrop, stepRelease:
		return n.takeReleaseStep(ctx, r, s.Colocation)
	case stepSettled:
		return a, pollEvery(ctx, splitPoll, func() bool {
			settled := n.split.decided.Load() >= r.Attempt
			n.each(func(r *replica) { settled = settled && machine.Settled(r.p) })
			return settled
		})
	}
	a.Sizes = map[string]KeySize{}
	for p, leader := range r.Leaders[:min(len(r.Leaders), len(s.Partitions))] {
		var sizes map[string]KeySize
		var index uint64
		switch {
		case leader != n.me.Node:
		case r.Step == stepMeasure:
			sizes, err = machine.MeasureKeys(ctx, p, r.Rules)
		default:
			index, err = machine.CopyKeys(ctx, p, s.Colocation)
		}
		if err != nil {
			return a, fmt.Errorf("partition %d: %w", p, err)
		}
		a.End.Index = max(a.End.Index, index)
		for rule, size := range sizes { // order: sums
			a.Sizes[rule] = a.Sizes[rule].Plus(size)
		}
	}
	return a, nil
}

func (n *Node) takeReleaseStep(ctx context.Context, r splitRequest, c meta.Colocation) (a splitAnswer, err error) {
	switch machine, ok := n.options.Machine.(Releaser); {
	case !ok:
		err = errNoColocator
	case r.Step == stepMeasureRelease:
		a.Released, a.Evictable, err = machine.MeasureColocated(ctx, r.Rules)
	case r.Step == stepDrop:
		err = machine.DropColocated(ctx, r.Rules, r.Bytes)
	default:
		a.Indexes, err = machine.ReleaseKeys(ctx, c)
	}
	return a, err
}

// syncCopies waits until the local replicas have the copies, and makes them durable whatever appendfsync says. indexes
// has an entry for each partition, which is 0 if it received nothing.
func (n *Node) syncCopies(ctx context.Context, indexes []uint64) error {
	var last *replica
	for p, index := range indexes {
		r := n.replicaOf(p)
		if r == nil || index == 0 {
			continue
		}
		if pollEvery(ctx, splitPoll, func() bool { return n.Applied(p) >= index }) != nil {
			return errors.New("its replica is behind the leader")
		}
		last = r
	}
	if n.wal == nil || last == nil {
		return nil
	}
	return n.wal.Store(logKey(last.p, last.generation)).SetUint64(movedKey, indexes[last.p]) // all replicas share the WAL
}

// followColocation gives the Machine the outcome of the decided attempts. It returns false if that must be retried.
func (n *Node) followColocation(c meta.Colocation) bool {
	x := &n.split
	if x.decided.Load() == c.Decided {
		return true
	}
	machine, ok := n.options.Machine.(Colocator)
	if !ok || n.options.Splitter == nil {
		n.log.Error("cannot serve a cluster with colocated prefixes", "err", errNoColocator)
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.rulesVersion.Load() != c.Version && !x.sealed { // this process took no part in the move
		defer n.options.Splitter.Resume()
		if n.options.Splitter.Pause(n.ctx) != nil || n.options.Splitter.Seal(n.ctx) != nil {
			return false
		}
	}
	machine.SetColocation(c)
	x.rulesVersion.Store(c.Version)
	x.decided.Store(c.Decided)
	return true
}

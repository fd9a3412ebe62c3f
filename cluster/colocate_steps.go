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

func (h *replicaHost) takeMoveStep(ctx context.Context, r splitRequest) (a splitAnswer, err error) {
	machine, ok := h.options.Machine.(Colocator)
	if !ok || h.options.Splitter == nil {
		return a, errNoColocator
	}
	s, timeout := h.metadata.Meta(), measureTimeout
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
		return a, h.syncCopies(ctx, indexes)
	case stepMeasureRelease, stepDrop, stepRelease:
		return h.takeReleaseStep(ctx, r, s.Colocation)
	case stepSettled:
		return a, pollEvery(ctx, splitPoll, func() bool {
			settled := h.split.decided.Load() >= r.Attempt
			h.each(func(r *replica) { settled = settled && machine.Settled(r.p) })
			return settled
		})
	}
	a.Sizes = map[string]KeySize{}
	for p, leader := range r.Leaders[:min(len(r.Leaders), len(s.Partitions))] {
		var sizes map[string]KeySize
		var index uint64
		switch {
		case leader != h.me.Node:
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

func (h *replicaHost) takeReleaseStep(ctx context.Context, r splitRequest, c meta.Colocation) (a splitAnswer, err error) {
	switch machine, ok := h.options.Machine.(Releaser); {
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
func (h *replicaHost) syncCopies(ctx context.Context, indexes []uint64) error {
	var last *replica
	for p, index := range indexes {
		r := h.replicaOf(p)
		if r == nil || index == 0 {
			continue
		}
		if pollEvery(ctx, splitPoll, func() bool { return h.Applied(p) >= index }) != nil {
			return errors.New("its replica is behind the leader")
		}
		last = r
	}
	if h.wal == nil || last == nil {
		return nil
	}
	return h.wal.Store(logKey(last.p, last.generation)).SetUint64(movedKey, indexes[last.p]) // all replicas share the WAL
}

// followColocation gives the Machine the outcome of the decided attempts. It returns false if that must be retried.
func (h *replicaHost) followColocation(c meta.Colocation) bool {
	x := &h.split
	if x.decided.Load() == c.Decided {
		return true
	}
	machine, ok := h.options.Machine.(Colocator)
	if !ok || h.options.Splitter == nil {
		h.log.Error("cannot serve a cluster with colocated prefixes", "err", errNoColocator)
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.rulesVersion.Load() != c.Version && !x.sealed { // this process took no part in the move
		defer h.options.Splitter.Resume()
		if h.options.Splitter.Pause(h.proc.Context()) != nil || h.options.Splitter.Seal(h.proc.Context()) != nil {
			return false
		}
	}
	machine.SetColocation(c)
	x.rulesVersion.Store(c.Version)
	x.decided.Store(c.Decided)
	return true
}

// rulesVersion returns the version of the colocation rules that the Machine has adopted.
func (h *replicaHost) rulesVersion() uint64 { return h.split.rulesVersion.Load() }

package replicas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file has a member's part in a move. A move pauses and seals like a split (split_steps.go).

// The steps of a move, in addition to those of a split.
const (
	StepMeasure SplitStep = "measure"
	StepCopy    SplitStep = "copy"
	StepSync    SplitStep = "sync"
	StepSettled SplitStep = "settled" // waits until the node's replicas have applied the outcome

	// StepCheckCache precedes a switch of databases to the cache.
	StepCheckCache SplitStep = "checkcache"

	// The leader of the last partition takes these steps.
	StepMeasureRelease SplitStep = "measurerelease"
	StepDrop           SplitStep = "drop"
	StepRelease        SplitStep = "release"
)

func (s SplitStep) onlyMoves() bool {
	return slices.Contains([]SplitStep{StepMeasure, StepCopy, StepSync, StepSettled, StepMeasureRelease, StepDrop, StepRelease, StepCheckCache}, s)
}

// ErrNoColocator means that the node's Machine or Splitter cannot move keys.
var ErrNoColocator = errors.New("the state machine cannot colocate keys")

// movedKey is set in the store of a partition that has received copies, only because that syncs the WAL.
var movedKey = []byte("moved")

func (h *Host) takeMoveStep(ctx context.Context, r SplitRequest) (a SplitAnswer, err error) {
	machine, ok := h.options.Machine.(Colocator)
	if !ok || h.options.Splitter == nil {
		return a, ErrNoColocator
	}
	s, timeout := h.metadata.Meta(), MeasureTimeout
	if r.Step == StepCopy || r.Step == StepRelease || r.Step == StepSync {
		if timeout = s.Colocation.Timeout; !r.id().pendingIn(s) {
			return a, errAttemptOver
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch r.Step {
	case StepSync:
		indexes := make([]uint64, len(s.DurablePartitions()))
		copy(indexes, r.Indexes)
		indexes[len(indexes)-1] = r.Index
		return a, h.syncCopies(ctx, indexes)
	case StepMeasureRelease, StepDrop, StepRelease:
		return h.takeReleaseStep(ctx, r, s.Colocation)
	case StepSettled:
		return a, local.PollEvery(ctx, splitPoll, func() bool {
			settled := h.split.decided.Load() >= r.Attempt
			h.each(func(r *replica) { settled = settled && machine.Settled(r.p) })
			return settled
		})
	}
	a.Sizes = map[string]KeySize{}
	for p, leader := range r.Leaders[:min(len(r.Leaders), len(s.DurablePartitions()))] {
		var sizes map[string]KeySize
		var index uint64
		switch {
		case leader != h.me.Node:
		case r.Step == StepCheckCache:
			sizes, err = h.measureUncacheable(ctx, p, r.Databases)
		case r.Step == StepMeasure:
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

func (h *Host) measureUncacheable(ctx context.Context, p int, databases []int) (map[string]KeySize, error) {
	machine, ok := h.options.Machine.(Switcher)
	if !ok {
		return nil, ErrNoColocator
	}
	return machine.MeasureUncacheable(ctx, p, databases)
}

func (h *Host) takeReleaseStep(ctx context.Context, r SplitRequest, c meta.Colocation) (a SplitAnswer, err error) {
	switch machine, ok := h.options.Machine.(Releaser); {
	case !ok:
		err = ErrNoColocator
	case r.Step == StepMeasureRelease:
		a.Released, a.Evictable, err = machine.MeasureColocated(ctx, r.Rules)
	case r.Step == StepDrop:
		err = machine.DropColocated(ctx, r.Rules, r.Bytes)
	default:
		a.Indexes, err = machine.ReleaseKeys(ctx, c)
	}
	return a, err
}

// syncCopies waits until the local replicas have the copies, and makes them durable whatever appendfsync says. indexes
// has an entry for each partition, which is 0 if it received nothing.
func (h *Host) syncCopies(ctx context.Context, indexes []uint64) error {
	var last *replica
	for p, index := range indexes {
		r := h.replicaOf(p)
		if r == nil || index == 0 {
			continue
		}
		if local.PollEvery(ctx, splitPoll, func() bool { return h.Applied(p) >= index }) != nil {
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
func (h *Host) followColocation(c meta.Colocation) bool {
	x := &h.split
	if x.decided.Load() == c.Decided {
		return true
	}
	machine, ok := h.options.Machine.(Colocator)
	if !ok || h.options.Splitter == nil {
		h.log.Error("cannot serve a cluster with colocated prefixes", "err", ErrNoColocator)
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

// RulesVersion returns the version of the colocation rules that the Machine has adopted.
func (h *Host) RulesVersion() uint64 { return h.split.rulesVersion.Load() }

// Colocator is a Machine that can keep keys in the last partition. Its node needs a Splitter to pause clients.
type Colocator interface {
	// MeasureKeys returns the size of a partition's keys that match rules and are not yet colocated, by rule.
	MeasureKeys(ctx context.Context, p int, rules *layout.Rules) (map[string]KeySize, error)
	// LargestWrite returns the limit on the bytes that one attempt may colocate.
	LargestWrite() int64
	// CopyKeys copies the keys of a pending attempt from a partition that this node leads to the last partition, while
	// all nodes are sealed. It returns an index of the last partition's log that covers the copies.
	CopyKeys(ctx context.Context, p int, c meta.Colocation) (index uint64, err error)
	// SetColocation adopts the outcome of all decided attempts. The node is sealed if the rules change.
	SetColocation(c meta.Colocation)
	// Settled reports whether the local replica of a partition has applied that outcome.
	Settled(p int) bool
}

// Releaser is a Colocator that can also withdraw rules. Its methods are called on the leader of the last partition.
type Releaser interface {
	Colocator
	// MeasureColocated returns the size of the last partition's keys that match rules, and of the evictable ones among them.
	MeasureColocated(ctx context.Context, rules *layout.Rules) (all, evictable KeySize, err error)
	// DropColocated evicts such keys until they amount to bytes, or no evictable one is left.
	DropColocated(ctx context.Context, rules *layout.Rules, bytes int64) error
	// ReleaseKeys is CopyKeys for the keys that leave the last partition. It returns an index for each partition.
	ReleaseKeys(ctx context.Context, c meta.Colocation) (indexes []uint64, err error)
}

// Switcher is a Colocator whose replicas delete the keys of meta.Colocation.Emptied when they settle.
type Switcher interface {
	Colocator
	// MeasureUncacheable returns the size of the keys that keep databases out of the cache, in a partition that this
	// node leads. Each name describes a group of them, such as "protected keys of database 1".
	MeasureUncacheable(ctx context.Context, p int, databases []int) (map[string]KeySize, error)
}

// KeySize is the size of a set of keys in one replica.
type KeySize struct {
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`

	Cached int64 `json:"cached,omitempty"` // the part of Bytes that is evictable by a database rule, or by a prefix rule beside protected keys

	Unrelated int64 `json:"unrelated,omitempty"` // the part of Keys that belongs to other names than the rule; see layout.IsUnrelated
}

// Plus returns the sum of two sizes.
func (s KeySize) Plus(other KeySize) KeySize {
	return KeySize{s.Keys + other.Keys, s.Bytes + other.Bytes, s.Cached + other.Cached, s.Unrelated + other.Unrelated}
}

// MeasureTimeout limits the scan that precedes an attempt. Clients are not paused during it.
const MeasureTimeout = time.Minute

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file coordinates a move of keys from one set of rules to another. COLOCATION.md has the protocol and its safety argument.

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

// KeySize is the size of a set of keys in one replica.
type KeySize struct {
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
}

// Plus returns the sum of two sizes.
func (s KeySize) Plus(other KeySize) KeySize {
	return KeySize{s.Keys + other.Keys, s.Bytes + other.Bytes}
}

// Colocate makes one attempt to change the rules and to move their keys. It is ChangeColocation without options.
func (co *coordinator) Colocate(ctx context.Context, rules ...string) (ColocationPlan, error) {
	return co.ChangeColocation(ctx, ColocationChange{Rules: rules})
}

// ChangeColocation makes one attempt to change the rules and to move their keys. Any member can call it. After
// ErrUnknown, the metadata shows the outcome. After any other error, the rules are unchanged, but keys may have been
// dropped if the change allows that.
func (co *coordinator) ChangeColocation(ctx context.Context, c ColocationChange) (ColocationPlan, error) {
	s := co.metadata.Meta() // the attempt's number ties the plan to these rules
	m, err := co.planMove(ctx, s, c)
	if err != nil || !m.Changes {
		return m.ColocationPlan, err
	}
	r := splitRequest{Move: true, Attempt: s.Colocation.Decided + 1}
	if m.Drop > 0 {
		if m, err = co.dropForMove(ctx, s, c, m, r); err != nil {
			return m.ColocationPlan, err
		}
	}
	return m.ColocationPlan, co.attemptMove(ctx, m, r)
}

// dropForMove evicts the keys that a move cannot take, and returns the plan for the others.
func (co *coordinator) dropForMove(ctx context.Context, s *meta.State, c ColocationChange, m move, r splitRequest) (move, error) {
	if err := co.checkMove(ctx, r); err != nil {
		return m, err
	}
	if co.metadata.Meta().Colocation != s.Colocation {
		return m, errors.New("another move has begun")
	}
	bytes := m.Drop
	if bytes == m.Evictable.Bytes { // this includes the keys that were written after the measurement
		bytes = math.MaxInt64
	}
	dropping, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	if _, err := co.askLastLeader(dropping, splitRequest{Step: stepDrop, Move: true, Rules: m.released, Bytes: bytes}); err != nil {
		return m, err
	}
	co.log.Info("dropped evictable keys to withdraw a colocation rule", "prefixes", m.released.String(), "bytes", m.Drop)
	rest, err := co.planMove(ctx, s, c)
	if err == nil && rest.Drop > 0 {
		err = errors.New("clients have rewritten the dropped keys too quickly")
	}
	rest.Drop = m.Drop
	return rest, err
}

// checkMove returns the reason why a member cannot take part in a move now, or nil.
func (co *coordinator) checkMove(ctx context.Context, r splitRequest) error {
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	_, err := co.replicas.askAllToSplit(ctx, co.metadata.Meta().NodeIDs(), r.at(stepCheck))
	return err
}

func (co *coordinator) attemptMove(ctx context.Context, m move, r splitRequest) error {
	timeout := splitTimeout + 3*m.Pause
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := co.checkMove(ctx, r); err != nil {
		return err
	}
	begin := meta.Command{Kind: meta.BeginColocation, Attempt: r.Attempt, Rules: m.next, Period: timeout}
	if m.released != nil {
		begin.Kind = meta.BeginRelease
	}
	err := co.metadata.proposeMeta(ctx, begin)
	if err != nil {
		return err
	}
	if err = co.prepareMove(ctx, m, r); err == nil {
		err = co.metadata.proposeMeta(ctx, meta.Command{Kind: meta.CommitColocation, Attempt: r.Attempt})
	}
	if err != nil {
		co.replicas.abort(r)
		return err
	}
	co.replicas.askAllToSplit(ctx, co.metadata.Meta().NodeIDs(), r.at(stepSettled)) //nolint:errcheck // the move is committed, and a late node settles by itself
	moved := m.Total.Plus(m.Released)
	co.log.Info("changed the colocation rules", "rules", m.next.String(), "keys", moved.Keys, "bytes", moved.Bytes)
	return nil
}

// prepareMove pauses and seals all members, and gives the new partitions of the keys a durable copy.
func (co *coordinator) prepareMove(ctx context.Context, m move, r splitRequest) error {
	s := co.metadata.Meta()
	for _, step := range []splitStep{stepPause, stepSeal} {
		if _, err := co.replicas.askAllToSplit(ctx, s.NodeIDs(), r.at(step)); err != nil {
			return err
		}
	}
	last := len(s.Partitions) - 1
	if m.released != nil {
		a, err := co.askLastLeader(ctx, r.at(stepRelease))
		if err != nil {
			return err
		}
		r.Indexes = a.Indexes
	}
	// Each copy begins with an empty entry, from which the followers learn that the released keys are committed.
	answers, err := co.askLeaders(ctx, 0, last, r.at(stepCopy))
	if err != nil {
		return err
	}
	for _, a := range answers {
		r.Index = max(r.Index, a.End.Index)
	}
	// The last partition only logs an empty entry, from which its followers learn that the copies are committed.
	if _, err = co.askLeaders(ctx, last, last+1, r.at(stepCopy)); err == nil {
		_, err = co.replicas.askAllToSplit(ctx, s.NodeIDs(), r.at(stepSync))
	}
	return err
}

// askLeaders sends a request to the leaders of the partitions from first to end-1.
func (co *coordinator) askLeaders(ctx context.Context, first, end int, r splitRequest) ([]splitAnswer, error) {
	r.Leaders = make([]NodeID, end)
	for p := first; p < end; p++ {
		if r.Leaders[p] = co.peers.Topology().Partition(p).Leader; r.Leaders[p] == "" {
			return nil, fmt.Errorf("partition %d has no leader", p)
		}
	}
	return co.replicas.askAllToSplit(ctx, slices.Compact(slices.Sorted(slices.Values(r.Leaders[first:]))), r)
}

// askLastLeader sends a request to the leader of the last partition.
func (co *coordinator) askLastLeader(ctx context.Context, r splitRequest) (splitAnswer, error) {
	count := len(co.metadata.Meta().Partitions)
	answers, err := co.askLeaders(ctx, count-1, count, r)
	if err != nil {
		return splitAnswer{}, err
	}
	return answers[0], nil
}

package control

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
)

// This file coordinates a move of keys from one set of rules to another. cluster/COLOCATION.md has the protocol and its safety argument.

// Colocate makes one attempt to change the rules and to move their keys. It is ChangeColocation without options.
func (co *Coordinator) Colocate(ctx context.Context, rules ...string) (ColocationPlan, error) {
	return co.ChangeColocation(ctx, ColocationChange{Rules: rules})
}

// ChangeColocation makes one attempt to change the rules and to move their keys. Any member can call it. After
// ErrUnknown, the metadata shows the outcome. After any other error, the rules are unchanged, but keys may have been
// dropped if the change allows that.
func (co *Coordinator) ChangeColocation(ctx context.Context, c ColocationChange) (ColocationPlan, error) {
	s := co.metadata.Meta() // the attempt's number ties the plan to these rules
	m, err := co.planMove(ctx, s, c)
	if err != nil || !m.Changes {
		return m.ColocationPlan, err
	}
	r := replicas.SplitRequest{Move: true, Attempt: s.Colocation.Decided + 1}
	if m.Drop > 0 {
		if m, err = co.dropForMove(ctx, s, c, m, r); err != nil {
			return m.ColocationPlan, err
		}
	}
	return m.ColocationPlan, co.moveKeys(ctx, m, r)
}

// dropForMove evicts the keys that a move cannot take, and returns the plan for the others.
func (co *Coordinator) dropForMove(ctx context.Context, s *meta.State, c ColocationChange, m move, r replicas.SplitRequest) (move, error) {
	if err := co.checkMove(ctx, r); err != nil {
		return m, err
	}
	if now := co.metadata.Meta(); now.Colocating() || now.Colocation.Decided != s.Colocation.Decided {
		return m, errors.New("another move has begun")
	}
	bytes := m.Drop
	if bytes == m.Evictable.Bytes { // this includes the keys that were written after the measurement
		bytes = math.MaxInt64
	}
	dropping, cancel := context.WithTimeout(ctx, replicas.MeasureTimeout)
	defer cancel()
	if _, err := co.askLastLeader(dropping, replicas.SplitRequest{Step: replicas.StepDrop, Move: true, Rules: m.released, Bytes: bytes}); err != nil {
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
func (co *Coordinator) checkMove(ctx context.Context, r replicas.SplitRequest) error {
	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	_, err := co.replicas.AskAllToSplit(ctx, co.metadata.Meta().NodeIDs(), r.At(replicas.StepCheck))
	return err
}

func (co *Coordinator) moveKeys(ctx context.Context, m move, r replicas.SplitRequest) error {
	begin := meta.Command{Kind: meta.BeginColocation, Attempt: r.Attempt, Rules: m.next, Period: replicas.SplitTimeout + 3*m.Pause}
	if m.released != nil {
		begin.Kind = meta.BeginRelease
	}
	if err := co.attemptMove(ctx, begin, func(ctx context.Context) error { return co.copyKeys(ctx, m, r) }); err != nil {
		return err
	}
	moved := m.Total.Plus(m.Released)
	co.log.Info("changed the colocation rules", "rules", m.next.String(), "keys", moved.Keys, "bytes", moved.Bytes)
	return nil
}

// attemptMove begins an attempt, calls prepare while all members are sealed, and commits the attempt.
func (co *Coordinator) attemptMove(ctx context.Context, begin meta.Command, prepare func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, begin.Period)
	defer cancel()
	r := replicas.SplitRequest{Move: true, Attempt: begin.Attempt}
	if err := co.checkMove(ctx, r); err != nil {
		return err
	}
	if err := co.metadata.CommitMeta(ctx, begin); err != nil {
		return err
	}

	members := co.metadata.Meta().NodeIDs()
	_, err := co.replicas.AskAllToSplit(ctx, members, r.At(replicas.StepPause))
	if err == nil {
		_, err = co.replicas.AskAllToSplit(ctx, members, r.At(replicas.StepSeal))
	}
	if err == nil {
		err = prepare(ctx)
	}
	if err == nil {
		err = co.metadata.CommitMeta(ctx, meta.Command{Kind: meta.CommitColocation, Attempt: r.Attempt})
	}
	if err != nil {
		co.replicas.Abort(r)
		return err
	}
	co.replicas.AskAllToSplit(ctx, members, r.At(replicas.StepSettled)) //nolint:errcheck // the move is committed, and a late node settles by itself
	return nil
}

// copyKeys gives the new partitions of the keys a durable copy.
func (co *Coordinator) copyKeys(ctx context.Context, m move, r replicas.SplitRequest) error {
	s := co.metadata.Meta()
	last := len(s.DurablePartitions()) - 1
	if m.released != nil {
		a, err := co.askLastLeader(ctx, r.At(replicas.StepRelease))
		if err != nil {
			return err
		}
		r.Indexes = a.Indexes
	}
	// Each copy begins with an empty entry, from which the followers learn that the released keys are committed.
	answers, err := co.askLeaders(ctx, 0, last, r.At(replicas.StepCopy))
	if err != nil {
		return err
	}
	for _, a := range answers {
		r.Index = max(r.Index, a.End.Index)
	}
	// The last partition only logs an empty entry, from which its followers learn that the copies are committed.
	if _, err = co.askLeaders(ctx, last, last+1, r.At(replicas.StepCopy)); err == nil {
		_, err = co.replicas.AskAllToSplit(ctx, s.NodeIDs(), r.At(replicas.StepSync))
	}
	return err
}

// askLeaders sends a request to the leaders of the partitions from first to end-1.
func (co *Coordinator) askLeaders(ctx context.Context, first, end int, r replicas.SplitRequest) ([]replicas.SplitAnswer, error) {
	r.Leaders = make([]meta.NodeID, end)
	for p := first; p < end; p++ {
		if r.Leaders[p] = co.peers.Topology().Partition(p).Leader; r.Leaders[p] == "" {
			return nil, fmt.Errorf("partition %d has no leader", p)
		}
	}
	return co.replicas.AskAllToSplit(ctx, slices.Compact(slices.Sorted(slices.Values(r.Leaders[first:]))), r)
}

// askLastLeader sends a request to the leader of the last partition.
func (co *Coordinator) askLastLeader(ctx context.Context, r replicas.SplitRequest) (replicas.SplitAnswer, error) {
	count := len(co.metadata.Meta().DurablePartitions())
	answers, err := co.askLeaders(ctx, count-1, count, r)
	if err != nil {
		return replicas.SplitAnswer{}, err
	}
	return answers[0], nil
}

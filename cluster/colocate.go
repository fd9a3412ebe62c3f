package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// This file coordinates a move of keys to the last partition. COLOCATION.md has the protocol and its safety argument.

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

// KeySize is the size of a set of keys in one replica.
type KeySize struct {
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
}

// Plus returns the sum of two sizes.
func (s KeySize) Plus(other KeySize) KeySize {
	return KeySize{s.Keys + other.Keys, s.Bytes + other.Bytes}
}

// ColocationPlan describes the effect of adding rules.
type ColocationPlan struct {
	Rules    []string           `json:"rules"`    // all rules afterwards
	Changes  bool               `json:"changes"`  // false if the present rules already cover the new ones
	Prefixes map[string]KeySize `json:"prefixes"` // the keys that become colocated, by new rule
	Total    KeySize            `json:"total"`
	Limit    int64              `json:"limit"` // of Total.Bytes
	Pause    time.Duration      `json:"pause"` // an estimate
}

// ErrMoveTooLarge means that the keys of new rules exceed ColocationPlan.Limit.
var ErrMoveTooLarge = errors.New("too much data to colocate")

const (
	// measureTimeout limits the scan that precedes an attempt. Clients are not paused during it.
	measureTimeout = time.Minute

	// These estimate the pause. The copy and the deletion each scan the keys too.
	basePause    = 100 * time.Millisecond
	pausePerKey  = 5 * time.Microsecond
	pausePerByte = 15 * time.Nanosecond
)

// PlanColocation measures the keys that rules would colocate, and changes nothing. The rules have the syntax of the
// colocate setting. The plan is also valid if the error is ErrMoveTooLarge.
func (n *Node) PlanColocation(ctx context.Context, rules ...string) (plan ColocationPlan, err error) {
	s := n.Meta()
	added, err := layout.ParseRules(rules...)
	if err != nil {
		return plan, err
	}
	next, err := s.Colocation.Rules.Union(added)
	if err != nil {
		return plan, err
	}
	machine, ok := n.options.Machine.(Colocator)
	if !ok {
		return plan, errNoColocator
	}
	plan = ColocationPlan{Rules: next.Words(), Changes: !next.Equal(s.Colocation.Rules), Prefixes: map[string]KeySize{}, Limit: machine.LargestWrite()}
	if !plan.Changes {
		return plan, nil
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	began := time.Now()
	if plan.Prefixes, err = n.measureRules(ctx, added); err != nil {
		return plan, err
	}
	for _, size := range plan.Prefixes { // order: a sum
		plan.Total = plan.Total.Plus(size)
	}
	if plan.Pause = basePause; s.MaxPartitions() == 1 { // no key moves
		return plan, nil
	}
	plan.Pause += 2*time.Since(began) + time.Duration(plan.Total.Keys)*pausePerKey + time.Duration(plan.Total.Bytes)*pausePerByte
	if plan.Total.Bytes > plan.Limit {
		return plan, errtext.Reword(ErrMoveTooLarge, "the keys take %d MiB, but at most %d MiB (cluster-max-write) can move at once; nothing was changed. "+
			"Colocate fewer keys at a time, or create a cluster with the colocate setting and move to it with cached migrate", (plan.Total.Bytes-1)>>20+1, plan.Limit>>20)
	}
	return plan, nil
}

// Colocate makes one attempt to add rules and to move their keys. Any member can call it. After ErrUnknown, the
// metadata shows the outcome. After any other error, the rules are unchanged.
func (n *Node) Colocate(ctx context.Context, rules ...string) (ColocationPlan, error) {
	plan, err := n.PlanColocation(ctx, rules...)
	if err != nil || !plan.Changes {
		return plan, err
	}
	next, err := layout.ParseRules(plan.Rules...)
	if err != nil {
		return plan, err
	}
	timeout := splitTimeout + 3*plan.Pause
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r := splitRequest{Move: true, Attempt: n.Meta().Colocation.Decided + 1}
	if _, err := n.askAllToSplit(ctx, n.Meta().NodeIDs(), r.at(stepCheck)); err != nil {
		return plan, err
	}
	if err := n.proposeMeta(ctx, meta.Command{Kind: meta.BeginColocation, Attempt: r.Attempt, Rules: next, Period: timeout}); err != nil {
		return plan, err
	}
	if err = n.prepareMove(ctx, r); err == nil {
		err = n.proposeMeta(ctx, meta.Command{Kind: meta.CommitColocation, Attempt: r.Attempt})
	}
	if err != nil {
		n.abortAttempt(r.id())
		return plan, err
	}
	n.askAllToSplit(ctx, n.Meta().NodeIDs(), r.at(stepSettled)) //nolint:errcheck // the move is committed, and a late node settles by itself
	n.log.Info("colocated keys", "rules", next.String(), "keys", plan.Total.Keys, "bytes", plan.Total.Bytes)
	return plan, nil
}

// prepareMove pauses and seals all members, and gives the last partition a durable copy of the keys.
func (n *Node) prepareMove(ctx context.Context, r splitRequest) error {
	s := n.Meta()
	for _, step := range []splitStep{stepPause, stepSeal} {
		if _, err := n.askAllToSplit(ctx, s.NodeIDs(), r.at(step)); err != nil {
			return err
		}
	}
	last := len(s.Partitions) - 1
	answers, err := n.askLeaders(ctx, 0, last, r.at(stepCopy))
	if err != nil {
		return err
	}
	for _, a := range answers {
		r.Index = max(r.Index, a.End.Index)
	}
	// The last partition only logs an empty entry, from which its followers learn that the copies are committed.
	if _, err = n.askLeaders(ctx, last, last+1, r.at(stepCopy)); err == nil {
		_, err = n.askAllToSplit(ctx, s.NodeIDs(), r.at(stepSync))
	}
	return err
}

// askLeaders sends a request to the leaders of the partitions from first to end-1.
func (n *Node) askLeaders(ctx context.Context, first, end int, r splitRequest) ([]splitAnswer, error) {
	r.Leaders = make([]NodeID, end)
	for p := first; p < end; p++ {
		if r.Leaders[p] = n.Topology().Partition(p).Leader; r.Leaders[p] == "" {
			return nil, fmt.Errorf("partition %d has no leader", p)
		}
	}
	return n.askAllToSplit(ctx, slices.Compact(slices.Sorted(slices.Values(r.Leaders[first:]))), r)
}

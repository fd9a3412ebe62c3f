package cluster

import (
	"context"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

// This file has the calls that change where keys and leaders are: splits, colocation, switches and gathering.

// Colocate makes one attempt to change the rules and to move their keys. It is ChangeColocation without options.
func (n *Node) Colocate(ctx context.Context, rules ...string) (ColocationPlan, error) {
	return n.coordinator.Colocate(ctx, rules...)
}

// ChangeColocation makes one attempt to change the rules and to move their keys. Any member can call it. After
// ErrUnknown, the metadata shows the outcome. After any other error, the rules are unchanged, but keys may have been
// dropped if the change allows that.
func (n *Node) ChangeColocation(ctx context.Context, c ColocationChange) (ColocationPlan, error) {
	return n.coordinator.ChangeColocation(ctx, c)
}

// PlanColocation measures the keys that ColocationChange.Rules would move, and changes nothing. The plan is also valid
// if the error is ErrMoveTooLarge.
func (n *Node) PlanColocation(ctx context.Context, rules ...string) (plan ColocationPlan, err error) {
	return n.coordinator.PlanColocation(ctx, rules...)
}

// ProposeColocation is ProposeChange without options.
func (n *Node) ProposeColocation(ctx context.Context, rules ...string) (p ColocationProposal, err error) {
	return n.coordinator.ProposeColocation(ctx, rules...)
}

// ProposeChange describes the effect of a change, and changes nothing. Without rules, it proposes the prefixes that
// recent transactions have used.
func (n *Node) ProposeChange(ctx context.Context, change ColocationChange) (p ColocationProposal, err error) {
	return n.coordinator.ProposeChange(ctx, change)
}

// CheckSplit returns the reason why a kind cannot be split now, or nil. It asks every member.
func (n *Node) CheckSplit(ctx context.Context, kind layout.Kind) error {
	return n.coordinator.CheckSplit(ctx, kind)
}

// Split makes one attempt to split the only partition of a kind. Any member can call it. After ErrUnknown, the
// metadata shows the outcome. After any other error, this attempt has changed nothing.
func (n *Node) Split(ctx context.Context, kind layout.Kind) error {
	return n.coordinator.Split(ctx, kind)
}

// SetKind makes one attempt to move databases to the partitions of a kind, where they start empty. Any member can
// call it. After ErrUnknown, the metadata shows the outcome. After any other error, no key was deleted.
func (n *Node) SetKind(ctx context.Context, kind layout.Kind, databases ...int) error {
	return n.coordinator.SetKind(ctx, kind, databases...)
}

// ColocateAndSplit adds colocation rules, and then splits the durable partition. The rules stay if only the split fails.
func (n *Node) ColocateAndSplit(ctx context.Context, rules ...string) error {
	return n.coordinator.ColocateAndSplit(ctx, rules...)
}

// NoteTransaction reports a transaction on two or more partitions, so that their leaders gather if
// such transactions recur. It does not block or retain its argument.
func (n *Node) NoteTransaction(partitions []int) { n.gathering.NoteTransaction(partitions) }

// Gather asks the controller to move the leaders of two or more partitions to one node immediately, and
// reports whether it has agreed. The caller should then release its locks and call AwaitGathered.
func (n *Node) Gather(partitions []int) bool { return n.gathering.Gather(partitions) }

// AwaitGathered waits briefly until the anchor of partition p leads all of its partitions. After a
// timeout, Gather returns false for a while.
func (n *Node) AwaitGathered(p int) { n.gathering.AwaitGathered(p) }

// CanShareLeader reports whether some node has replicas of all the partitions, of which there must be at least one.
func (n *Node) CanShareLeader(partitions []int) bool { return n.Meta().ShareNode(partitions) }

// NoteCost records a run of a transaction whose partitions cannot share a leader.
func (n *Node) NoteCost(w Workload, partitions int, took time.Duration) {
	n.costs.Add(w, partitions, took, time.Now())
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
)

// This file has a member's part in an attempt to split, up to the decision.

type splitStep string

const (
	stepCheck  splitStep = "check"
	stepPause  splitStep = "pause"
	stepSeal   splitStep = "seal"
	stepOpened splitStep = "opened" // waits until the node has opened its replicas of the children
)

type splitRequest struct {
	Step    splitStep `json:"step"`
	Attempt uint64    `json:"attempt,omitempty"`
	Index   uint64    `json:"index,omitempty"` // at which the leader has sealed
}

type splitAnswer struct {
	End          meta.LogEnd `json:"end,omitzero"`           // of the sealed replica, if the node has one
	Transactions float64     `json:"transactions,omitempty"` // per second; see meta.Mix
	Refusal      string      `json:"refusal,omitempty"`
}

// splitState is a node's part in a split.
type splitState struct {
	partitions atomic.Int32 // the count that the Machine has adopted, or 0
	opened     atomic.Bool  // see stepOpened

	mu       sync.Mutex // serializes the calls of the Splitter, and guards the next fields
	paused   uint64     // the attempt for which clients are paused, or 0
	pausedAt time.Time
	sealed   bool // only a decision can end the pause

	// These belong to the reconcile loop.
	unsplit   bool   // the Machine's layout, which differs from partitions during a recovery
	pending   uint64 // the last undecided attempt that was seen
	pendingAt time.Time
	failedAt  time.Time // when the children could last not be recovered
	settled   bool      // the parent's files are gone
}

var errAttemptOver = errors.New("the attempt was aborted")

func (n *Node) serveSplit(r bus.Request) {
	var request splitRequest
	if json.Unmarshal(r.Body, &request) != nil {
		r.Refuse("malformed request to split the partition")
		return
	}
	n.background.Go(func() { r.Reply(encode(n.takeSplitStep(n.ctx, request))) })
}

func (n *Node) takeSplitStep(ctx context.Context, r splitRequest) (a splitAnswer) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	var err error
	switch {
	case r.Step == stepOpened:
		err = pollEvery(ctx, splitPoll, n.split.opened.Load)
	case !n.isMember() || n.split.partitions.Load() != 1:
		err = errors.New("it is still starting")
	case r.Step == stepCheck:
		err = n.checkOwnSplit()
	case r.Step == stepPause:
		err = n.pauseForSplit(ctx, r.Attempt)
	case r.Step == stepSeal:
		a.Transactions = n.mix.rates().Transactions
		if a.End, err = n.sealForSplit(ctx, r); err == nil {
			err = n.syncParent(a.End.Generation)
		}
	default:
		err = fmt.Errorf("unknown step %q", r.Step)
	}
	if err != nil {
		a.Refusal = err.Error()
	}
	return a
}

func (n *Node) checkOwnSplit() error {
	switch r := n.replicaOf(0); {
	case n.draining.Load():
		return errors.New("it is shutting down")
	case n.Starting():
		return errors.New("it is still starting")
	case len(n.futurePartitions()) > 0:
		return errors.New("its clock is being corrected")
	case r != nil:
		if age, known := r.group.Fresh(); !known || age > n.silentAfter() {
			return errors.New("its replica is behind the leader")
		}
		if err := n.checkRoomForChildren(); err != nil {
			return err
		}
	}
	return n.options.Splitter.CheckSplit()
}

// isPending reports whether an attempt is undecided according to this node's metadata.
func (n *Node) isPending(attempt uint64) bool {
	s := n.Meta()
	return s.Splitting() && s.Split.Attempt == attempt
}

func (n *Node) pauseForSplit(ctx context.Context, attempt uint64) error {
	if pollEvery(ctx, splitPoll, func() bool { return n.Meta().Split.Attempt >= attempt }) != nil {
		return errors.New("its copy of the cluster metadata is behind")
	}
	n.split.mu.Lock()
	defer n.split.mu.Unlock()
	if !n.isPending(attempt) || n.split.paused == attempt {
		return errAttemptOver
	}
	n.endPause() // of an earlier attempt
	n.split.paused, n.split.pausedAt = attempt, time.Now()
	err := n.options.Splitter.Pause(ctx)
	if err != nil {
		n.endPause()
	}
	return err
}

func (n *Node) sealForSplit(ctx context.Context, request splitRequest) (end meta.LogEnd, err error) {
	n.split.mu.Lock()
	defer n.split.mu.Unlock()
	if !n.isPending(request.Attempt) || n.split.paused != request.Attempt {
		return end, errAttemptOver
	}
	if err := n.options.Splitter.Seal(ctx); err != nil {
		return end, err
	}
	if r := n.replicaOf(0); r != nil {
		at, err := r.group.Seal(ctx, request.Index)
		if err != nil {
			return end, err
		}
		end = meta.LogEnd{Node: n.me.Node, Generation: r.generation, Term: at.Term, Index: at.Index}
	}
	if err := n.options.Splitter.CheckSplit(); err != nil {
		return end, err
	}
	n.split.sealed = true
	return end, nil
}

// followAttempt aborts an overdue attempt, and resumes the clients once their attempt can no longer commit.
func (n *Node) followAttempt(s *meta.State) {
	x := &n.split
	if s.Splitting() {
		if x.pending != s.Split.Attempt {
			x.pending, x.pendingAt = s.Split.Attempt, time.Now()
			time.AfterFunc(splitTimeout, n.reconcileSoon)
		}
		if time.Since(x.pendingAt) < splitTimeout {
			return
		}
		n.abortSplit(x.pending)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	aborted := s.Split.Attempt > x.paused || s.Split.Attempt == x.paused && !s.Split.Pending
	if aborted || s.Split.Attempt == x.paused && !x.sealed {
		n.endPause()
	}
}

// endPause must be called with split.mu held.
func (n *Node) endPause() {
	if n.split.paused == 0 {
		return
	}
	if r := n.replicaOf(0); r != nil {
		r.group.Unseal()
	}
	n.options.Splitter.Resume()
	n.split.paused, n.split.sealed = 0, false
}

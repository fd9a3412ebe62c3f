package replicas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file has a member's part in an attempt to split or to move keys, up to the decision.

// SplitStep names what a member is asked to do.
type SplitStep string

// The steps of a split.
const (
	StepCheck  SplitStep = "check"
	StepPause  SplitStep = "pause"
	StepSeal   SplitStep = "seal"
	stepOpened SplitStep = "opened" // waits until the node has opened its replicas of the children
)

// SplitRequest asks a member to take one step of an attempt.
type SplitRequest struct {
	Step    SplitStep `json:"step"`
	Attempt uint64    `json:"attempt,omitempty"`
	Index   uint64    `json:"index,omitempty"` // at which the leader has sealed, or which covers the copies of a move

	Kind layout.Kind `json:"kind,omitempty"` // that is split

	// These fields belong to a move.
	Move    bool          `json:"move,omitempty"`
	Rules   *layout.Rules `json:"rules,omitempty"`
	Leaders []meta.NodeID `json:"leaders,omitempty"` // by partition; each takes the step for its partitions

	Databases []int `json:"databases,omitempty"` // of StepCheckCache

	// These fields belong to a move that releases keys.
	Indexes []uint64 `json:"indexes,omitempty"` // Index for the partitions before the last one
	Bytes   int64    `json:"bytes,omitempty"`   // of StepDrop
}

// At returns the request for another step of the same attempt.
func (r SplitRequest) At(step SplitStep) SplitRequest {
	r.Step = step
	return r
}

func (r SplitRequest) id() attemptID { return attemptID{r.Move, r.Kind, r.Attempt} }

// attemptID identifies an attempt. Moves and the splits of each kind are numbered separately, from 1.
type attemptID struct {
	move   bool
	kind   layout.Kind
	number uint64
}

// pendingAttempt returns the undecided attempt and its timeout, or zero values.
func pendingAttempt(s *meta.State) (attemptID, time.Duration) {
	switch kind, splitting := s.PendingSplit(); {
	case splitting:
		return attemptID{kind: kind, number: s.SplitOf(kind).Attempt}, SplitTimeout
	case s.Colocating():
		return attemptID{move: true, number: s.Colocation.Decided + 1}, s.Colocation.Timeout
	}
	return attemptID{}, 0
}

func (id attemptID) pendingIn(s *meta.State) bool {
	pending, _ := pendingAttempt(s)
	return id == pending
}

func (id attemptID) decidedIn(s *meta.State) bool {
	if id.move {
		return s.Colocation.Decided >= id.number
	}
	x := s.SplitOf(id.kind)
	return x != nil && x.Attempt >= id.number && !id.pendingIn(s)
}

// SplitAnswer is a member's reply to a SplitRequest.
type SplitAnswer struct {
	End          meta.LogEnd `json:"end,omitzero"`           // of the sealed replica, if the node has one
	Transactions float64     `json:"transactions,omitempty"` // per second; see meta.Mix
	Refusal      string      `json:"refusal,omitempty"`

	Sizes map[string]KeySize `json:"sizes,omitempty"` // of StepMeasure

	Released  KeySize  `json:"released,omitzero"`  // of StepMeasureRelease
	Evictable KeySize  `json:"evictable,omitzero"` // the part of Released that may be dropped
	Indexes   []uint64 `json:"indexes,omitempty"`  // of StepRelease
}

// splitState is a node's part in a split.
type splitState struct {
	partitions [len(layout.Kinds)]atomic.Int32 // the counts that the Machine has adopted, or 0
	opened     [len(layout.Kinds)]atomic.Bool  // see stepOpened

	decided, rulesVersion atomic.Uint64 // of the meta.Colocation that the Machine has adopted

	cacheVersion atomic.Uint64 // of the meta.Cache that the Machine has adopted

	mu       sync.Mutex // serializes the calls of the Splitter, and guards the next fields
	paused   attemptID  // the attempt for which clients are paused, or zero
	pausedAt time.Time
	sealed   bool // only a decision can end the pause

	// These belong to the reconcile loop.
	unsplit   bool      // the Machine's layout, which differs from partitions during a recovery
	pending   attemptID // the last undecided attempt that was seen
	pendingAt time.Time
	failedAt  time.Time // when the children could last not be recovered
	settled   bool      // the parent's files are gone
}

var errAttemptOver = errors.New("the attempt was aborted")

func (h *Host) serveSplit(r bus.Request) {
	var request SplitRequest
	if json.Unmarshal(r.Body, &request) != nil || request.Kind > layout.Cache {
		r.Refuse("malformed request to split the partition")
		return
	}
	h.proc.Go(func() { r.Reply(wire.Encode(h.takeSplitStep(h.proc.Context(), request))) })
}

func (h *Host) takeSplitStep(ctx context.Context, r SplitRequest) (a SplitAnswer) {
	var err error
	if r.Step.onlyMoves() {
		a, err = h.takeMoveStep(ctx, r)
	} else {
		a, err = h.takePauseStep(ctx, r)
	}
	if err != nil {
		a.Refusal = err.Error()
	}
	return a
}

func (h *Host) takePauseStep(ctx context.Context, r SplitRequest) (a SplitAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	switch {
	case r.Step == stepOpened:
		err = local.PollEvery(ctx, splitPoll, h.split.opened[r.Kind].Load)
	case !h.metadata.IsMember() || h.options.Splitter == nil || !r.Move && h.split.partitions[r.Kind].Load() != 1:
		err = errors.New("it is still starting")
	case r.Step == StepCheck:
		err = h.checkOwnSplit(r.id())
	case r.Step == StepPause:
		err = h.pauseForSplit(ctx, r.id())
	case r.Step == StepSeal:
		a.Transactions = h.mix.Rates(r.Kind).Transactions
		if a.End, err = h.sealForSplit(ctx, r); err == nil && r.Kind == layout.Durable {
			err = h.syncParent(a.End.Generation)
		}
	default:
		err = fmt.Errorf("unknown step %q", r.Step)
	}
	return a, err
}

// parentIn returns the local replica of the partition that an attempt splits, or nil.
func (h *Host) parentIn(attempt attemptID) *replica {
	if x := h.metadata.Meta().SplitOf(attempt.kind); x != nil && !attempt.move {
		return h.replicaOf(x.First)
	}
	return nil
}

func (h *Host) checkOwnSplit(attempt attemptID) error {
	switch r := h.parentIn(attempt); {
	case h.proc.Draining():
		return errors.New("it is shutting down")
	case h.proc.Starting():
		return errors.New("it is still starting")
	case len(h.FuturePartitions()) > 0:
		return errors.New("its clock is being corrected")
	case h.watch.DiskFault() != "" && attempt.move:
		return errors.New("it cannot write its WAL")
	case r != nil:
		if age, known := r.group.Fresh(); !known || age > h.proc.SilentAfter() {
			return errors.New("its replica is behind the leader")
		}
		if err := h.checkRoomForChildren(); err != nil && !r.cache {
			return err
		}
	}
	return h.options.Splitter.CheckSplit()
}

func (h *Host) pauseForSplit(ctx context.Context, attempt attemptID) error {
	if local.PollEvery(ctx, splitPoll, func() bool {
		s := h.metadata.Meta()
		return attempt.decidedIn(s) || attempt.pendingIn(s) && h.hasLayoutOf(s) && h.split.decided.Load() == s.Colocation.Decided
	}) != nil {
		return errors.New("its copy of the cluster metadata is behind")
	}
	h.split.mu.Lock()
	defer h.split.mu.Unlock()
	if !attempt.pendingIn(h.metadata.Meta()) || h.split.paused == attempt {
		return errAttemptOver
	}
	h.endPause() // of an earlier attempt
	h.split.paused, h.split.pausedAt = attempt, time.Now()
	err := h.options.Splitter.Pause(ctx)
	if err != nil {
		h.endPause()
	}
	return err
}

func (h *Host) sealForSplit(ctx context.Context, request SplitRequest) (end meta.LogEnd, err error) {
	h.split.mu.Lock()
	defer h.split.mu.Unlock()
	if !request.id().pendingIn(h.metadata.Meta()) || h.split.paused != request.id() {
		return end, errAttemptOver
	}
	if err := h.options.Splitter.Seal(ctx); err != nil {
		return end, err
	}
	if r := h.parentIn(request.id()); r != nil {
		at, err := r.group.Seal(ctx, request.Index)
		if err != nil {
			return end, err
		}
		end = meta.LogEnd{Node: h.me.Node, Generation: r.generation, Term: at.Term, Index: at.Index}
	}
	if err := h.options.Splitter.CheckSplit(); err != nil {
		return end, err
	}
	h.split.sealed = true
	return end, nil
}

// followAttempt aborts an overdue attempt, and resumes the clients once their attempt has ended. After a committed
// split, resumeAfterSplit does that.
func (h *Host) followAttempt(s *meta.State) {
	x := &h.split
	if pending, timeout := pendingAttempt(s); pending.number != 0 {
		if x.pending != pending {
			x.pending, x.pendingAt = pending, time.Now()
			time.AfterFunc(timeout, h.proc.ReconcileSoon)
		}
		if time.Since(x.pendingAt) < timeout {
			return
		}
		h.abortAttempt(pending)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.paused.decidedIn(s) && (x.paused.move || s.SplitOf(x.paused.kind).Unsplit()) || x.paused.pendingIn(s) && !x.sealed {
		h.endPause()
	}
}

// endPause must be called with split.mu held.
func (h *Host) endPause() {
	if h.split.paused.number == 0 {
		return
	}
	if r := h.parentIn(h.split.paused); r != nil {
		r.group.Unseal()
	}
	h.options.Splitter.Resume()
	h.split.paused, h.split.sealed = attemptID{}, false
}

package replicas

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

const (
	// drainTimeout is how long a node may take to finish its commands, and then to seal its replica.
	drainTimeout = 500 * time.Millisecond
	// SplitTimeout is how long an attempt may stay undecided.
	SplitTimeout = 2 * time.Second
	splitPoll    = time.Millisecond
)

// Abort proposes to abort the attempt that a request belongs to.
func (h *Host) Abort(r SplitRequest) { h.abortAttempt(r.id()) }

// abortAttempt proposes to abort an attempt. If the proposal is lost, every member repeats it after the timeout.
func (h *Host) abortAttempt(id attemptID) {
	kind := meta.AbortSplit
	if id.move {
		kind = meta.AbortColocation
	}
	h.metadata.ProposeMeta(meta.Command{Kind: kind, Attempt: id.number, Cache: id.kind == layout.Cache}, func(error) {})
}

// AskAllToSplit sends a request to several nodes concurrently, and stops at the first error.
func (h *Host) AskAllToSplit(ctx context.Context, nodes []meta.NodeID, r SplitRequest) ([]SplitAnswer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, failures := make([]SplitAnswer, len(nodes)), make(chan error, len(nodes))
	var asked sync.WaitGroup
	for i, id := range nodes {
		asked.Go(func() {
			var err error
			if answers[i], err = h.AskToSplit(ctx, id, r); err != nil {
				failures <- err
				cancel()
			}
		})
	}
	asked.Wait()
	close(failures)
	return answers, <-failures
}

// AskToSplit has one node take a step, and returns a refusal as an error.
func (h *Host) AskToSplit(ctx context.Context, id meta.NodeID, r SplitRequest) (SplitAnswer, error) {
	var a SplitAnswer
	if id == h.me.Node {
		a = h.takeSplitStep(ctx, r)
	} else if b, err := h.proc.Bus().Call(ctx, id, wire.KindSplit, wire.Encode(r)); err != nil || json.Unmarshal(b, &a) != nil {
		return a, fmt.Errorf("node %s does not respond", id)
	}
	if a.Refusal != "" {
		return a, fmt.Errorf("node %s: %s", id, a.Refusal)
	}
	return a, nil
}

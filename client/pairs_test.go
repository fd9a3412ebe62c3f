package client_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"
)

// history records operations for a linearizability check against a model with states of type S.
type history[S comparable] struct {
	name    string
	initial S
	clock   atomic.Int64

	mu  sync.Mutex
	ops []porcupine.Operation // guarded by mu
}

// step applies an operation to the model, and reports whether the model allows the observed result.
type step[S any] func(*S) bool

// begin starts an operation. The returned function completes it.
func (h *history[S]) begin() func(description string, apply step[S]) {
	call := h.clock.Add(1)
	return func(description string, apply step[S]) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.ops = append(h.ops, porcupine.Operation{Call: call, Return: h.clock.Add(1), Input: apply, Output: description})
	}
}

func (h *history[S]) check(t *testing.T) {
	t.Helper()
	model := porcupine.Model{
		Init: func() any { return h.initial },
		Step: func(state, input, _ any) (bool, any) {
			s := state.(S)
			ok := input.(step[S])(&s)
			return ok, s
		},
	}
	if porcupine.CheckOperations(model, h.ops) {
		return
	}
	var text strings.Builder
	for _, op := range h.ops {
		fmt.Fprintf(&text, "\n[%d, %d] %s", op.Call, op.Return, op.Output)
	}
	t.Errorf("%s is not linearizable from %+v:%s", h.name, h.initial, &text)
}

// interrupter is a hook that calls the function in a command's context before the command is sent.
type interrupter struct{}

func (interrupter) Command(ctx context.Context, _ string, _ int, next func(context.Context) error) error {
	if before, ok := ctx.Value(interrupter{}).(func()); ok {
		before()
	}
	return next(ctx)
}

type operation func(context.Context)

// everyPair runs every ordered pair of the named operations. The second operation runs before each
// round trip of the first in turn, and then both run in parallel, rounds times. For each run, prepare creates new
// data and returns the operations on it, which must use a client with an interrupter.
func everyPair(t *testing.T, names []string, rounds int, prepare func(name string) (ops map[string]operation, after func())) {
	ctx := timeout(t)
	for _, a := range names {
		for _, b := range names {
			for at, reached := int32(1), true; reached; at++ {
				ops, after := prepare(fmt.Sprintf("%s before round trip %d of %s", b, at, a))
				var trips atomic.Int32
				ops[a](context.WithValue(ctx, interrupter{}, func() {
					if trips.Add(1) == at {
						ops[b](ctx)
					}
				}))
				reached = trips.Load() > at
				after()
			}
			for round := range rounds {
				ops, after := prepare(fmt.Sprintf("%s parallel to %s, round %d", b, a, round))
				var both sync.WaitGroup
				both.Go(func() { ops[a](ctx) })
				both.Go(func() { ops[b](ctx) })
				both.Wait()
				after()
			}
		}
	}
}

// servers runs a test against cached and Redis. Queues and sessions do not use the lease commands,
// so the third world would add nothing.
func servers(t *testing.T, test func(t *testing.T, w world)) {
	worlds(t, func(t *testing.T, w world) {
		if w.name != "scripts" {
			test(t, w)
		}
	})
}

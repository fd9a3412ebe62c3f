// Package shutdown tracks the stages of a node's shutdown and implements SHUTDOWN.
//
// The command only records a request. The owner of the node waits for Done, lets the node hand over its
// work and clients (leaving), and then closes it (closing).
package shutdown

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
)

// Snapshot choices of a request.
const (
	saveByDefault int32 = iota
	saveAlways
	saveNever
)

// State is the progress of a node's shutdown. It is safe for concurrent use.
type State struct {
	logger *slog.Logger

	requested sync.Once       // only the first request counts, unless a later one says NOW
	done      chan struct{}   // closed by the request
	now       context.Context // canceled by NOW
	hurry     context.CancelFunc
	save      atomic.Int32
	force     atomic.Bool

	leaving atomic.Bool
	closing chan struct{}
	closed  sync.Once // guards err
	err     error
}

// New returns the state of a running node.
func New(logger *slog.Logger) *State {
	now, hurry := context.WithCancel(context.Background())
	return &State{logger: logger, now: now, hurry: hurry, done: make(chan struct{}), closing: make(chan struct{})}
}

func (s *State) request(now, force bool, save int32) {
	accept := sync.OnceFunc(func() {
		if save != saveByDefault {
			s.save.Store(save)
		}
		s.force.CompareAndSwap(false, force)
		s.logger.Info("shutdown requested by a client")
	})
	if now {
		accept()
		s.hurry()
	}
	s.requested.Do(func() {
		accept()
		close(s.done)
	})
}

// RequestNow requests an immediate shutdown on behalf of the node itself.
func (s *State) RequestNow() {
	s.requested.Do(func() {
		s.hurry()
		close(s.done)
	})
}

// Done returns a channel that is closed when a shutdown has been requested.
func (s *State) Done() <-chan struct{} { return s.done }

// Hurried reports whether the request was not to wait for clients (NOW).
func (s *State) Hurried() bool { return s.now.Err() != nil }

// UntilHurried returns a context that also ends when a request says NOW.
func (s *State) UntilHurried(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.now, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Forced reports whether the node must exit even if the final snapshot fails (FORCE).
func (s *State) Forced() bool { return s.force.Load() }

// Saves reports whether the node writes a final snapshot. It returns byDefault unless the request
// specified SAVE or NOSAVE.
func (s *State) Saves(byDefault bool) bool {
	switch s.save.Load() {
	case saveAlways:
		return true
	case saveNever:
		return false
	}
	return byDefault
}

// BeginLeaving records that the node wants no new clients.
func (s *State) BeginLeaving() { s.leaving.Store(true) }

// Leaving reports whether BeginLeaving has been called.
func (s *State) Leaving() bool { return s.leaving.Load() }

// BeginClosing wakes everything that waits on Closing. It must be called at most once.
func (s *State) BeginClosing() { close(s.closing) }

// Closing returns a channel that BeginClosing closes.
func (s *State) Closing() <-chan struct{} { return s.closing }

// CloseOnce runs closeNode on the first call. Every call waits for it and returns its result.
func (s *State) CloseOnce(closeNode func() error) error {
	s.closed.Do(func() { s.err = closeNode() })
	return s.err
}

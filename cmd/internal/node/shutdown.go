package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server/network"
)

const (
	// shutdownGrace is how long a shutdown may continue after drain-timeout, and after the
	// last progress of a snapshot. It is shorter than the 30 s that the deployments add to
	// drain-timeout, so the node can report a hang before it is killed.
	shutdownGrace = 20 * time.Second
	// progressInterval is how often a shutdown checks its deadline.
	progressInterval = time.Second
	// maxStackBytes keeps the stack dump within the capacity of a logqueue.Queue.
	maxStackBytes = 200 << 10
)

var errShutdownDeadline = errors.New("shutdown deadline exceeded")

// closers shuts down the parts of a node within a deadline.
type closers struct {
	steps      []closeStep   // in the order in which the parts were created
	patience   time.Duration // timeout for draining, shared by all steps
	progress   func() int64  // changes while a snapshot is being written; must not block
	supervisor *supervisor
	logger     *slog.Logger
	stacks     io.Writer // receives the goroutine stacks if the deadline passes

	drainProgress func() int64 // changes when the timeout for draining starts again; must not block
	drainDeadline atomic.Pointer[time.Time]
}

func noProgress() int64 { return 0 }

func (c *closers) restartDrainTimeout() {
	deadline := time.Now().Add(c.patience)
	c.drainDeadline.Store(&deadline)
}

type closeStep struct {
	name string
	run  func(context.Context) error
}

func (c *closers) add(name string, run func(context.Context) error) {
	c.steps = append(c.steps, closeStep{name, run})
}

// close runs the steps in reverse order. If the deadline passes, it leaves the current step
// running and returns errShutdownDeadline. The process must then exit.
func (c *closers) close() (err error) {
	c.restartDrainTimeout()
	expired, stop := make(chan struct{}), make(chan struct{})
	defer close(stop)
	go c.watch(expired, stop)
	for _, step := range slices.Backward(c.steps) {
		done := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithDeadline(context.Background(), *c.drainDeadline.Load())
			defer cancel()
			done <- step.run(ctx)
		}()
		select {
		case e := <-done:
			if !onlyTimedOut(e) {
				err = errtext.Join(err, e)
			}
		case <-expired:
			c.reportHang(step.name)
			return errtext.Join(err, fmt.Errorf("%w in step %q", errShutdownDeadline, step.name))
		}
	}
	return err
}

// onlyTimedOut reports whether err holds nothing but the end of the drain timeout, which is not a failure.
func onlyTimedOut(err error) bool {
	if joined, ok := errors.AsType[interface {
		error
		Unwrap() []error
	}](err); ok {
		return !slices.ContainsFunc(joined.Unwrap(), func(e error) bool { return !onlyTimedOut(e) })
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, network.ErrClosed) // clients were disconnected at the timeout
}

// watch closes expired when the deadline passes. It counts intervals instead of reading the
// clock, so that time spent suspended does not count against the process.
func (c *closers) watch(expired chan<- struct{}, stop <-chan struct{}) {
	seen, drained := c.progress(), c.drainProgress()
	for left := c.patience + shutdownGrace; left > 0; {
		select {
		case <-stop:
			return
		case <-time.After(progressInterval):
			left -= progressInterval
		}
		if now := c.drainProgress(); now != drained {
			drained, left = now, c.patience+shutdownGrace
			c.restartDrainTimeout()
			c.supervisor.tell(stopping(left))
		}
		if now := c.progress(); now != seen {
			seen, left = now, max(left, shutdownGrace)
			c.supervisor.tell(stopping(left))
		}
	}
	close(expired)
}

func (c *closers) reportHang(step string) {
	c.logger.Error("shutdown deadline exceeded; writing stack traces to standard error and exiting",
		"step", step, "drain_timeout", c.patience.String(), "grace", shutdownGrace.String())
	var dump strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&dump, 1) // a Builder cannot fail
	say(c.stacks, dump.String()[:min(dump.Len(), maxStackBytes)])
}

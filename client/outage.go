package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

const (
	outagePause = 50 * time.Millisecond
	// probeTimeout limits an attempt after the patience has run out, so that a hung server delays callers only briefly.
	probeTimeout = 500 * time.Millisecond
)

// outage retries calls during the first part of a failure, which may be a failover. The patience counts from the first
// failure of any caller, so that callers do not pile up behind a server that stays down.
type outage struct {
	patience time.Duration // 0 disables retries
	since    atomic.Int64  // Unix ns of the first failure since the server last replied; 0 if there is none
}

// do runs a call that is safe to repeat, until the server replies or the patience has run out.
func (o *outage) do(ctx context.Context, call func(context.Context) error) error {
	if o.patience <= 0 {
		return call(ctx)
	}

	for {
		err := o.attempt(ctx, call)
		switch {
		case ctx.Err() != nil, errors.Is(err, ErrClosed): // neither says anything about the server
			return err
		case !IsDown(err) && !errors.Is(err, context.DeadlineExceeded):
			if o.since.Load() != 0 { // most calls need not write to shared memory
				o.since.Store(0)
			}
			return err
		}

		o.since.CompareAndSwap(0, time.Now().UnixNano())
		if left, failing := o.left(); failing && left <= 0 || !sleep(ctx, outagePause) {
			return err
		}
	}
}

// attempt runs call once. During an outage, call gets the rest of the patience, or at least probeTimeout.
func (o *outage) attempt(ctx context.Context, call func(context.Context) error) error {
	left, failing := o.left()
	if !failing {
		return call(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, max(left, probeTimeout))
	defer cancel()
	return call(ctx)
}

func (o *outage) left() (left time.Duration, failing bool) {
	since := o.since.Load()
	return o.patience - time.Since(time.Unix(0, since)), since != 0
}

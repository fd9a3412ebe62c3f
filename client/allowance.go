package client

import (
	"context"
	"errors"
	"math"
	"time"
)

const (
	// unlimited is the allowance of a call that only the command timeout limits.
	unlimited = time.Duration(math.MaxInt64)
	// minOverdue is the shortest delay that counts against the cache. Without it, callers
	// that arrive with almost no time left would open the breaker of a healthy cache.
	minOverdue = 25 * time.Millisecond
)

var errOverdue = errors.New("the cache did not reply within its share of the caller's deadline")

// allowance returns how long a call with a fallback may wait for a reply: a quarter of
// its remaining time.
func (c *Client) allowance(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		if share := time.Until(deadline) / 4; share < 2*c.opts.timeout {
			return share
		}
	}
	return unlimited
}

// allowance is Client.allowance for reads, which have no fallback under the policy Fail.
func (k *Cache[T]) allowance(ctx context.Context) time.Duration {
	if k.policy.OnDown.limit < 0 {
		return unlimited
	}
	return k.c.allowance(ctx)
}

// within runs send and returns its error, or ErrTimeout after the allowed time. After an error,
// send may still be running, so the caller must not read the variables that it sets.
//
// An overdue request continues in the background until the deadline of ctx. Canceling it earlier
// would lose a lease that the server grants late, and block the key until that lease expires.
// The transport also ignores contexts while its queue is full.
func (c *Client) within(ctx context.Context, allowed time.Duration, op string, send func(context.Context) error) error {
	if allowed == unlimited {
		return send(ctx)
	}
	done := make(chan error, 1)
	if !c.workOnRunner(func() { done <- untilDeadline(ctx, send) }) {
		return &Error{op, ErrClosed, errClosedCall}
	}
	timer := time.NewTimer(allowed)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	}
	if allowed >= minOverdue {
		c.health.sawOverdue()
	} else {
		time.AfterFunc(minOverdue-allowed, func() {
			if len(done) == 0 {
				c.health.sawOverdue()
			}
		})
	}
	return &Error{op, ErrTimeout, errOverdue}
}

// untilDeadline runs send with the deadline of ctx, even if the caller returns and cancels ctx.
// The deadline must stay, because other calls wait for a connection that send is opening.
func untilDeadline(ctx context.Context, send func(context.Context) error) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		return send(ctx)
	}
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	return send(ctx)
}

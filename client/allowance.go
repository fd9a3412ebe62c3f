package client

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// unlimited is the allowance of a call that only the command timeout limits.
	unlimited = time.Duration(math.MaxInt64)
	// minOverdue is the shortest delay that counts against the cache. Without it, callers
	// that arrive with almost no time left would open the breaker of a healthy cache.
	minOverdue = 25 * time.Millisecond
	// minAbandon is the shortest allowance that a healthy cache is expected to meet.
	minAbandon = 5 * time.Millisecond
	// allowanceShare divides the caller's remaining time.
	allowanceShare = 4
)

var errOverdue = errors.New("the cache did not reply within its share of the caller's deadline")

// allowance returns how long a call with a fallback may wait for a reply: a quarter of
// its remaining time.
func (c *Client) allowance(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		if share := time.Until(deadline) / allowanceShare; share < 2*c.opts.timeout {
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

// limit returns a context for a lookup on the caller's goroutine, which ends after the allowed time. That is much
// cheaper than within, but a lease that arrives late must be reclaimed. So limit returns nil, and the caller must use
// within, unless the cache has been prompt recently.
func (k *Cache[T]) limit(ctx context.Context, allowed time.Duration) context.Context {
	if allowed == unlimited {
		return ctx
	}
	if allowed < minAbandon || k.c.waiters.watched.Load() > 0 || k.leasesMayBeLost() {
		return nil
	}
	deadline, _ := ctx.Deadline()
	return &limitedContext{Context: ctx, allowed: allowed, due: deadline.Add(-(allowanceShare - 1) * allowed)}
}

// leasesMayBeLost reports whether a lease from a recent failure may still exist.
func (k *Cache[T]) leasesMayBeLost() bool {
	return k.c.health.troubledWithin(k.policy.LockTTL + time.Second)
}

// limitedContext also ends at due. It starts its timer only if Done is called, which a prompt call does not do.
type limitedContext struct {
	context.Context
	allowed time.Duration
	due     time.Time
	once    sync.Once
	timed   atomic.Pointer[context.Context]
}

func (c *limitedContext) Done() <-chan struct{} {
	c.once.Do(func() {
		timed, cancel := context.WithDeadline(c.Context, c.due)
		_ = cancel // due or the caller's own cancel releases the timer
		c.timed.Store(&timed)
	})
	return (*c.timed.Load()).Done()
}

func (c *limitedContext) Err() error {
	if timed := c.timed.Load(); timed != nil {
		return (*timed).Err()
	}
	return c.Context.Err()
}

// within runs send and returns its error, or ErrTimeout after the allowed time. After an error,
// send may still be running, so the caller must not read the variables that it sets.
//
// An overdue request continues in the background until the deadline of ctx. Canceling it earlier
// would lose a lease that the server grants late, and block the key until that lease expires.
func (c *Client) within(ctx context.Context, allowed time.Duration, op string, send func(context.Context) error) error {
	if allowed == unlimited {
		return send(ctx)
	}
	done := make(chan error, 1)
	if !c.work(func() { done <- untilDeadline(ctx, send) }) {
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
func untilDeadline(ctx context.Context, send func(context.Context) error) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		return send(ctx)
	}
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	return send(ctx)
}

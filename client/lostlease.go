package client

import (
	"context"
	"errors"
	"time"
)

// overdue returns the error of a lookup of ids that ran under the result of limit. It returns ErrTimeout if the
// allowance ended the lookup.
func (k *Cache[T]) overdue(limited context.Context, op string, err error, ids ...string) error {
	l, ok := limited.(*limitedContext)
	if !ok || !errors.Is(err, context.DeadlineExceeded) || l.Err() == nil || l.Context.Err() != nil {
		return err
	}
	if k.c.health.noteIncident(); l.allowed >= minOverdue {
		k.c.health.sawOverdue()
	}
	var unclaimed []string
	for _, id := range ids {
		if _, taken := k.reclaiming.LoadOrStore(id, true); !taken {
			unclaimed = append(unclaimed, id)
		}
	}
	if len(unclaimed) > 0 {
		k.c.work(func() { k.reclaim(k.detached(l), unclaimed, l.due.Add(-l.allowed)) })
	}
	return &Error{op, ErrTimeout, errOverdue}
}

// reclaim ends the leases that the server grants to a lookup after its caller has left. Every other reader of these
// keys would wait for the lease to expire. The tokens are lost with the reply, so reclaim invalidates each key whose
// lease began after the lookup was sent. If that lease is another caller's, the key is loaded once more.
func (k *Cache[T]) reclaim(ctx context.Context, ids []string, sent time.Time) {
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = k.key(id)
		defer k.reclaiming.Delete(id)
	}
	ctx, cancel := context.WithTimeout(ctx, k.policy.LockTTL)
	defer cancel()
	leases := k.c.link.Load().leases
	// The lookup may be on another connection, so it gets some time once the server replies again.
	for replied := false; !replied; {
		_, err := leases.peek(ctx, keys[0])
		pause := sickFor
		if replied = !IsDown(err); replied {
			pause = minOverdue
		}
		if !sleep(ctx, pause) {
			return
		}
	}
	answers, _ := leases.read(ctx, keys, time.Millisecond) // a lease of this read needs no release
	var lost []string
	for i, a := range answers {
		if a.state == isWait && a.left >= k.lease()-time.Since(sent) {
			lost = append(lost, keys[i])
		}
	}
	if len(lost) > 0 {
		_ = leases.invalidate(ctx, lost) // otherwise the leases expire
	}
}

package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Update changes what a value is made from: it runs commit, which writes to the
// database, and invalidates the value, and the tags, whatever commit returned.
//
// Before the commit the key is held: until the invalidation, at most for
// Policy.HoldTTL, readers load for themselves and nobody fills. So a load that
// read the old row cannot come back after the commit, and when the process dies
// in between, what is read after the hold is what was committed.
//
// commit's error is returned as it is. When it succeeded and the cache did not
// surely hear of it, the error Is ErrInvalidate: call Invalidate again, or leave
// it to an outbox; a hold that was set ends by itself.
//
// If ctx has a deadline, Update waits at most a quarter of the remaining time for the hold, and
// as long again for the invalidation. It skips the hold while the cache is known to be down.
// The invalidation is always attempted, so Update may return after ctx ends. An overdue
// invalidation continues in the background for up to the command timeout.
func (k *Cache[T]) Update(ctx context.Context, id string, commit func(context.Context) error, tags ...string) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	allowed := k.c.allowance(ctx)
	unheld := errSick
	if !k.c.health.down(allowed) {
		unheld = k.hold(ctx, allowed, id)
	}
	if unheld != nil { // a cache that is down does not stop writes
		k.c.opts.logger.WarnContext(ctx, "client: cannot lock a cache key before a database update; updating the database anyway", "cache", k.name, "err", unheld)
	}
	if unheld == errSick {
		allowed = min(allowed, sickFor)
	}
	k.forget(id)
	defer func() { // a panic in commit may come after the database's
		switch e := k.settleUpdate(ctx, allowed, id, tags); {
		case e == nil:
		case err == nil:
			err = failuref(ErrInvalidate, e, "the database update committed, but cache %q may serve the old value until you invalidate it", k.name)
		default: // ErrInvalidate would say that there is something new to be read
			k.c.opts.logger.WarnContext(ctx, "client: the database commit failed, and the cached key could not be invalidated", "cache", k.name, "err", e)
		}
	}()
	return commit(ctx)
}

// hold blocks fills of id. An overdue hold is not retried, because it could arrive after the invalidation.
func (k *Cache[T]) hold(ctx context.Context, allowed time.Duration, id string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, err := k.c.up(ctx, &request{name: "LEASEHOLD"})
	if err != nil {
		return err
	}
	err = k.c.within(ctx, allowed, "LEASEHOLD", func(context.Context) error {
		return l.leases.hold(ctx, k.key(id), k.policy.HoldTTL)
	})
	if IsDown(err) && !errors.Is(err, errOverdue) && ctx.Err() == nil {
		k.c.health.saw(true)
	}
	return err
}

// settleUpdate invalidates though the caller may have given up meanwhile.
func (k *Cache[T]) settleUpdate(ctx context.Context, allowed time.Duration, id string, tags []string) error {
	tags = slices.Clone(tags) // the request may outlive the call
	if deadline, ok := ctx.Deadline(); ok && allowed != unlimited && ctx.Err() == nil {
		allowed = min(allowed, time.Until(deadline)/2)
	}
	return k.c.within(k.detached(ctx), max(allowed, minOverdue), "INVALIDATE", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, k.c.opts.timeout)
		defer cancel()
		err := errors.Join(k.Invalidate(ctx, id), k.c.InvalidateTags(ctx, tags...))
		if err == nil {
			k.c.health.saw(false)
		}
		return err
	})
}

// Invalidate drops values and has loads of them under way refused. After an
// error its outcome is unknown: it may be repeated.
func (k *Cache[T]) Invalidate(ctx context.Context, ids ...string) error {
	if len(ids) == 0 {
		return nil
	}
	l, err := k.c.up(ctx, &request{name: "INVALIDATE"})
	if err != nil {
		return err
	}
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = k.key(id)
		k.forget(id)
	}
	err = l.leases.invalidate(ctx, keys)
	for _, id := range ids {
		k.forget(id) // what was read meanwhile
	}
	return err
}

// InvalidateTags drops all values, of all Caches, that carry one of the tags,
// and has loads under way that will carry them refused. It costs the same
// however many those are. After an error its outcome is unknown: repeat it.
func (k *Cache[T]) InvalidateTags(ctx context.Context, tags ...string) error {
	return k.c.InvalidateTags(ctx, tags...)
}

// InvalidateTags is Cache.InvalidateTags: tags are the client's, not a Cache's.
func (c *Client) InvalidateTags(ctx context.Context, tags ...string) error {
	if len(tags) == 0 {
		return nil
	}
	l, err := c.up(ctx, &request{name: "INVALIDATETAG"})
	if err != nil {
		return err
	}
	err = l.leases.invalidateTags(ctx, tags)
	if c.near != nil {
		for _, t := range tags {
			c.near.dropTag(t)
		}
	}
	return err
}

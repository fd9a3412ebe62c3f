package client

import (
	"context"
	"time"
)

// wait returns the result of a flight. If the cache fails or delays the flight, wait loads
// the value directly. If again is true, the result may be too old for this caller.
func (k *Cache[T]) wait(ctx context.Context, s seat[T], load Loader[T]) (v T, meta Meta, err error, again bool) {
	var check, overdue <-chan time.Time
	late := k.patience()
	var loaded, probed <-chan struct{}
	allowed := k.allowance(ctx)
	if allowed != unlimited && s.needsCache() {
		check = time.After(allowed / 2)
	}
	if k.c.allowance(ctx) != unlimited && (!s.late || allowed != unlimited) {
		loaded = s.loaded
	}
	var unfilled <-chan time.Time
	for {
		select {
		case <-s.done:
			switch {
			case s.down != nil:
				return k.loadDirect(ctx, s.id, load, s.down)
			case s.late && !s.vouched:
				return v, meta, nil, true
			}
			return s.value, s.meta, s.err, false
		case <-ctx.Done():
			return v, meta, ctx.Err(), false
		case <-late:
			v, meta, err = k.outwaited(s.flight)
			return v, meta, err, false
		case <-loaded:
			loaded, unfilled = nil, time.After(k.c.allowance(ctx)-time.Since(s.loadedAt))
		case <-unfilled:
			if s.late {
				return k.loadDirect(ctx, s.id, load, errOverdue)
			}
			return s.value, s.meta, s.err, false
		case <-check:
			// Another process holds the lease. To prevent a stampede, the caller keeps waiting
			// while the cache responds. After an outage, however, the lease may have no owner.
			if s.needsCache() {
				overdue = time.After(allowed)
				if !k.leasesMayBeLost() {
					probed = k.checkCache(ctx, s.flight)
				}
			}
		case <-probed:
			probed, overdue, check = nil, nil, time.After(allowed/2)
		case <-overdue:
			if s.needsCache() {
				return k.loadDirect(ctx, s.id, load, errOverdue)
			}
		}
	}
}

// patience returns a channel that ends a caller's wait for a load, or nil if loads cannot outlast their callers.
func (k *Cache[T]) patience() <-chan time.Time {
	if k.policy.FillTimeout > k.policy.LoadTimeout {
		return time.After(k.policy.LoadTimeout + lastWord)
	}
	return nil
}

// outwaited returns the result for a caller that has waited for Policy.LoadTimeout.
func (k *Cache[T]) outwaited(f *flight[T]) (v T, meta Meta, err error) {
	old, age := f.outdated()
	if v, meta, ok := k.decodeOld(f.id, old, age); ok {
		return v, meta, nil
	}
	return v, meta, k.slowLoad()
}

func (k *Cache[T]) slowLoad() error {
	return failuref(ErrLoader, errSlow, "cannot load a value for cache %q", k.name)
}

// checkCache returns a channel that is closed if the cache replies to a read of f's key.
// The callers of a flight share one read at a time.
func (k *Cache[T]) checkCache(ctx context.Context, f *flight[T]) <-chan struct{} {
	f.home.mu.Lock()
	defer f.home.mu.Unlock()
	if f.probe == nil {
		f.probe = make(chan struct{})
		k.c.work(func() {
			_, err := k.c.link.Load().leases.peek(k.detached(ctx), k.key(f.id))
			f.home.mu.Lock()
			defer f.home.mu.Unlock()
			if !IsDown(err) {
				close(f.probe)
			}
			f.probe = nil
		})
	}
	return f.probe
}

package client

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// Direct loads replace a cache that is down or late. Their callers also keep asking the cache, and take the
// first result. A direct load is never cached, so it is dropped or canceled once no caller waits for it.

// loadDirect follows Policy.OnDown. Concurrent callers share the loads of an id.
func (k *Cache[T]) loadDirect(ctx context.Context, id string, load Loader[T], why error) (v T, meta Meta, err error, again bool) {
	if _, batched := ctx.(batchContext); batched {
		return v, meta, &batchFallback{why}, false
	}
	s, fresh := k.uncached.open(id, false)
	defer s.desert()
	if fresh {
		k.background(s.flight, func() { k.flyDirect(ctx, s.flight, load, why) })
	}
	cached, stop := k.recheck(ctx, []string{id})
	defer stop()
	for late := k.patience(); ; {
		select {
		case <-s.done:
			return s.value, s.meta, s.err, false
		case answers := <-cached:
			if v, meta, err, ok := k.takeFresh(id, &answers[0]); ok {
				return v, meta, err, false
			}
		case <-late:
			v, meta, err = k.outwaited(s.flight)
			return v, meta, err, false
		case <-ctx.Done():
			return v, meta, ctx.Err(), false
		}
	}
}

// flyDirect runs a direct load, and starts the next one if more callers arrived meanwhile.
func (k *Cache[T]) flyDirect(ctx context.Context, f *flight[T], load Loader[T], why error) {
	wanted, cancel := context.WithCancel(k.detached(ctx))
	defer cancel()
	f.onDeserted(cancel)
	p, err := k.turn(wanted, why)
	if err != nil {
		f.fail(err)
		return
	}
	defer p.leave()
	if !f.beginDirect() {
		return
	}
	k.c.stats.direct.add(1)
	got, err := guard(wanted, k, p, k.policy.LoadTimeout, load)
	next := f.succeed()
	f.land(got.Value, Meta{Source: FromDirect}, err, false)
	if next != nil {
		k.background(next, func() { k.flyDirect(ctx, next, load, why) })
	}
}

// loadManyDirect is loadDirect for several ids, with one call of load.
func (k *Cache[T]) loadManyDirect(ctx context.Context, out map[string]T, ids []string, load ManyLoader[T], why error) error {
	wanted, cancel := context.WithCancel(k.detached(ctx))
	defer cancel()
	var missing atomic.Pointer[[]string] // shrinks if the cache recovers while the load is queued
	missing.Store(&ids)
	var got map[string]Loaded[T]
	done := make(chan error, 1)
	if !k.c.work(func() {
		p, err := k.turn(wanted, why)
		if err == nil {
			defer p.leave()
			k.c.stats.direct.add(1)
			got, err = guard(wanted, k, p, k.policy.LoadTimeout, func(ctx context.Context) (map[string]Loaded[T], error) {
				return load(ctx, slices.Clone(*missing.Load()))
			})
		}
		done <- err
	}) {
		return &Error{"MLEASE", ErrClosed, errClosedCall}
	}
	cached, stop := k.recheck(ctx, ids)
	defer stop()
	for late := k.patience(); ; {
		select {
		case err := <-done:
			for _, id := range *missing.Load() {
				if loaded, ok := got[id]; ok && err == nil {
					out[id] = loaded.Value
				}
			}
			return ignore(err, ErrNotFound)
		case answers := <-cached:
			var rest []string
			for i, id := range ids {
				if v, _, err, ok := k.takeFresh(id, &answers[i]); !ok {
					rest = append(rest, id)
				} else if err == nil {
					out[id] = v
				}
			}
			if len(rest) == 0 {
				return nil
			}
			missing.Store(&rest)
		case <-late:
			return k.slowLoad()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// recheck reads ids as soon as the cache replies again, and sends the answers once. The reads take no
// leases, and respect the circuit breakers.
func (k *Cache[T]) recheck(ctx context.Context, ids []string) (_ <-chan []answer, stop func()) {
	waiting, stop := context.WithCancel(ctx)
	cached := make(chan []answer, 1)
	k.c.work(func() {
		for pause := minOverdue; sleep(waiting, pause); pause = min(2*pause, sickFor/2) {
			l := k.c.link.Load()
			if l == nil || k.c.health.down(0) {
				continue
			}
			answers := make([]answer, len(ids))
			var failed atomic.Bool
			err := k.side(len(ids), func(i int) (err error) {
				if failed.Load() || i > 0 && waiting.Err() != nil {
					return ErrUnavailable
				}
				// The read outlives its caller, because it may be the breaker's only probe.
				if answers[i], err = l.leases.peek(k.detached(ctx), k.key(ids[i])); err != nil {
					failed.Store(true)
				} else {
					k.c.health.saw(false)
				}
				return err
			})
			if err == nil {
				cached <- answers
			}
			if !IsDown(err) {
				return
			}
		}
	})
	return cached, stop
}

// takeFresh returns the result of a peek. ok is false if the id still needs a load.
func (k *Cache[T]) takeFresh(id string, a *answer) (v T, meta Meta, err error, ok bool) {
	if a.state != isHit && a.state != isNegative {
		return v, meta, nil, false
	}
	v, meta, err = k.take(id, a, &ticket{})
	return v, meta, err, err == nil || err == ErrNotFound
}

// place is one of the direct loads that Policy.OnDown allows. It is free again when the load and all
// loaders that it left running have ended. Other loads have a nil place.
type place struct {
	direct chan struct{}
	users  atomic.Int32
}

func (p *place) enter() {
	if p != nil {
		p.users.Add(1)
	}
}

func (p *place) leave() {
	if p != nil && p.users.Add(-1) == 0 {
		<-p.direct
	}
}

// turn waits for a place among the direct loads, and enters it. wanted ends when the client is closed, or
// when no caller is left to see the error.
func (k *Cache[T]) turn(wanted context.Context, why error) (*place, error) {
	if k.policy.OnDown.limit < 0 {
		return nil, &Error{"LEASE", ErrUnavailable, why}
	}
	timer := time.NewTimer(k.policy.LoadTimeout)
	defer timer.Stop()
	select {
	case k.direct <- struct{}{}:
		if wanted.Err() == nil {
			p := &place{direct: k.direct}
			p.enter()
			return p, nil
		}
		<-k.direct
	case <-timer.C:
		return nil, failuref(ErrOverloaded, why, "too many loader calls are running (see Policy.OnDown) while cache %q is down", k.name)
	case <-wanted.Done():
	}
	return nil, &Error{"LEASE", ErrClosed, why}
}

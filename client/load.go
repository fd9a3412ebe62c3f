package client

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

// PanicError is a loader's panic as its callers see it. It Is ErrLoaderPanic and
// ErrLoader.
type PanicError struct {
	Value any
	Stack []byte
}

// Error tells what the loader panicked with.
func (e *PanicError) Error() string { return fmt.Sprintf("%v: %v", ErrLoaderPanic, e.Value) }

// Is reports ErrLoaderPanic and ErrLoader.
func (e *PanicError) Is(target error) bool { return target == ErrLoaderPanic || target == ErrLoader }

// lead opens a flight for the answer a, and runs it in the background. A caller without a token
// joins an existing flight. If down is not nil, the flight is already aborted.
func (k *Cache[T]) lead(ctx context.Context, id string, load Loader[T], a answer, down error) seat[T] {
	if down != nil {
		s := seat[T]{flight: k.under.apart(id)}
		s.abort(down)
		k.under.resolve(id, s)
		return s
	}
	k.c.health.saw(false)
	s, fresh := k.under.open(id, a.state == isLoad)
	k.under.resolve(id, s) // before it begins
	if fresh {
		k.background(s.flight, func() { k.fly(ctx, s.flight, load, a) })
	}
	return s
}

// refresh loads in the background; its caller has a value already.
func (k *Cache[T]) refresh(ctx context.Context, id string, load Loader[T], a answer) {
	f := k.under.apart(id)
	k.background(f, func() {
		k.loadLeased(ctx, f, load, a)
		if f.err != nil && !errors.Is(f.err, ErrNotFound) {
			k.c.opts.logger.WarnContext(ctx, "client: background refresh of a cached value failed", "cache", k.name, "err", f.err)
		}
	})
}

func (k *Cache[T]) background(f *flight[T], run func()) {
	if !k.c.work(run) {
		f.fail(&Error{"LEASE", ErrClosed, errClosedCall})
	}
}

// fly does what the answer says until there is a result.
func (k *Cache[T]) fly(ctx context.Context, f *flight[T], load Loader[T], a answer) {
	for closed := false; ; {
		switch a.state {
		case isLoad:
			k.loadLeased(ctx, f, load, a)
			return
		case isBypass:
			k.loadUnfilled(ctx, f, load)
			return
		case isWait:
			var err error
			if a, err = k.await(ctx, f.id); err != nil {
				k.fallBack(f, err)
				return
			}
		default:
			// Who joined came perhaps after the server made this answer: one more, made now
			// that nobody joins, is good for all of them.
			if (closed || !f.close()) && k.deliver(ctx, f, load, a) {
				return
			}
			closed = true
			var err error
			if a, _, err = k.ask(k.detached(ctx), f.id); err != nil {
				k.fallBack(f, err)
				return
			}
		}
	}
}

// deliver lands with an answer that has a value, or says that there is none; false: the
// codec refused the value, which was dropped.
func (k *Cache[T]) deliver(ctx context.Context, f *flight[T], load Loader[T], a answer) bool {
	if a.state == isRefresh {
		k.refresh(ctx, f.id, load, a)
	}
	v, meta, err := k.take(f.id, &a, &ticket{})
	if errors.Is(err, ErrCodec) {
		if err = k.discard(k.detached(ctx), err, f.id); err != nil {
			k.fallBack(f, err)
			return true
		}
		return false
	}
	f.land(v, meta, err, true)
	return true
}

// fallBack lands when the cache failed in the middle.
func (k *Cache[T]) fallBack(f *flight[T], err error) {
	if k.useless(k.c.life, err) {
		f.abort(err)
		return
	}
	f.fail(err)
}

// await waits for another's load, as long as a few of them may take.
func (k *Cache[T]) await(ctx context.Context, id string) (answer, error) {
	k.c.stats.waits.add(1)
	ctx, cancel := context.WithTimeout(k.detached(ctx), 2*(k.policy.FillTimeout+k.policy.LockTTL))
	defer cancel()
	l, err := k.c.up(ctx, &request{name: "LEASE"})
	if err != nil {
		return answer{}, err
	}
	a, err := l.leases.wait(ctx, k.key(id), k.lease())
	if err != nil && ctx.Err() == context.DeadlineExceeded {
		err = &Error{"LEASE", ErrTimeout, err}
	}
	return a, err
}

// detached keeps the values of a caller's context but ends with the client only.
type lifetimeContext struct {
	context.Context // for values
	life            context.Context
}

func (c lifetimeContext) Deadline() (time.Time, bool) { return time.Time{}, false }
func (c lifetimeContext) Done() <-chan struct{}       { return c.life.Done() }
func (c lifetimeContext) Err() error                  { return c.life.Err() }

func (k *Cache[T]) detached(ctx context.Context) context.Context {
	return lifetimeContext{ctx, k.c.life}
}

// loadLeased loads with a's token and fills.
func (k *Cache[T]) loadLeased(ctx context.Context, f *flight[T], load Loader[T], a answer) {
	f.beginWith(a.value, a.age)
	stop := k.keepLeases(ctx, []string{f.id}, []token{a.token})
	began := time.Now()
	got, err := guard(k.detached(ctx), k, nil, k.policy.FillTimeout, load)
	took := time.Since(began)
	stop()
	f.close()
	k.offer(ctx, f, a, got, took, err)()
}

// offer publishes the result of a load to callers that cannot wait for the server. The returned
// function fills or releases the lease, and lands f. The flight must be closed.
func (k *Cache[T]) offer(ctx context.Context, f *flight[T], a answer, got Loaded[T], took time.Duration, err error) (settle func()) {
	var stored *fill
	if err == nil && !expired(k.policy.ttl(got.TTL)) {
		stored, f.err = k.fill(f.id, got, took)
	}
	switch {
	case f.err != nil:
		f.meta, f.vouched = Meta{Age: -1}, true
	case err == nil:
		f.value, f.meta = got.Value, Meta{Source: FromLoad}
	case errors.Is(err, ErrNotFound):
		f.meta, f.err = Meta{Source: FromLoad}, err
		if k.policy.NegativeTTL > 0 {
			stored = &fill{negative: true, ttl: k.policy.NegativeTTL, jitter: k.policy.Jitter}
		}
	default:
		f.value, f.meta, f.err = k.oldOrError(f.id, a, err)
		f.vouched = true
	}
	f.loadedAt = time.Now()
	close(f.loaded)
	return func() {
		if stored != nil {
			f.vouched = k.tryFill(ctx, f.id, a.token, stored)
		} else {
			k.giveUp(ctx, f.id, a.token)
		}
		close(f.done)
	}
}

// oldOrError returns the old value if the policy kept one, and otherwise the loader's error.
func (k *Cache[T]) oldOrError(id string, a answer, err error) (T, Meta, error) {
	if a.state != isRefresh {
		if v, meta, ok := k.decodeOld(id, a.value, a.age); ok {
			return v, meta, nil
		}
	}
	var none T
	return none, Meta{Age: -1}, err
}

// decodeOld reads an old value that is given in place of one that does not come; false: there is
// none, or the codec refuses it.
func (k *Cache[T]) decodeOld(id string, old []byte, age time.Duration) (v T, meta Meta, ok bool) {
	if old == nil || k.codec.Decode(k.key(id), old, &v) != nil {
		return v, meta, false
	}
	k.c.stats.stale.add(1)
	return v, Meta{Source: FromStale, Age: age}, true
}

// tryFill reports that the fill was accepted: the value is as new as can be.
func (k *Cache[T]) tryFill(ctx context.Context, id string, t token, f *fill) bool {
	ctx, cancel := context.WithTimeout(k.detached(ctx), k.c.opts.timeout)
	defer cancel()
	l, err := k.c.up(ctx, &request{name: "LEASEFILL"})
	if err != nil {
		return false
	}
	ok, err := l.leases.fill(ctx, k.key(id), t, f)
	switch {
	case err != nil:
		k.c.opts.logger.WarnContext(ctx, "client: failed to cache a loaded value", "cache", k.name, "err", err)
		k.release(ctx, id, t)
	case !ok:
		k.c.stats.refused.add(1)
	}
	k.forget(id)
	return err == nil && ok
}

// retryAfter is for how long an old value is served to all after a load failed.
const retryAfter = time.Second

func (k *Cache[T]) giveUp(ctx context.Context, id string, t token) {
	ctx, cancel := context.WithTimeout(k.detached(ctx), k.c.opts.timeout)
	defer cancel()
	l, err := k.c.up(ctx, &request{name: "LEASEGIVEUP"})
	if err == nil {
		err = l.leases.giveUp(ctx, k.key(id), t, retryAfter)
	}
	if err != nil {
		k.release(ctx, id, t)
	}
}

// release returns an unused lease in the background. It retries for as long as the lease can last,
// because every other reader of the key is waiting for it.
func (k *Cache[T]) release(ctx context.Context, id string, t token) {
	k.c.work(func() {
		ctx, cancel := context.WithTimeout(k.detached(ctx), k.policy.LockTTL)
		defer cancel()
		for pause := 50 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
			err := k.c.link.Load().leases.giveUp(ctx, k.key(id), t, time.Millisecond)
			if err == nil {
				return
			}
			if !IsDown(err) || !sleep(ctx, pause) {
				k.c.opts.logger.WarnContext(ctx, "client: failed to release a key's lease (the lock for loading it); other clients cannot load the key until the lease expires", "cache", k.name, "err", err)
				return
			}
		}
	})
}

// lease is for how long the right to load is asked for. It is LockTTL, unless answers
// are not waited for that long: of a lease whose answer is lost nobody knows, and all
// wait for its end. Who gets it extends it.
func (k *Cache[T]) lease() time.Duration { return min(k.policy.LockTTL, 2*k.c.opts.timeout) }

// keepLeases extends leases until stop is called.
func (k *Cache[T]) keepLeases(ctx context.Context, ids []string, tokens []token) (stop func()) {
	ctx, cancel := context.WithCancel(k.detached(ctx))
	k.c.work(func() {
		for left := k.lease(); sleep(ctx, left/3); left = k.policy.LockTTL {
			l, err := k.c.up(ctx, &request{name: "LEASEEXTEND"})
			for i := range ids {
				if err == nil {
					_, err = l.leases.extend(ctx, k.key(ids[i]), tokens[i], k.policy.LockTTL)
				}
			}
		}
	})
	return cancel
}

// loadUnfilled loads while the key is held for a change.
func (k *Cache[T]) loadUnfilled(ctx context.Context, f *flight[T], load Loader[T]) {
	f.begin()
	got, err := guard(k.detached(ctx), k, nil, k.policy.LoadTimeout, load)
	f.close()
	f.land(got.Value, Meta{Source: FromLoad}, err, false)
}

// guard runs what loads, for most at the longest, its panics caught, and its hooks. An error
// of it that is not ErrNotFound is an ErrLoader.
func guard[T, R any](ctx context.Context, k *Cache[T], p *place, most time.Duration, load func(context.Context) (R, error)) (got R, err error) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	k.c.stats.loads.add(1)
	err = k.c.chain.load(ctx, k.name, func(ctx context.Context) (err error) {
		got, err = caught(ctx, most+lastWord, p, load)
		if err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrLoader) {
			return err
		}
		return failuref(ErrLoader, err, "the loader for cache %q failed", k.name)
	})
	if err != nil && !errors.Is(err, ErrNotFound) && ctx.Err() != context.Canceled {
		k.c.stats.loadFails.add(1)
	}
	return got, err
}

var (
	errGoexit = errors.New("the function called runtime.Goexit")
	errSlow   = failuref(context.DeadlineExceeded, nil, "timed out waiting for the loader function, which is still running")
	errDeaf   = failuref(context.DeadlineExceeded, nil, "it timed out and is still running; make it return when its context is done")
)

// lastWord is how long a loader whose context has ended may take to say what came of it.
const lastWord = 100 * time.Millisecond

// caught turns a panic into an error. It runs load in a goroutine of its own: one that
// ends its goroutine (runtime.Goexit, a test's FailNow) would leave its callers waiting
// for ever, and so might one that does not heed its context, which is left to itself
// after most. What it brings then is dropped.
func caught[R any](ctx context.Context, most time.Duration, p *place, load func(context.Context) (R, error)) (R, error) {
	type result struct {
		got R
		err error
	}
	done := make(chan result, 1)
	p.enter()
	go func() {
		defer p.leave()
		r := result{err: errGoexit}
		defer func() {
			if v := recover(); v != nil {
				r.err = &PanicError{v, debug.Stack()}
			}
			done <- r
		}()
		r.got, r.err = load(ctx)
	}()
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case r := <-done:
		return r.got, r.err
	case <-timer.C:
		return result{}.got, errDeaf
	}
}

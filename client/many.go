package client

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// ManyLoader brings the values of several ids; those that there are not are left
// out of its result.
type ManyLoader[T any] func(ctx context.Context, ids []string) (map[string]Loaded[T], error)

// GetOrLoadMany is GetOrLoad for several ids in one round trip a node: those that
// nobody has are loaded together by one call of load, those that others are
// loading are waited for. Ids that there are not are absent from the result. An
// error leaves the result incomplete.
func (k *Cache[T]) GetOrLoadMany(ctx context.Context, ids []string, load ManyLoader[T]) (map[string]T, error) {
	out := make(map[string]T, len(ids))
	ids = k.nearMany(distinct(ids), out)
	if len(ids) == 0 {
		return out, nil
	}
	if err := ctx.Err(); err != nil {
		return out, err
	}
	answers, tickets, err := k.askManyInTime(ctx, ids)
	if err != nil {
		if !k.useless(ctx, err) {
			return out, err
		}
		return out, k.loadManyDirect(ctx, out, ids, load, err)
	}
	var mine, others, bad []string
	var leases []answer
	var failed, why error
	for i := range answers {
		a, t := &answers[i], &ticket{}
		if k.policy.Near {
			t = &tickets[i]
		}
		switch a.state {
		case isLoad, isBypass:
			mine, leases = append(mine, ids[i]), append(leases, *a)
			continue
		case isWait:
			others = append(others, ids[i])
			continue
		case isRefresh:
			k.refresh(ctx, ids[i], one(load, ids[i]), *a)
		}
		if err := k.takeMany(out, ids[i], a, t); err != nil {
			bad, why = append(bad, ids[i]), err
		}
	}
	k.c.stats.misses.add(int64(len(mine) + len(others)))
	if len(mine) > 0 {
		failed = errors.Join(failed, k.loadMany(ctx, out, mine, leases, load))
	}
	failed = errors.Join(failed, k.awaitMany(ctx, out, others, load))
	if len(bad) > 0 {
		failed = errors.Join(failed, k.replaceMany(ctx, out, bad, load, why))
	}
	return out, failed
}

// replaceMany reads values that the codec refuses as misses; see undecodable.
func (k *Cache[T]) replaceMany(ctx context.Context, out map[string]T, ids []string, load ManyLoader[T], why error) error {
	err := k.c.within(ctx, k.allowance(ctx), "INVALIDATE", func(ctx context.Context) error { return k.discard(ctx, why, ids...) })
	if err != nil {
		if k.useless(ctx, err) {
			return k.loadManyDirect(ctx, out, ids, load, err)
		}
		return err
	}
	anew, err := k.GetOrLoadMany(ctx, ids, load)
	maps.Copy(out, anew)
	return err
}

func distinct(ids []string) []string {
	seen := make(map[string]bool, len(ids))
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		if !seen[id] {
			seen[id] = true
			out = append(out, id)
		}
	}
	return out
}

// nearMany takes what the process has itself, and returns the rest.
func (k *Cache[T]) nearMany(ids []string, out map[string]T) []string {
	if !k.policy.Near {
		return ids
	}
	rest := ids[:0]
	for _, id := range ids {
		v, _, err, ok := k.fromNear(id)
		switch {
		case !ok:
			rest = append(rest, id)
		case err == nil:
			out[id] = v
		}
	}
	return rest
}

// askManyInTime is askMany within the caller's allowance. If it fails, it releases the leases
// that arrive late or with a partial result.
func (k *Cache[T]) askManyInTime(ctx context.Context, ids []string) ([]answer, []ticket, error) {
	allowed := k.allowance(ctx)
	if k.c.health.down(allowed) {
		return nil, nil, &Error{"MLEASE", ErrUnavailable, errSick}
	}
	var answers []answer
	var tickets []ticket
	replied := make(chan struct{})
	ask := func(ctx context.Context) (err error) {
		defer close(replied)
		if answers, tickets, err = k.askMany(ctx, ids); err == nil {
			k.c.health.saw(false)
		}
		return err
	}
	var err error
	if limited := k.limit(ctx, allowed); limited != nil {
		err = k.overdue(limited, "MLEASE", ask(limited), ids...)
	} else {
		err = k.c.within(ctx, allowed, "MLEASE", ask)
	}
	if err == nil {
		return answers, tickets, nil
	}
	k.c.work(func() {
		<-replied
		for i, a := range answers {
			if a.state == isLoad || a.state == isRefresh {
				k.release(ctx, ids[i], a.token)
			}
		}
	})
	return nil, nil, err
}

// askMany reads several keys. With a near cache they go one by one, side by
// side, since each is to be tracked. Without one, there are no tickets.
func (k *Cache[T]) askMany(ctx context.Context, ids []string) ([]answer, []ticket, error) {
	l, err := k.c.up(ctx, &request{name: "MLEASE"})
	if err != nil {
		return nil, nil, err
	}
	if !k.policy.Near {
		keys := make([]string, len(ids))
		for i, id := range ids {
			keys[i] = k.key(id)
		}
		if k.policy.RefreshAhead > 0 {
			ctx = ReadingFrom(ctx, Leader) // only a lease request can start an early refresh
		}
		answers, err := l.leases.read(ctx, keys, k.lease())
		return answers, nil, err
	}
	answers, tickets := make([]answer, len(ids)), make([]ticket, len(ids))
	err = k.side(len(ids), func(i int) (err error) {
		answers[i], tickets[i], err = k.ask(ctx, ids[i])
		return err
	})
	return answers, tickets, err
}

// abreast is how many requests of one call go side by side.
const abreast = 32

// side runs f for 0 to n-1, some at a time, and returns its errors.
func (k *Cache[T]) side(n int, f func(i int) error) error {
	errs := make([]error, n)
	places := make(chan struct{}, abreast)
	var wg sync.WaitGroup
	for i := range n {
		places <- struct{}{}
		wg.Go(func() {
			errs[i] = f(i)
			<-places
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// takeMany is take for one of several. Its error is that of the codec.
func (k *Cache[T]) takeMany(out map[string]T, id string, a *answer, t *ticket) error {
	v, _, err := k.take(id, a, t)
	if err == nil {
		out[id] = v
	}
	return ignore(err, ErrNotFound)
}

// one makes a loader of several load one.
func one[T any](load ManyLoader[T], id string) Loader[T] {
	return func(ctx context.Context) (Loaded[T], error) {
		m, err := load(ctx, []string{id})
		if err != nil {
			return Loaded[T]{}, err
		}
		got, ok := m[id]
		if !ok {
			return got, ErrNotFound
		}
		return got, nil
	}
}

// awaitMany gets the values that other callers are loading. If the cache fails meanwhile, it loads
// all remaining ids in one call, because separate loads could use up the caller's deadline.
func (k *Cache[T]) awaitMany(ctx context.Context, out map[string]T, ids []string, load ManyLoader[T]) error {
	var mu sync.Mutex
	var rest []string
	var down atomic.Pointer[batchFallback]
	waiting := batchContext{ctx}
	failed := k.side(len(ids), func(i int) (err error) {
		var v T
		if why := down.Load(); why != nil {
			err = why
		} else {
			v, _, err = k.GetOrLoad(waiting, ids[i], one(load, ids[i]))
		}
		mu.Lock()
		defer mu.Unlock()
		if why, ok := errors.AsType[*batchFallback](err); ok {
			down.Store(why)
			rest = append(rest, ids[i])
			return nil
		}
		if err == nil {
			out[ids[i]] = v
		}
		if errors.Is(err, ErrNotFound) {
			return nil
		}
		return err
	})
	if len(rest) > 0 {
		failed = errors.Join(failed, k.loadManyDirect(ctx, out, rest, load, down.Load().error))
	}
	return failed
}

// batchContext makes loadDirect return a batchFallback instead of loading. It is a type rather
// than a context value, so that calls made by a loader do not inherit it.
type batchContext struct{ context.Context }

// batchFallback holds the reason why an id needs a direct load.
type batchFallback struct{ error }

// loadMany loads ids by one call, in the background, and fills those for which
// there are leases.
func (k *Cache[T]) loadMany(ctx context.Context, out map[string]T, ids []string, leases []answer, load ManyLoader[T]) error {
	batch := make([]*flight[T], len(ids))
	for i, id := range ids {
		s, _ := k.under.open(id, true)
		batch[i] = s.flight
	}
	if !k.c.work(func() { k.flyMany(ctx, batch, leases, load) }) {
		for _, f := range batch {
			f.fail(&Error{"MLEASE", ErrClosed, errClosedCall})
		}
	}
	var failed error
	for i, f := range batch {
		v, _, err, _ := k.wait(ctx, seat[T]{f, false}, one(load, ids[i]))
		switch {
		case err == nil:
			out[ids[i]] = v
		case errors.Is(err, ErrNotFound):
		case failed == nil:
			failed = err // of one load, the same for all
		}
	}
	return failed
}

func (k *Cache[T]) flyMany(ctx context.Context, batch []*flight[T], leases []answer, load ManyLoader[T]) {
	ids := make([]string, len(batch))
	for i, f := range batch {
		ids[i] = f.id
		f.beginWith(leases[i].value, leases[i].age)
	}
	stop := k.keepMany(ctx, ids, leases)
	began := time.Now()
	got, err := guard(k.detached(ctx), k, nil, k.policy.FillTimeout, func(ctx context.Context) (map[string]Loaded[T], error) {
		return load(ctx, append([]string(nil), ids...))
	})
	took := time.Since(began)
	stop()
	var unsettled []func()
	for i, f := range batch {
		if settle := k.landOne(ctx, f, leases, i, got, took, err); settle != nil {
			unsettled = append(unsettled, settle)
		}
	}
	k.side(len(unsettled), func(i int) error {
		unsettled[i]()
		return nil
	})
}

// keepMany extends the leases that there are.
func (k *Cache[T]) keepMany(ctx context.Context, ids []string, leases []answer) (stop func()) {
	var held []string
	var tokens []token
	for i, a := range leases {
		if a.state == isLoad {
			held, tokens = append(held, ids[i]), append(tokens, a.token)
		}
	}
	if len(held) == 0 {
		return func() {}
	}
	return k.keepLeases(ctx, held, tokens)
}

// landOne lands a flight that has no lease. For a flight with a lease, it returns the result of offer.
func (k *Cache[T]) landOne(ctx context.Context, f *flight[T], leases []answer, i int, got map[string]Loaded[T], took time.Duration, err error) (settle func()) {
	f.close()
	one, ok := got[f.id]
	if err == nil && !ok {
		err = ErrNotFound
	}
	if leases[i].state != isBypass {
		return k.offer(ctx, f, leases[i], one, took, err)
	}
	f.land(one.Value, Meta{Source: FromLoad}, err, false)
	return nil
}

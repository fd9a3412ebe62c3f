package client_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

// value is a loader of one string that counts its calls.
func value(v string, calls *atomic.Int64) client.Loader[string] {
	return func(context.Context) (client.Loaded[string], error) {
		calls.Add(1)
		return client.Loaded[string]{Value: v}, nil
	}
}

func texts(c *client.Client, p client.Policy) *client.Cache[string] {
	return client.NewCache(c, "text", client.Text(), p)
}

func got(t testing.TB, v string, meta client.Meta, err error, want string, source client.Source) {
	t.Helper()
	if err != nil || v != want || meta.Source != source {
		t.Fatalf("got %q from %v, %v; want %q from %v", v, meta.Source, err, want, source)
	}
}

func TestAValueIsLoadedOnceAndThenCached(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k, other := texts(w.dial(t), client.Policy{TTL: time.Minute}), texts(w.dial(t), client.Policy{TTL: time.Minute})
		var calls atomic.Int64
		v, meta, err := k.GetOrLoad(ctx, "1", value("a", &calls))
		got(t, v, meta, err, "a", client.FromLoad)
		v, meta, err = other.GetOrLoad(ctx, "1", value("b", &calls))
		got(t, v, meta, err, "a", client.FromServer)
		if meta.Age < 0 || meta.Age > 5*time.Second {
			t.Errorf("age %v", meta.Age)
		}
		v, err = k.Get(ctx, "1")
		must(t, err)
		equal(t, "Get", v, "a")
		_, err = k.Get(ctx, "2")
		equal(t, "Get of nothing", err, client.ErrNotFound)
		equal(t, "loads", calls.Load(), 1)

		must(t, k.Put(ctx, "1", "c"))
		v, meta, err = other.GetOrLoad(ctx, "1", value("b", &calls))
		got(t, v, meta, err, "c", client.FromServer)
		must(t, k.Invalidate(ctx, "1", "2"))
		v, meta, err = other.GetOrLoad(ctx, "1", value("b", &calls))
		got(t, v, meta, err, "b", client.FromLoad)
	})
}

func TestValuesEndWithTheirTTL(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: 200 * time.Millisecond})
		var calls atomic.Int64
		k.GetOrLoad(ctx, "1", value("a", &calls))
		k.GetOrLoad(ctx, "2", func(context.Context) (client.Loaded[string], error) {
			return client.Loaded[string]{Value: "b", TTL: time.Hour}, nil
		})
		w.pass(300 * time.Millisecond)
		v, meta, err := k.GetOrLoad(ctx, "1", value("c", &calls))
		got(t, v, meta, err, "c", client.FromLoad)
		v, meta, err = k.GetOrLoad(ctx, "2", value("c", &calls))
		got(t, v, meta, err, "b", client.FromServer)

		c := w.dial(t)
		k = texts(c, client.Policy{TTL: time.Hour, Jitter: 0.5})
		least, most := int64(1<<62), int64(0)
		for range 20 {
			must(t, k.Put(ctx, "3", "c"))
			left, err := c.Do(ctx, "PTTL", "text:3")
			must(t, err)
			ms, err := left.Int()
			must(t, err)
			least, most = min(least, ms), max(most, ms)
		}
		if least < 29*60_000 || most > 60*60_000 || most-least < 5*60_000 {
			t.Errorf("an hour less up to a half is between %d and %d ms", least, most)
		}
	})
}

// TestAStampedeIsOneLoad: 1,000 goroutines over three clients miss at once.
func TestAStampedeIsOneLoad(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		var caches []*client.Cache[string]
		for range 3 {
			caches = append(caches, texts(w.dial(t), client.Policy{TTL: time.Minute, NegativeTTL: time.Minute}))
		}
		for _, missing := range []bool{false, true} {
			var calls atomic.Int64
			load := func(context.Context) (client.Loaded[string], error) {
				calls.Add(1)
				time.Sleep(50 * time.Millisecond)
				if missing {
					return client.Loaded[string]{}, fmt.Errorf("no such row: %w", client.ErrNotFound)
				}
				return client.Loaded[string]{Value: "v"}, nil
			}
			var wg sync.WaitGroup
			var wrong atomic.Int64
			for i := range 1000 {
				wg.Go(func() {
					v, _, err := caches[i%3].GetOrLoad(ctx, fmt.Sprint("s", missing), load)
					if missing != errors.Is(err, client.ErrNotFound) || !missing && (v != "v" || err != nil) {
						wrong.Add(1)
					}
				})
			}
			wg.Wait()
			equal(t, "loads", calls.Load(), 1)
			equal(t, "wrong answers", wrong.Load(), 0)
		}
	})
}

// TestCallersOfAHotKeyShareRequests: hits, too, are shared by those who come
// together, and still as new as each of them may expect.
func TestCallersOfAHotKeyShareRequests(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx, c := timeout(t), w.dial(t)
		k := texts(c, client.Policy{TTL: time.Minute})
		must(t, k.Put(ctx, "hot", "v"))
		before := c.Stats().Commands
		var wg sync.WaitGroup
		gate := make(chan struct{})
		for range 1000 {
			wg.Go(func() {
				<-gate
				v, meta, err := k.GetOrLoad(ctx, "hot", nil)
				if v != "v" || meta.Source != client.FromServer || err != nil {
					t.Errorf("%q, %v, %v", v, meta.Source, err)
				}
			})
		}
		close(gate)
		wg.Wait()
		if n := c.Stats().Commands - before; n > 500 {
			t.Errorf("%d requests for 1,000 reads at once", n)
		}
		gone, cancel := context.WithCancel(ctx)
		cancel()
		_, _, err := k.GetOrLoad(gone, "hot", nil)
		equal(t, "a caller whose context is done", err, context.Canceled)
	})
}

func TestMissesAreRememberedForAWhile(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: 2 * w.unit, NegativeTTL: w.unit})
		var calls atomic.Int64
		none := func(context.Context) (client.Loaded[string], error) {
			calls.Add(1)
			return client.Loaded[string]{}, client.ErrNotFound
		}
		for range 3 {
			if _, _, err := k.GetOrLoad(ctx, "1", none); !errors.Is(err, client.ErrNotFound) {
				t.Fatal(err)
			}
		}
		equal(t, "loads", calls.Load(), 1)
		_, meta, _ := k.GetOrLoad(ctx, "1", none)
		equal(t, "source", meta.Source, client.FromNegative)
		w.pass(w.unit + w.unit/10)
		v, meta, err := k.GetOrLoad(ctx, "1", value("now", &calls))
		got(t, v, meta, err, "now", client.FromLoad)
	})
}

func TestStaleValuesAreServedWhileOneCallerRefreshes(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: 100 * time.Millisecond, StaleFor: time.Minute})
		var calls atomic.Int64
		k.GetOrLoad(ctx, "1", value("old", &calls))
		w.pass(200 * time.Millisecond)
		gate := make(chan struct{})
		slow := func(context.Context) (client.Loaded[string], error) {
			calls.Add(1)
			<-gate
			return client.Loaded[string]{Value: "new", TTL: time.Minute}, nil
		}
		for range 10 {
			v, meta, err := k.GetOrLoad(ctx, "1", slow)
			got(t, v, meta, err, "old", client.FromStale)
		}
		close(gate)
		for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
			v, meta, err := k.GetOrLoad(ctx, "1", slow)
			must(t, err)
			if v == "new" && meta.Source == client.FromServer {
				break
			}
			if time.Now().After(end) {
				t.Fatal("the refresh never arrived")
			}
		}
		equal(t, "loads", calls.Load(), 2)
	})
}

func TestAnOldValueIsServedWhenTheLoaderFails(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: 100 * time.Millisecond, StaleIfError: time.Minute})
		var calls atomic.Int64
		k.GetOrLoad(ctx, "1", value("old", &calls))
		w.pass(200 * time.Millisecond)
		broken := func(context.Context) (client.Loaded[string], error) {
			calls.Add(1)
			return client.Loaded[string]{}, errors.New("database down")
		}
		began := time.Now()
		v, meta, err := k.GetOrLoad(ctx, "1", broken)
		got(t, v, meta, err, "old", client.FromStale)
		for range 5 { // for a moment nobody asks the database again
			v, meta, err = k.GetOrLoad(ctx, "1", broken)
			got(t, v, meta, err, "old", client.FromStale)
		}
		if time.Since(began) < time.Second {
			equal(t, "loads", calls.Load(), 2)
		}
		w.pass(1200 * time.Millisecond)
		v, meta, err = k.GetOrLoad(ctx, "1", value("new", &calls))
		got(t, v, meta, err, "new", client.FromLoad)

		_, _, err = k.GetOrLoad(ctx, "2", broken)
		if !errors.Is(err, client.ErrLoader) || !strings.Contains(err.Error(), "database down") {
			t.Errorf("without an old value: %v", err)
		}
	})
}

func TestAHotValueIsRefreshedBeforeItsEnd(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: 4 * time.Second, RefreshAhead: 1000})
		var calls atomic.Int64
		slow := func(context.Context) (client.Loaded[string], error) {
			time.Sleep(10 * time.Millisecond)
			calls.Add(1)
			return client.Loaded[string]{Value: "v"}, nil
		}
		for end := time.Now().Add(time.Minute); calls.Load() < 3; time.Sleep(time.Millisecond) {
			v, _, err := k.GetOrLoad(ctx, "1", slow)
			must(t, err)
			equal(t, "value", v, "v")
			if time.Now().After(end) {
				t.Fatal("no early refresh within 10 s, though beta is 1000")
			}
		}
	})
}

func TestPanicsReachCallersAsErrors(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{})
		_, _, err := k.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[string], error) { panic("oh") })
		var p *client.PanicError
		if !errors.Is(err, client.ErrLoaderPanic) || !errors.Is(err, client.ErrLoader) || !errors.As(err, &p) || len(p.Stack) == 0 {
			t.Errorf("got %v", err)
		}
		_, _, err = k.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[string], error) {
			runtime.Goexit()
			return client.Loaded[string]{}, nil
		})
		if !errors.Is(err, client.ErrLoader) {
			t.Errorf("after Goexit: %v", err)
		}
		var calls atomic.Int64
		v, meta, err := k.GetOrLoad(ctx, "1", value("v", &calls))
		got(t, v, meta, err, "v", client.FromLoad)
	})
}

// TestALoaderThatDoesNotHeedItsContextIsLeftToItself: its callers get an error, others load
// meanwhile, and what it brings in the end is stored nowhere.
func TestALoaderThatDoesNotHeedItsContextIsLeftToItself(t *testing.T) {
	p := client.Policy{LoadTimeout: 100 * time.Millisecond, OnDown: client.LoadDirect(1)}
	gate, ended := make(chan struct{}), make(chan struct{}, 3)
	deaf := func(context.Context) (client.Loaded[string], error) {
		defer func() { ended <- struct{}{} }()
		<-gate
		return client.Loaded[string]{Value: "late"}, nil
	}
	fails := func(k *client.Cache[string], id string) {
		t.Helper()
		if v, _, err := k.GetOrLoad(timeout(t), id, deaf); !errors.Is(err, client.ErrLoader) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %q, %v", v, err)
		}
	}
	srv := cachetest.NewServer(t)
	up, down := srv.Client(), lazily(t, fmt.Sprintf("redis://127.0.0.1:%d", freePort(t)))
	k, direct := texts(up, p), texts(down, p)
	var calls atomic.Int64
	fails(k, "1")
	v, meta, err := k.GetOrLoad(timeout(t), "1", value("new", &calls))
	got(t, v, meta, err, "new", client.FromLoad)

	fails(direct, "1")
	if _, _, err := direct.GetOrLoad(timeout(t), "2", value("v", &calls)); !errors.Is(err, client.ErrOverloaded) {
		t.Errorf("the only place for direct loads is taken: %v", err)
	}

	closing := srv.Client()
	fails(texts(closing, p), "3")
	must(t, closing.Close()) // does not wait for the loader
	close(gate)
	for range cap(ended) {
		<-ended
	}
	v, meta, err = k.GetOrLoad(timeout(t), "1", value("other", &calls))
	got(t, v, meta, err, "new", client.FromServer)
	for err = client.ErrOverloaded; errors.Is(err, client.ErrOverloaded); {
		_, _, err = direct.GetOrLoad(timeout(t), "2", value("v", &calls))
	}
	must(t, err)
}

func TestACallerThatGivesUpDoesNotCancelTheOthers(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		k := texts(w.dial(t), client.Policy{})
		gate := make(chan struct{})
		var began sync.Once
		started := make(chan struct{})
		load := func(ctx context.Context) (client.Loaded[string], error) {
			began.Do(func() { close(started) })
			select {
			case <-gate:
				return client.Loaded[string]{Value: "v"}, nil
			case <-ctx.Done():
				return client.Loaded[string]{}, ctx.Err()
			}
		}
		first, cancel := context.WithCancel(timeout(t))
		gaveUp := make(chan error)
		go func() {
			_, _, err := k.GetOrLoad(first, "1", load)
			gaveUp <- err
		}()
		<-started
		others := make(chan error)
		go func() {
			v, _, err := k.GetOrLoad(timeout(t), "1", load)
			if v != "v" && err == nil {
				err = fmt.Errorf("got %q", v)
			}
			others <- err
		}()
		cancel()
		equal(t, "who gave up", <-gaveUp, context.Canceled)
		close(gate)
		must(t, <-others)
	})
}

// TestALoadThatTakesLongKeepsItsLease tries again where another client loads as well: a busy
// machine may not let the holder of a lease extend it in time.
func TestALoadThatTakesLongKeepsItsLease(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		p := client.Policy{TTL: time.Minute, LockTTL: 600 * time.Millisecond}
		a, b := texts(w.dial(t), p), texts(w.dial(t), p)
		for try := range 10 {
			var calls atomic.Int64
			slow := func(context.Context) (client.Loaded[string], error) {
				calls.Add(1)
				time.Sleep(1500 * time.Millisecond)
				return client.Loaded[string]{Value: "v"}, nil
			}
			var wg sync.WaitGroup
			for _, k := range []*client.Cache[string]{a, b} {
				wg.Go(func() {
					v, _, err := k.GetOrLoad(ctx, fmt.Sprint(try), slow)
					if err != nil || v != "v" {
						t.Errorf("%q, %v", v, err)
					}
				})
			}
			wg.Wait()
			if calls.Load() == 1 {
				return
			}
		}
		t.Error("two clients load the same each time")
	})
}

// TestTheNextLoadsWhenALoaderDies: a client that is closed in the middle of a
// load is as good as a process that was killed.
func TestTheNextLoadsWhenALoaderDies(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		const lease = 500 * time.Millisecond
		p := client.Policy{TTL: time.Minute, LockTTL: lease}
		doomed := w.dial(t)
		dying, next := texts(doomed, p), texts(w.dial(t), p)
		started := make(chan struct{})
		died := make(chan error)
		go func() {
			_, _, err := dying.GetOrLoad(context.Background(), "1", func(ctx context.Context) (client.Loaded[string], error) {
				close(started)
				<-ctx.Done()
				return client.Loaded[string]{}, ctx.Err()
			})
			died <- err
		}()
		<-started
		doomed.Close()
		began := time.Now()
		var calls atomic.Int64
		v, meta, err := next.GetOrLoad(timeout(t), "1", value("v", &calls))
		got(t, v, meta, err, "v", client.FromLoad)
		if took := time.Since(began); took > lease+30*time.Second {
			t.Errorf("the next loader began after %v, the lease being %v", took, lease)
		}
		if err := <-died; err == nil {
			t.Error("the load of a closed client succeeded")
		}
	})
}

func TestASlowLoadCannotBringBackWhatWasInvalidated(t *testing.T) {
	invalidations := map[string]func(ctx context.Context, k *client.Cache[string]) error{
		"Invalidate": func(ctx context.Context, k *client.Cache[string]) error { return k.Invalidate(ctx, "1") },
		"Tags":       func(ctx context.Context, k *client.Cache[string]) error { return k.InvalidateTags(ctx, "t") },
		"Put":        func(ctx context.Context, k *client.Cache[string]) error { return k.Put(ctx, "1", "new") },
		"Update": func(ctx context.Context, k *client.Cache[string]) error {
			return k.Update(ctx, "1", func(context.Context) error { return nil })
		},
	}
	worlds(t, func(t *testing.T, w world) {
		for name, invalidate := range invalidations {
			t.Run(name, func(t *testing.T) {
				ctx := timeout(t)
				c, d := w.dial(t), w.dial(t)
				k := client.NewCache(c, name, client.Text(), client.Policy{TTL: time.Minute})
				o := client.NewCache(d, name, client.Text(), client.Policy{TTL: time.Minute})
				started, gate := make(chan struct{}), make(chan struct{})
				result := make(chan string)
				go func() {
					v, _, _ := k.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[string], error) {
						close(started)
						<-gate
						return client.Loaded[string]{Value: "old", Tags: []string{"t"}}, nil
					})
					result <- v
				}()
				<-started
				must(t, invalidate(ctx, o))
				// Who comes later than the invalidation must not get what the load brings.
				var calls atomic.Int64
				late := make(chan string)
				go func() {
					v, _, err := k.GetOrLoad(ctx, "1", value("new", &calls))
					if err != nil {
						t.Error(err)
					}
					late <- v
				}()
				time.Sleep(10 * time.Millisecond)
				close(gate)
				equal(t, "who began before", <-result, "old")
				equal(t, "who came after", <-late, "new")
				v, _, err := o.GetOrLoad(ctx, "1", value("new", &calls))
				must(t, err)
				equal(t, "another client", v, "new")
			})
		}
	})
}

func TestTagsInvalidateAllThatCarryThem(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		c := w.dial(t)
		k := texts(c, client.Policy{TTL: time.Minute})
		var calls atomic.Int64
		for i := range 20 {
			load := func(context.Context) (client.Loaded[string], error) {
				calls.Add(1)
				return client.Loaded[string]{Value: "v", Tags: []string{"all", fmt.Sprint("parity", i%2)}}, nil
			}
			for range 3 { // a value under a new tag may have to be loaded twice
				_, _, err := k.GetOrLoad(ctx, fmt.Sprint(i), load)
				must(t, err)
			}
		}
		hits := func() (n int) {
			for i := range 20 {
				if _, err := k.Get(ctx, fmt.Sprint(i)); err == nil {
					n++
				}
			}
			return n
		}
		equal(t, "cached", hits(), 20)
		must(t, k.InvalidateTags(ctx, "parity1"))
		equal(t, "cached after one tag", hits(), 10)
		must(t, c.InvalidateTags(ctx, "all", "other"))
		equal(t, "cached after all", hits(), 0)
	})
}

func TestManyAreReadAndLoadedTogether(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: time.Minute, NegativeTTL: time.Minute})
		var asked [][]string
		load := func(_ context.Context, ids []string) (map[string]client.Loaded[string], error) {
			asked = append(asked, ids)
			m := map[string]client.Loaded[string]{}
			for _, id := range ids {
				if id != "none" {
					m[id] = client.Loaded[string]{Value: "v" + id}
				}
			}
			return m, nil
		}
		must(t, k.Put(ctx, "2", "put"))
		for range 2 {
			m, err := k.GetOrLoadMany(ctx, []string{"1", "2", "3", "none", "1"}, load)
			must(t, err)
			equal(t, "values", fmt.Sprint(m), "map[1:v1 2:put 3:v3]")
		}
		equal(t, "loads", fmt.Sprint(asked), "[[1 3 none]]")
		_, err := k.GetOrLoadMany(ctx, []string{"9"}, func(context.Context, []string) (map[string]client.Loaded[string], error) {
			return nil, errors.New("down")
		})
		if !errors.Is(err, client.ErrLoader) {
			t.Errorf("a loader that fails: %v", err)
		}
	})
}

func TestManyWaitForWhatOthersLoad(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		a, b := texts(w.dial(t), client.Policy{TTL: time.Minute}), texts(w.dial(t), client.Policy{TTL: time.Minute})
		var calls atomic.Int64
		load := func(_ context.Context, ids []string) (map[string]client.Loaded[string], error) {
			time.Sleep(20 * time.Millisecond)
			m := map[string]client.Loaded[string]{}
			for _, id := range ids {
				calls.Add(1)
				m[id] = client.Loaded[string]{Value: id}
			}
			return m, nil
		}
		var wg sync.WaitGroup
		for i := range 8 {
			k := []*client.Cache[string]{a, b}[i%2]
			wg.Go(func() {
				m, err := k.GetOrLoadMany(ctx, []string{"1", "2", "3", "4"}, load)
				if err != nil || len(m) != 4 {
					t.Errorf("%v, %v", m, err)
				}
			})
		}
		wg.Wait()
		equal(t, "ids loaded", calls.Load(), 4)
	})
}

func TestUpdateCommitsThenInvalidates(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		k := texts(w.dial(t), client.Policy{TTL: time.Minute})
		var calls atomic.Int64
		k.GetOrLoad(ctx, "1", value("old", &calls))
		must(t, k.Update(ctx, "1", func(ctx context.Context) error {
			v, _, err := k.GetOrLoad(ctx, "1", value("while", &calls)) // nobody waits for a commit
			equal(t, "read during the commit", v, "while")
			return err
		}))
		_, err := k.Get(ctx, "1")
		equal(t, "nothing was filled during the commit", err, client.ErrNotFound)

		k.GetOrLoad(ctx, "1", value("new", &calls))
		failed := errors.New("rolled back")
		if err := k.Update(ctx, "1", func(context.Context) error { return failed }); err != failed {
			t.Errorf("got %v, want the commit's error", err)
		}
		_, err = k.Get(ctx, "1")
		equal(t, "after a commit whose outcome may be unknown", err, client.ErrNotFound)
	})
}

// What was not committed is not told as committed, though the cache has not heard either.
func TestAFailedCommitIsToldAsSuchWithTheCacheDown(t *testing.T) {
	c := lazily(t, fmt.Sprintf("redis://127.0.0.1:%d", freePort(t)))
	k, failed := texts(c, client.Policy{}), errors.New("sold out")
	if err := k.Update(timeout(t), "1", func(context.Context) error { return failed }, "tag"); err != failed {
		t.Errorf("got %v, want the commit's error alone", err)
	}
	if err := k.Update(timeout(t), "1", func(context.Context) error { return nil }); !errors.Is(err, client.ErrInvalidate) {
		t.Errorf("got %v, want ErrInvalidate", err)
	}
}

func TestAnUpdaterThatDiesLeavesNothingStaleBehind(t *testing.T) {
	t.Parallel()
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		doomed := w.dial(t)
		p := client.Policy{TTL: 24 * w.unit, HoldTTL: w.unit}
		k, other := texts(doomed, p), texts(w.dial(t), p)
		var calls atomic.Int64
		row := "old"
		k.GetOrLoad(ctx, "1", value(row, &calls))
		err := k.Update(ctx, "1", func(context.Context) error {
			other.GetOrLoad(ctx, "1", value(row, &calls)) // a reader that still sees the old row
			row = "new"
			doomed.Close() // killed between commit and invalidation
			return nil
		})
		if !errors.Is(err, client.ErrInvalidate) {
			t.Errorf("got %v, want ErrInvalidate", err)
		}
		w.pass(w.unit + w.unit/10)
		v, _, err := other.GetOrLoad(ctx, "1", value(row, &calls))
		must(t, err)
		equal(t, "after the hold", v, "new")
	})
}

func TestWithTheCacheDownLoadsGoDirectUnderALimit(t *testing.T) {
	c := lazily(t, fmt.Sprintf("redis://127.0.0.1:%d", freePort(t)))
	ctx := timeout(t)
	k := texts(c, client.Policy{OnDown: client.LoadDirect(4)})
	var now, most, calls atomic.Int64
	load := func(context.Context) (client.Loaded[string], error) {
		calls.Add(1)
		n := now.Add(1)
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		time.Sleep(time.Millisecond)
		now.Add(-1)
		return client.Loaded[string]{Value: "v"}, nil
	}
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			v, meta, err := k.GetOrLoad(ctx, fmt.Sprint(i%50), load)
			if v != "v" || meta.Source != client.FromDirect || err != nil {
				t.Errorf("%q, %v, %v", v, meta, err)
			}
		})
	}
	wg.Wait()
	if most.Load() > 4 || most.Load() == 0 {
		t.Errorf("%d loads at once, want at most 4", most.Load())
	}
	if calls.Load() > 200 {
		t.Errorf("%d loads", calls.Load())
	}
	m, err := k.GetOrLoadMany(ctx, []string{"a", "b"}, func(_ context.Context, ids []string) (map[string]client.Loaded[string], error) {
		return map[string]client.Loaded[string]{"a": {Value: "1"}}, nil
	})
	must(t, err)
	equal(t, "many", fmt.Sprint(m), "map[a:1]")

	_, _, err = texts(c, client.Policy{OnDown: client.Fail()}).GetOrLoad(ctx, "1", load)
	if !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("Fail: %v, want ErrUnavailable", err)
	}
	_, _, err = texts(c, client.Policy{OnDown: client.LoadDirect(1)}).GetOrLoad(ctx, "1",
		func(context.Context) (client.Loaded[string], error) { panic("x") })
	if !errors.Is(err, client.ErrLoaderPanic) {
		t.Errorf("a panic: %v", err)
	}
}

// TestACrowdWithTheCacheDownIsAFewLoads: callers who come while an id is loaded
// directly are served by the load after it, all of them.
func TestACrowdWithTheCacheDownIsAFewLoads(t *testing.T) {
	c := lazily(t, fmt.Sprintf("redis://127.0.0.1:%d", freePort(t)))
	ctx := timeout(t)
	k := texts(c, client.Policy{})
	var calls atomic.Int64
	first, begun := make(chan struct{}), make(chan struct{})
	load := func(context.Context) (client.Loaded[string], error) {
		n := calls.Add(1)
		if n == 1 {
			close(begun)
			<-first
		}
		return client.Loaded[string]{Value: fmt.Sprint(n)}, nil
	}
	get := func(want string) {
		v, meta, err := k.GetOrLoad(ctx, "1", load)
		if v != want || meta.Source != client.FromDirect || err != nil {
			t.Errorf("%q, %v, %v; want %q", v, meta, err, want)
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { get("1") })
	<-begun
	late := make(chan struct{}, 500)
	for range 500 { // what was changed before they came must show: the first load is not for them
		wg.Go(func() {
			late <- struct{}{}
			get("2")
		})
	}
	for range 500 {
		<-late
	}
	time.Sleep(50 * time.Millisecond) // all of them have boarded
	close(first)
	wg.Wait()
	equal(t, "loads", calls.Load(), 2)
}

func TestAValueThatCannotBeDecodedIsLoadedAnew(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		c := w.dial(t)
		old := texts(w.dial(t), client.Policy{TTL: time.Minute}) // another version of the program
		must(t, old.Put(ctx, "1", "not JSON"))
		must(t, old.Put(ctx, "2", "not JSON"))
		k := client.NewCache(c, "text", client.JSON[map[string]int](), client.Policy{TTL: time.Minute})
		load := func(context.Context) (client.Loaded[map[string]int], error) {
			return client.Loaded[map[string]int]{Value: map[string]int{"a": 1}}, nil
		}
		many := func(ctx context.Context, ids []string) (map[string]client.Loaded[map[string]int], error) {
			m := map[string]client.Loaded[map[string]int]{}
			for _, id := range ids {
				m[id], _ = load(ctx)
			}
			return m, nil
		}
		for _, want := range []client.Source{client.FromLoad, client.FromServer} {
			v, meta, err := k.GetOrLoad(ctx, "1", load)
			must(t, err)
			equal(t, "value", v["a"], 1)
			equal(t, "source", meta.Source, want)
			m, err := k.GetOrLoadMany(ctx, []string{"1", "2", "3"}, many)
			must(t, err)
			equal(t, "many", fmt.Sprint(m), "map[1:map[a:1] 2:map[a:1] 3:map[a:1]]")
		}

		gate, begun, loaded := make(chan struct{}), make(chan struct{}), make(chan error)
		go func() {
			_, _, err := old.GetOrLoad(ctx, "4", func(context.Context) (client.Loaded[string], error) {
				close(begun)
				<-gate
				return client.Loaded[string]{Value: "not JSON"}, nil
			})
			loaded <- err
		}()
		<-begun
		go func() {
			for c.Stats().Waits == 0 && ctx.Err() == nil {
				time.Sleep(time.Millisecond)
			}
			close(gate)
		}()
		v, meta, err := k.GetOrLoad(ctx, "4", load)
		must(t, err)
		equal(t, "value after the other's load", v["a"], 1)
		equal(t, "its source", meta.Source, client.FromLoad)
		must(t, <-loaded)
	})
}

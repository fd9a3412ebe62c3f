package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

const nearly = 30 * time.Second

func nearTexts(c *client.Client) *client.Cache[string] {
	return texts(c, client.Policy{TTL: time.Hour, NegativeTTL: time.Hour, Near: true})
}

// warm reads until the near cache answers.
func warm(t *testing.T, k *client.Cache[string], id string, load client.Loader[string]) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Millisecond) {
		_, meta, err := k.GetOrLoad(timeout(t), id, load)
		must(t, err)
		if meta.Source == client.FromNear {
			return
		}
		if time.Now().After(end) {
			t.Fatal("the near cache never answers")
		}
	}
}

// settle reads until what is wanted comes, which may not take as long as a value stays
// near that nobody tells of.
func settle(t *testing.T, k *client.Cache[string], id, want string, load client.Loader[string]) {
	t.Helper()
	for end := time.Now().Add(nearly * 2 / 3); ; time.Sleep(time.Millisecond) {
		v, _, err := k.GetOrLoad(timeout(t), id, load)
		must(t, err)
		if v == want {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("still %q, want %q", v, want)
		}
	}
}

func TestNearValuesAreDroppedWhenOthersChangeThem(t *testing.T) {
	test := func(t *testing.T, w world) {
		ctx := timeout(t)
		near, other := nearTexts(w.dial(t, client.WithNearCache(1<<20, nearly))), texts(w.dial(t), client.Policy{TTL: time.Hour})
		var calls atomic.Int64
		changes := map[string]func() error{
			"Invalidate": func() error { return other.Invalidate(ctx, "1") },
			"Put":        func() error { return other.Put(ctx, "1", "new") },
			"Update":     func() error { return other.Update(ctx, "1", func(context.Context) error { return nil }) },
			"tag":        func() error { return other.InvalidateTags(ctx, "t") },
		}
		for name, change := range changes {
			must(t, other.Invalidate(ctx, "1"))
			tagged := func(v string) client.Loader[string] {
				return func(context.Context) (client.Loaded[string], error) {
					calls.Add(1)
					return client.Loaded[string]{Value: v, Tags: []string{"t"}}, nil
				}
			}
			settle(t, near, "1", "old", tagged("old"))
			warm(t, near, "1", tagged("old"))
			must(t, change())
			settle(t, near, "1", "new", tagged("new"))
			if t.Failed() {
				t.Fatalf("after %s", name)
			}
		}
	}
	worlds(t, test)
	t.Run("in a namespace", func(t *testing.T) {
		srv := cachetest.NewServer(t, cachetest.WithDirective("user", "default", "on", "nopass", "~*", "+@all", "namespace=shop"))
		test(t, world{name: "cached", url: srv.URL(), srv: srv})
	})
}

func TestNearValuesAreDroppedWithTheConnection(t *testing.T) {
	srv := cachetest.NewServer(t)
	p := forward(t, "127.0.0.1:0", srv.Addr())
	c, err := client.Dial(timeout(t), "redis://"+p.l.Addr().String(), client.WithNearCache(1<<20, time.Hour))
	must(t, err)
	defer c.Close()
	k := nearTexts(c)
	var calls atomic.Int64
	warm(t, k, "1", value("v", &calls))
	p.cut()
	for end := time.Now().Add(time.Minute); c.Stats().NearDrops == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("nothing was dropped")
		}
	}
	if _, meta, err := k.GetOrLoad(timeout(t), "1", value("v", &calls)); err != nil || meta.Source == client.FromNear {
		t.Errorf("%v, %v", meta.Source, err)
	}
}

func TestNearRemembersMisses(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx, c := timeout(t), w.dial(t, client.WithNearCache(1<<20, nearly))
		k := nearTexts(c)
		none := func(context.Context) (client.Loaded[string], error) {
			return client.Loaded[string]{}, client.ErrNotFound
		}
		for range 10 {
			_, _, err := k.GetOrLoad(ctx, "none", none)
			equal(t, "a miss", err, client.ErrNotFound)
		}
		if hits := c.Stats().NearHits; hits < 7 {
			t.Errorf("%d of 10 misses were answered near", hits)
		}
	})
}

// TestNearKeepsWhatOtherTagsDoNotConcern: a tag's invalidation costs the near
// cache only what carries it.
func TestNearKeepsWhatOtherTagsDoNotConcern(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		ctx, c := timeout(t), w.dial(t, client.WithNearCache(1<<20, nearly))
		k := nearTexts(c)
		load := func(context.Context) (client.Loaded[string], error) {
			return client.Loaded[string]{Value: "v", Tags: []string{"mine"}}, nil
		}
		warm(t, k, "1", load)
		must(t, c.InvalidateTags(ctx, "another"))
		v, meta, err := k.GetOrLoad(ctx, "1", load)
		got(t, v, meta, err, "v", client.FromNear)
		must(t, c.InvalidateTags(ctx, "mine"))
		v, meta, err = k.GetOrLoad(ctx, "1", load)
		got(t, v, meta, err, "v", client.FromLoad)
	})
}

// race is writers that change rows of a "database" and invalidate, and readers:
// a read that begins after an invalidation was acknowledged must show it, from
// whichever client.
type race struct {
	caches                 []*client.Cache[int64]
	database, acknowledged [raceRows]atomic.Int64
	reads, writes, failed  atomic.Int64
}

const raceRows = 8

func newRace(clients ...*client.Client) *race {
	r := &race{}
	for _, c := range clients {
		r.caches = append(r.caches, client.NewCache(c, "row", client.JSON[int64](), client.Policy{
			TTL: time.Minute, LockTTL: 2 * time.Second, OnDown: client.Fail(),
		}))
	}
	return r
}

func (r *race) any() *client.Cache[int64] { return r.caches[rand.IntN(len(r.caches))] }

// over tells that ctx has ended and enough was seen: 100 reads and 20 writes, however slow
// the machine, unless that takes a minute more.
func (r *race) over(ctx context.Context) bool {
	if ctx.Err() == nil {
		return false
	}
	deadline, _ := ctx.Deadline()
	return r.reads.Load() >= 100 && r.writes.Load() >= 20 || time.Since(deadline) > time.Minute
}

// run returns when it is over, ctx having a deadline. Calls may fail as fails allows.
func (r *race) run(ctx context.Context, t *testing.T, fails func(error) bool) {
	const writers, readers = 2, 6
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			for n := 0; !r.over(ctx); n++ {
				row := (n*writers + i) % raceRows // rows have one writer each
				r.check(t, r.write(row, n%3 == 0), fails)
				time.Sleep(time.Duration(rand.IntN(2000)) * time.Microsecond)
			}
		})
	}
	for range readers {
		wg.Go(func() {
			for !r.over(ctx) {
				r.check(t, r.read(t, rand.IntN(raceRows)), fails)
			}
		})
	}
	wg.Wait()
	t.Logf("%d reads, %d writes, %d calls failed", r.reads.Load(), r.writes.Load(), r.failed.Load())
}

func (r *race) check(t *testing.T, err error, fails func(error) bool) {
	if err == nil {
		return
	}
	r.failed.Add(1)
	if !fails(err) {
		t.Error(err)
	}
	time.Sleep(time.Millisecond)
}

func (r *race) write(row int, byTag bool) error {
	next := r.database[row].Load() + 1
	var err error
	if byTag {
		r.database[row].Store(next)
		err = r.any().InvalidateTags(context.Background(), fmt.Sprint("row", row))
	} else {
		err = r.any().Update(context.Background(), fmt.Sprint(row), func(context.Context) error {
			time.Sleep(time.Duration(rand.IntN(300)) * time.Microsecond)
			r.database[row].Store(next)
			return nil
		})
	}
	if err == nil {
		r.acknowledged[row].Store(next)
		r.writes.Add(1)
	}
	return err
}

func (r *race) read(t *testing.T, row int) error {
	least := r.acknowledged[row].Load()
	v, meta, err := r.any().GetOrLoad(context.Background(), fmt.Sprint(row),
		func(context.Context) (client.Loaded[int64], error) {
			v := r.database[row].Load()
			time.Sleep(time.Duration(rand.IntN(1000)) * time.Microsecond) // a slow reply
			return client.Loaded[int64]{Value: v, Tags: []string{fmt.Sprint("row", row)}}, nil
		})
	if err != nil {
		return err
	}
	if v < least {
		t.Errorf("row %d: read %d from %v, though %d was acknowledged before", row, v, meta.Source, least)
	}
	r.reads.Add(1)
	return nil
}

func TestReadsAreNeverOlderThanTheLastInvalidation(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		r := newRace(w.dial(t), w.dial(t), w.dial(t))
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(suite.Rounds(300, 1500))*time.Millisecond)
		defer cancel()
		r.run(ctx, t, func(error) bool { return false })
		if r.reads.Load() < 100 || r.writes.Load() < 20 {
			t.Errorf("%d reads and %d writes prove little", r.reads.Load(), r.writes.Load())
		}
	})
}

// TestNearReadsAreNoOlderThanTheirBound: what a near cache gives may lag, by its
// bound at most.
func TestNearReadsAreNoOlderThanTheirBound(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		const bound = 200 * time.Millisecond
		ctx := timeout(t)
		near := client.NewCache(w.dial(t, client.WithNearCache(1<<20, bound)), "n", client.JSON[int64](), client.Policy{TTL: time.Minute, Near: true})
		other := client.NewCache(w.dial(t), "n", client.JSON[int64](), client.Policy{TTL: time.Minute})
		var row atomic.Int64
		var when [64]atomic.Int64 // that a number was acknowledged
		var wg sync.WaitGroup
		var hits atomic.Int64
		stop := make(chan struct{})
		wg.Go(func() {
			defer close(stop)
			for n := int64(1); n < int64(len(when)); n++ {
				if err := other.Update(ctx, "1", func(context.Context) error { row.Store(n); return nil }); err != nil {
					t.Error(err)
					return
				}
				when[n].Store(time.Now().UnixNano())
				for time.Sleep(15 * time.Millisecond); hits.Load() < 2*n && ctx.Err() == nil; time.Sleep(time.Millisecond) {
				}
			}
		})
		for done := false; !done; {
			select {
			case <-stop:
				done = true
			default:
			}
			began := time.Now().UnixNano()
			v, meta, err := near.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[int64], error) {
				return client.Loaded[int64]{Value: row.Load()}, nil
			})
			must(t, err)
			if meta.Source == client.FromNear {
				hits.Add(1)
			}
			time.Sleep(100 * time.Microsecond)
			if v+1 < int64(len(when)) {
				if next := when[v+1].Load(); next != 0 && began-next > int64(bound) {
					t.Fatalf("read %d from %v, %v after the next was acknowledged", v, meta.Source, time.Duration(began-next))
				}
			}
		}
		wg.Wait()
		if hits.Load() < 100 {
			t.Errorf("%d near hits prove little", hits.Load())
		}
	})
}

// TestCloseDoesNotWaitForNews: the client always waits for invalidations, a second at a time.
func TestCloseDoesNotWaitForNews(t *testing.T) {
	srv := cachetest.NewServer(t)
	var took time.Duration
	for range 20 { // on a busy machine one is slow, not all
		c := srv.Client(client.WithNearCache(1<<20, nearly))
		warm(t, nearTexts(c), "1", func(context.Context) (client.Loaded[string], error) { return client.Loaded[string]{Value: "v"}, nil })
		began := time.Now()
		must(t, c.Close())
		if took = time.Since(began); took < 300*time.Millisecond {
			return
		}
	}
	t.Errorf("closing takes %s", took)
}

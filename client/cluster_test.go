package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAClusterIsOneCache has one cluster for all that needs one, since several that form at
// once hold each other up on a busy machine. What harms the cluster comes last.
func TestAClusterIsOneCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	cl := cachetest.NewCluster(t, 3, cachetest.WithZones(zones...), cachetest.WithDirective("readonly-max-age", "3600000"))
	t.Run("routing finds out what can be reached", func(t *testing.T) { findsWhatCanBeReached(t, cl) })
	t.Run("Dial falls back when packets are dropped", func(t *testing.T) { fallsBackWhenPacketsAreDropped(t, cl) })
	t.Run("pipelines route commands without keys", func(t *testing.T) { pipelinesRouteKeylessCommands(t, cl) })
	t.Run("a negative TTL means expired", func(t *testing.T) { negativeTTLMeansExpiredInACluster(t, cl) })
	t.Run("the nearest reads are of the client's zone", func(t *testing.T) { readsFromItsZone(t, cl) })
	t.Run("calls", func(t *testing.T) {
		c, ctx := cl.Client(), timeout(t)
		values := map[string][]byte{}
		var keys []string
		for i := range 50 {
			k := fmt.Sprint("k", i)
			keys = append(keys, k)
			values[k] = []byte(k)
		}
		surely(t, func() error { return c.MSet(ctx, values, 0) })
		got, err := c.MGet(ctx, keys...)
		must(t, err)
		equal(t, "found", len(got), 50)
		n, err := c.Del(ctx, keys...)
		must(t, err)
		equal(t, "deleted", n, 50)

		_, err = c.Do(ctx, "PREFIX", "SET", "full:", "QUOTA", "16k", "POLICY", "noeviction")
		must(t, err)
		words := []any{"MSET", "full:k", strings.Repeat("v", 20_000)}
		for _, k := range keys {
			words = append(words, k, "v")
		}
		if _, err = c.Do(ctx, words...); err == nil || errors.Is(err, client.ErrAmbiguous) || !strings.Contains(err.Error(), "OOM the keys of the prefix") {
			t.Errorf("a write that one partition refused: %v", err)
		}
		n, err = c.Del(ctx, keys...)
		must(t, err)
		equal(t, "keys that the other partitions stored", n, 0)
	})
	t.Run("stampede", func(t *testing.T) {
		ctx := timeout(t)
		var caches []*client.Cache[string]
		for range 3 {
			c := cl.Client()
			equal(t, "the server's own lease commands", c.Native(), true)
			caches = append(caches, texts(c, client.Policy{TTL: time.Minute}))
		}
		id, loads := "", int64(0)
		for round := 0; loads != 1; round++ { // a lease ends with its leader, which a busy machine may take away
			if round == 5 {
				t.Fatalf("%d loads, want 1", loads)
			}
			id = fmt.Sprint("hot", round)
			loads = stampede(ctx, t, caches, id)
		}
		surely(t, func() error { return caches[0].InvalidateTags(ctx, "t") })
		_, err := caches[1].Get(ctx, id)
		equal(t, "after the tag's invalidation", err, client.ErrNotFound)
	})
	t.Run("a client that routes by slots invalidates a tag", func(t *testing.T) {
		ctx := timeout(t)
		c, err := client.Dial(ctx, cl.URL(), client.WithRouting(client.Cluster))
		must(t, err)
		defer c.Close()
		k := texts(c, client.Policy{TTL: time.Minute})
		for i := range 40 {
			surely(t, func() error { return k.Put(ctx, fmt.Sprint("tagged", i), "old", "all") })
		}
		surely(t, func() error { return c.InvalidateTags(ctx, "all") })
		for i := range 40 {
			_, err := k.Get(ctx, fmt.Sprint("tagged", i))
			equal(t, "after the tag's invalidation", err, client.ErrNotFound)
		}
	})
	t.Run("copies are read", func(t *testing.T) { readsCopies(t, cl) })
	whole := t.Run("the leader dies while a value is loaded", func(t *testing.T) {
		ctx := timeout(t)
		p := client.Policy{TTL: time.Minute, LockTTL: 3 * time.Second, OnDown: client.Fail()}
		a, b := texts(cl.Client(), p), texts(cl.Client(), p)
		started, gate := make(chan struct{}), make(chan struct{})
		result := make(chan error)
		go func() {
			_, _, err := a.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[string], error) {
				close(started)
				<-gate
				return client.Loaded[string]{Value: "old"}, nil
			})
			result <- err
		}()
		<-started
		victim := cl.WaitLeader("text:1")
		cl.Kill(victim)
		cl.WaitLeader("text:1")
		surely(t, func() error { return b.Invalidate(ctx, "1") })
		close(gate)
		err := <-result
		must(t, err)
		var calls atomic.Int64
		for again := true; again; {
			leader := cl.WaitLeader("text:1")
			v, _, err := b.GetOrLoad(ctx, "1", value("new", &calls))
			must(t, err)
			equal(t, "after the failover", v, "new")
			// The link may have been to the node that died: the fill was sent again then.
			v, err = b.Get(ctx, "1")
			if again = errors.Is(err, client.ErrNotFound) && cl.Leader("text:1") != leader; again { // its lease has ended
				continue
			}
			must(t, err)
			equal(t, "what was filled after the failover", v, "new")
		}
		cl.Restart(victim)
		v, err := b.Get(ctx, "1") // it is with the others all the time
		must(t, err)
		equal(t, "after the restart", v, "new")
	})
	if !whole { // the next would wait for a majority that is not there
		return
	}
	t.Run("writers, readers and a node that is killed", func(t *testing.T) {
		r := newRace(cl.Client(), cl.Client(), cl.Client())
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		var wg sync.WaitGroup
		wg.Go(func() {
			r.run(ctx, t, func(err error) bool {
				return client.IsDown(err) || errors.Is(err, client.ErrInvalidate)
			})
		})
		time.Sleep(500 * time.Millisecond)
		cl.Kill(cl.WaitLeader("row:1"))
		cl.WaitLeader("row:1")
		time.Sleep(500 * time.Millisecond)
		cancel()
		wg.Wait()
		if r.reads.Load() < 100 || r.writes.Load() < 20 {
			t.Errorf("%d reads and %d writes prove little", r.reads.Load(), r.writes.Load())
		}
	})
}

// stampede has many ask for an id that is not there, and returns how often it was loaded.
func stampede(ctx context.Context, t *testing.T, caches []*client.Cache[string], id string) int64 {
	var calls atomic.Int64
	var wg sync.WaitGroup
	for i := range 1000 {
		wg.Go(func() {
			v, _, err := caches[i%len(caches)].GetOrLoad(ctx, id, func(context.Context) (client.Loaded[string], error) {
				time.Sleep(100 * time.Millisecond)
				calls.Add(1)
				return client.Loaded[string]{Value: "v", Tags: []string{"t"}}, nil
			})
			if v != "v" || err != nil {
				t.Errorf("%q, %v", v, err)
			}
		})
	}
	wg.Wait()
	return calls.Load()
}

// readsCopies reads of a node that is cut off from the others.
func readsCopies(t *testing.T, cl *cachetest.Cluster) {
	ctx := timeout(t)
	first := cl.Client()
	surely(t, func() error { return first.Set(ctx, "k", []byte("v"), 0) })
	apart := (cl.WaitLeader("k") + 1) % 3
	c, err := client.Dial(ctx, "redis://"+cl.Addr(apart), client.WithRouting(client.Single), client.WithReadFrom(client.BoundedStale(time.Hour)))
	must(t, err)
	t.Cleanup(func() { c.Close() })
	read := func(ctx context.Context) string {
		b, err := c.Get(ctx, "k")
		must(t, err)
		return string(b)
	}
	surely(t, func() error { return c.Set(ctx, "k", []byte("w"), 0) })
	// The node proves how fresh its copy is, and the connections for it are made. Until the copy has
	// the key it may say that there is none: that is true of an hour ago.
	for seen := 0; seen < 100; seen++ {
		equal(t, "together", read(client.ReadingFrom(ctx, client.Leader)), "w")
		b, err := c.Get(ctx, "k")
		if string(b) != "w" {
			seen = 0
		}
		if !errors.Is(err, client.ErrNotFound) {
			must(t, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
	cl.Isolate(apart)
	defer func() {
		cl.Heal()
		cl.WaitReady()
	}()
	time.Sleep(time.Second) // it may have come to lead meanwhile: its lease ends
	equal(t, "cut off, an hour old", read(ctx), "w")
	many, err := c.MGet(ctx, "k")
	must(t, err)
	equal(t, "of several", string(many["k"]), "w")
	v, err := c.Do(ctx, "STRLEN", "k")
	must(t, err)
	n, _ := v.Int()
	equal(t, "by Do", n, 1)
	for name, from := range map[string]client.ReadFrom{"leader": client.Leader, "a millisecond": client.BoundedStale(time.Millisecond)} {
		short, cancel := context.WithTimeout(client.ReadingFrom(ctx, from), time.Second)
		if b, err := c.Get(short, "k"); err == nil {
			t.Errorf("%s: a node that is cut off answers %q", name, b)
		}
		cancel()
	}
	_, err = texts(c, client.Policy{}).Get(ctx, "k")
	if err == nil || errors.Is(err, client.ErrNotFound) {
		t.Errorf("a Cache reads a copy: %v", err)
	}
}

// findsWhatCanBeReached dials beside the nodes, and from behind a balancer that leads to one
// port of each.
func findsWhatCanBeReached(t *testing.T, cl *cachetest.Cluster) {
	ctx := timeout(t)
	balancer := map[string]bool{}
	for i := range 3 {
		balancer[cl.Addr(i)] = true
	}
	var d net.Dialer
	behind := client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !balancer[addr] {
			return nil, fmt.Errorf("no way to %s", addr)
		}
		return d.DialContext(ctx, network, addr)
	})
	var near atomic.Pointer[string] // the first cluster port that is dialled; the way to others is long
	far := client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !balancer[addr] && !near.CompareAndSwap(nil, &addr) && *near.Load() != addr {
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		return d.DialContext(ctx, network, addr)
	})
	for range 10 { // which node is asked what it can do is left to chance
		c, err := client.Dial(ctx, cl.URL(), far)
		must(t, err)
		c.Close()
	}
	for _, world := range []struct {
		name  string
		opts  []client.Option
		slots bool
	}{{"beside the nodes", nil, true}, {"behind a balancer", []client.Option{behind}, false}} {
		c, err := client.Dial(ctx, cl.URL(), world.opts...)
		must(t, err)
		t.Cleanup(func() { c.Close() })
		top, err := c.Topology(ctx)
		must(t, err)
		equal(t, world.name+": routed by slots", top.Cluster, world.slots)
		for i := range 30 {
			k := fmt.Sprint("k", i)
			surely(t, func() error { return c.Set(ctx, k, []byte(k), 0) })
			b, err := c.Get(ctx, k)
			must(t, err)
			equal(t, world.name, string(b), k)
		}
	}
}

package operations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestLifecycleBehindHAProxy takes a full cache through an operator's routine tasks while clients write.
func TestLifecycleBehindHAProxy(t *testing.T) {
	suite.Long(t)
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 6, Args: []string{"--maxmemory", "48mb", "--save", "3600 1"}})
	nodes := c.Nodes()
	first := nodes[0]
	noError(t, first.Start("--cluster-enabled", "no"))
	noError(t, first.AwaitReady(testcluster.Timeout))
	_, err := first.Do("PREFIX", "SET", "kept:", "POLICY", "noeviction")
	noError(t, err)
	fill := func() {
		noError(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(20_000), Depth: 8}.Load(first.Addr(), 0, 3000))
	}
	fill()

	proxy := startHAProxy(t, nodes)
	writes := startUniqueWrites(t, proxy.addr)
	writes.awaitProgress()

	start := func(nodes []*testcluster.Node) {
		for _, n := range nodes {
			noError(t, n.Start())
		}
		noError(t, c.AwaitHealthy(testcluster.Timeout))
	}
	stop := func(nodes []*testcluster.Node) {
		for _, n := range nodes {
			noError(t, n.Signal(syscall.SIGTERM))
		}
		for _, n := range nodes {
			noError(t, n.Wait(testcluster.Timeout))
		}
	}
	stopAll := func() {
		before := proxy.outages()
		stop(c.Running())
		awaitTrue(t, "HAProxy to report the outage", func() bool { return proxy.outages() > before })
	}
	for _, step := range []struct {
		name   string
		outage bool
		run    func()
	}{
		{"restart as a cluster", true, func() {
			stopAll()
			noError(t, first.Start())
			noError(t, first.AwaitReady(testcluster.Timeout))
		}},
		{"grow to three nodes", false, func() { start(nodes[1:3]) }},
		{"grow to six nodes", false, func() { start(nodes[3:]); fill() }},
		{"rolling restart", false, func() {
			for _, n := range nodes {
				noError(t, n.Restart())
			}
		}},
		{"shrink to three nodes", false, func() {
			for _, n := range nodes[3:] {
				if exit, out := tool(t, "remove", string(n.ID), "--yes", "--addr", first.Addr()); exit != 0 {
					t.Fatal(out)
				}
			}
			stop(nodes[3:])
			start(nil)
		}},
		{"full stop and start", true, func() { stopAll(); start(nodes[:3]) }},
	} {
		began, outages := time.Now(), proxy.outages()
		writes.outage.Store(step.outage)
		step.run()
		writes.awaitProgress()
		if !step.outage && proxy.outages() != outages {
			t.Errorf("%s: HAProxy had no ready backend", step.name)
		}
		t.Logf("%s: %s, %d acknowledged writes so far", step.name, time.Since(began).Round(time.Millisecond), len(writes.acknowledged()))
		writes.check(step.name, first)
	}
}

func awaitTrue(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(testcluster.Timeout); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// uniqueWrites sets each key once, so that a later write cannot hide a lost one.
type uniqueWrites struct {
	t      *testing.T
	next   atomic.Int64
	outage atomic.Bool // error replies are expected
	mu     sync.Mutex
	keys   []string // acknowledged; each key is its own value
}

func startUniqueWrites(t *testing.T, addr string) *uniqueWrites {
	w := &uniqueWrites{t: t}
	var writers sync.WaitGroup
	t.Cleanup(writers.Wait)
	for range 6 {
		writers.Go(func() {
			for ctx := t.Context(); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if c, err := peer.Dial(addr); err == nil {
					w.write(ctx, c)
					c.Close()
				}
			}
		})
	}
	return w
}

// write uses a connection briefly, so that new nodes get clients too.
func (w *uniqueWrites) write(ctx context.Context, c *peer.Client) {
	for i := 0; i < 50 && ctx.Err() == nil; i++ {
		key, outage := fmt.Sprint("kept:", w.next.Add(1)), w.outage.Load()
		if _, err := c.Do("SET", key, key); err != nil {
			if _, reply := errors.AsType[peer.ErrReply](err); reply && !outage && !w.outage.Load() {
				w.t.Errorf("SET %s: %v", key, err)
			}
			return
		}
		w.mu.Lock()
		w.keys = append(w.keys, key)
		w.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
	}
}

func (w *uniqueWrites) acknowledged() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keys
}

func (w *uniqueWrites) awaitProgress() {
	w.t.Helper()
	before := len(w.acknowledged())
	awaitTrue(w.t, "writes to succeed", func() bool { return len(w.acknowledged()) > before+200 })
}

func (w *uniqueWrites) check(step string, n *testcluster.Node) {
	w.t.Helper()
	for keys := range slices.Chunk(w.acknowledged(), 1000) {
		values, err := n.Do(append([]string{"MGET"}, keys...)...)
		noError(w.t, err)
		for i, key := range keys {
			if value := values.([]any)[i]; value != key {
				w.t.Fatalf("%s: the acknowledged key %s has the value %v", step, key, value)
			}
		}
	}
}

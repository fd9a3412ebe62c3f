package clients

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestClientsStayCorrectAcrossColocation moves the keys of go-redis's cluster client, and of the SDK on both ports,
// to the last partition and back.
func TestClientsStayCorrectAcrossColocation(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	bin := goCompat(t, t.TempDir())
	c := testcluster.Run(t, testcluster.Options{Nodes: 4, Mode: testcluster.Bootstrap, SpreadLeaders: true, Args: []string{"--partitions", "16", "--maxmemory", "128mb"}})
	noError(t, c.AwaitSettled(time.Minute))
	awaitSlots(t, c, "four leaders", time.Minute, func(ranges []slotRange) bool { return leading(ranges) == 4 })

	flag := filepath.Join(t.TempDir(), "load")
	noError(t, os.WriteFile(flag, nil, 0o644))
	var loads sync.WaitGroup
	defer loads.Wait()
	defer os.Remove(flag)
	loads.Go(func() {
		text, _, err := output(t, compat, compatEnv(c, "COMPAT_LOAD="+flag), bin, "-test.v", "-test.run", "^TestLoadGoRedisAcrossMove$")
		t.Run("go-redis", func(t *testing.T) { judge(t, text, err, goVerdict, 1) })
	})
	var caches []func()
	clients := map[string]*client.Client{}
	for name, routing := range map[string]client.Routing{"app:single": client.Single, "app:cluster": client.Cluster} {
		dial := func(node int) *client.Client {
			sdk, err := client.Dial(t.Context(), "redis://"+c.Node(node).Addr(),
				client.WithRouting(routing), client.WithNearCache(1<<20, time.Hour), client.WithTimeouts(time.Minute, time.Minute))
			noError(t, err)
			t.Cleanup(func() { sdk.Close() })
			return sdk
		}
		sdk := dial(0)
		clients[name] = sdk
		caches = append(caches, warmNearCache(t, sdk, dial(1), name+":near"))
		loads.Go(func() {
			t.Run(name, func(t *testing.T) { countUntilRemoved(t, sdk, name, flag) })
		})
	}
	awaitFiles(t, flag, 1)
	for _, change := range []string{"app:", "!app:"} {
		var scans []func()
		for name, sdk := range clients {
			scans = append(scans, beginScans(t, sdk, name+":scan:")...)
		}
		moved := false
		noError(t, c.Await("the move", time.Minute, func(n *testcluster.Node) (err error) {
			if !moved { // a move is aborted if a node is slow to pause
				_, err = n.Do("NODE", "COLOCATE", change)
				moved = err == nil
			}
			return err
		}))
		for _, check := range scans {
			check()
		}
	}
	noError(t, os.Remove(flag))
	for _, check := range caches {
		check()
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// countUntilRemoved checks writes, transactions and reads while the file flag exists, and for one more round.
func countUntilRemoved(t *testing.T, c *client.Client, prefix, flag string) {
	ctx := t.Context()
	for round, last := 1, false; !last; round++ {
		_, err := os.Stat(flag)
		last = err != nil
		for i := range 32 {
			key := fmt.Sprint(prefix, ":count:", i)
			twin := "{" + key + "}twin"
			_, err := c.Do(ctx, "INCR", key)
			noError(t, err)
			noError(t, c.Tx(ctx, []string{key}, func(tx *client.Tx) error {
				tx.Queue("INCR", key)
				tx.Queue("INCRBY", twin, 2)
				return nil
			}))
			got, err := c.MGet(ctx, key, twin)
			if want := strconv.Itoa(2 * round); err != nil || string(got[key]) != want || string(got[twin]) != want {
				t.Fatalf("got %q, %v; want %s twice", got, err, want)
			}
		}
	}
}

// beginScans suspends scans at several positions. Each returned function finishes one, and checks that it missed no key.
func beginScans(t *testing.T, c *client.Client, prefix string) (finish []func()) {
	values := map[string][]byte{}
	for i := range 400 {
		values[fmt.Sprint(prefix, i)] = []byte("v")
	}
	noError(t, c.MSet(t.Context(), values, time.Hour))
	for position := 0; position < len(values); position += 50 {
		next, stop := iter.Pull2(c.Scan(t.Context(), prefix+"*"))
		t.Cleanup(stop)
		found := map[string]bool{}
		advance := func(count int) {
			for len(found) < count {
				key, err, ok := next()
				if err != nil || !ok {
					t.Errorf("the scan of %s that was suspended at %d found %d of %d keys: %v", prefix, position, len(found), len(values), err)
					return
				}
				found[key] = true
			}
		}
		advance(position)
		finish = append(finish, func() { advance(len(values)) })
	}
	return finish
}

// warmNearCache fills the reader's near cache. The returned function checks that the entries are still stored,
// and that the writer's invalidations reach the reader. The hashes of the tags must not collide.
func warmNearCache(t *testing.T, reader, writer *client.Client, name string) (check func()) {
	const entries = 32
	ctx := t.Context()
	near := client.NewCache(reader, name, client.Text(), client.Policy{TTL: time.Hour, Near: true})
	remote := client.NewCache(writer, name, client.Text(), client.Policy{TTL: time.Hour})
	awaitNear := func(id, want string) {
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
			got, meta, err := near.GetOrLoad(ctx, id, func(context.Context) (client.Loaded[string], error) {
				return client.Loaded[string]{Value: want, Tags: []string{name + ":" + id}}, nil
			})
			if got == want && meta.Source == client.FromNear {
				return
			}
			if err != nil || time.Now().After(deadline) {
				t.Fatalf("%s:%s is %q from %v, %v; want %q from the near cache", name, id, got, meta.Source, err, want)
			}
		}
	}
	for i := range entries {
		awaitNear(strconv.Itoa(i), "old")
	}
	return func() {
		for i := range entries {
			id := strconv.Itoa(i)
			if got, err := remote.Get(ctx, id); got != "old" {
				t.Fatalf("%s:%s is %q after the move: %v", name, id, got, err)
			}
			for step := range 3 {
				if (i+step)%2 == 0 {
					noError(t, remote.Invalidate(ctx, id))
				} else {
					noError(t, remote.InvalidateTags(ctx, name+":"+id))
				}
				awaitNear(id, fmt.Sprint("new", step))
			}
		}
	}
}

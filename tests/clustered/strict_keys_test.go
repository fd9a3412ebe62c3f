package clustered

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestCachedKeysAreStrictUnlessExempted uses six nodes, so that no node has all partitions.
func TestCachedKeysAreStrictUnlessExempted(t *testing.T) {
	t.Parallel()
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		flags := []string{"--evict", "cache:", "--appendonly", "no"}
		c.Add(append(flags, "--cluster-enabled", "yes")...)
		for range 5 {
			c.Add(append(flags, "--join", c.BusAddr(0))...)
		}
		c.Await("all replicas are in place", func() bool {
			s := c.Nodes[0].Node().Meta()
			placed := slices.EqualFunc(placement.Current(s), placement.Desired(s), func(have, want []cluster.NodeID) bool {
				return slices.Equal(slices.Sorted(slices.Values(have)), slices.Sorted(slices.Values(want)))
			})
			return len(s.Nodes) == len(c.Nodes) && placed && c.Healthy(3)
		})
		c.Await("every node leads a partition", func() bool {
			for i := range c.Nodes {
				if c.PartitionsLed(i) == 0 {
					return false
				}
			}
			return c.Healthy(3)
		})
		c.Network.Set(sim.Options{MinDelay: 100 * time.Microsecond, MaxDelay: time.Millisecond})

		admin := harness.DialWire(t, c.Nodes[1].Addr())
		change := func(command string) {
			fmt.Fprint(admin.Conn, command+"\r\n")
			if reply := admin.Reply(t); reply != "OK" {
				t.Fatalf("%s: %s", command, reply)
			}
			time.Sleep(time.Second) // the metadata reaches the other nodes
		}
		checkOrder := func(prefix string) {
			history := orderedHistory(t, c, keysOfDifferentLeaders(c, prefix))
			if !porcupine.CheckOperations(orderedModel, history) {
				t.Errorf("the history of the keys %s* is not that of one server: %v", prefix, history)
			}
		}
		checkOrder("session:")
		checkOrder("cache:")
		change("PREFIX SETDB 0 POLICY allkeys-adaptive")
		checkOrder("page:")

		change(`CONFIG SET strict-keys "* !cache:"`)
		checkOrder("job:")

		for _, pairs := range []int{1, 50} { // a long pipeline on strict keys runs as a transaction
			if overtakes(t, c, "session:", pairs) {
				t.Errorf("%d pairs: a write to a strict key has overtaken an earlier one", pairs)
			}
			if !overtakes(t, c, "cache:", pairs) {
				t.Errorf("%d pairs: writes to exempt keys wait for each other", pairs)
			}
		}
	})
}

func keysOfDifferentLeaders(c *testcluster.InProcess, prefix string) (keys []string) {
	for i := 0; len(keys) < orderedKeys; i++ {
		key := fmt.Sprint(prefix, i)
		if !slices.ContainsFunc(keys, func(other string) bool { return c.Leader(other) == c.Leader(key) }) {
			keys = append(keys, key)
		}
	}
	return keys
}

func orderedHistory(t *testing.T, c *testcluster.InProcess, keys []string) (history []porcupine.Operation) {
	const pipelines = 30
	var clock atomic.Int64
	var clients [orderedClients]orderedClient
	var running sync.WaitGroup
	seed := suite.Seed(t)
	for id := range clients {
		conn := peer.NewClient(harness.DialWire(t, c.Nodes[id].Addr()).Conn)
		clients[id] = orderedClient{id: id, conn: conn, rnd: rand.New(rand.NewPCG(seed, uint64(id))), keys: keys, clock: &clock}
		running.Go(func() {
			for range pipelines {
				if err := clients[id].pipeline(t); err != nil {
					t.Errorf("client %d: %v", id, err)
					return
				}
			}
		})
	}
	running.Wait()
	for _, client := range clients {
		history = append(history, client.history...)
	}
	if len(history) < orderedClients*pipelines*orderedDepth/2 {
		t.Errorf("only %d commands were accepted", len(history))
	}
	return history
}

// overtakes pipelines pairs of writes through node 0 while it cannot reach the leader of the first key.
// It reports whether a write to the second key takes effect before the first.
func overtakes(t *testing.T, c *testcluster.InProcess, prefix string, pairs int) bool {
	keys := slices.DeleteFunc(keysOfDifferentLeaders(c, prefix), func(key string) bool { return c.Leader(key) == 0 })
	first, second, value := keys[0], keys[1], fmt.Sprint("pipelined", pairs)
	written := func(key string) bool {
		return harness.DialWire(t, c.Nodes[c.Leader(key)].Addr()).Do(t, "GET "+key) == strconv.Quote(value)
	}

	from, to := c.Nodes[0].Node().ID(), c.Nodes[c.Leader(first)].Node().ID()
	c.Network.Cut(from, to)
	w := harness.DialWire(t, c.Nodes[0].Addr())
	fmt.Fprint(w.Conn, strings.Repeat(fmt.Sprintf("SET %s %s\r\nSET %s %s\r\n", first, value, second, value), pairs))
	time.Sleep(50 * time.Millisecond) // many round trips, but too short to detect the cut
	overtook := written(second) && !written(first)
	c.Network.Heal(from, to)

	for range 2 * pairs {
		if got := w.Reply(t); got != "OK" {
			t.Fatalf("SET returned %s", got)
		}
	}
	return overtook
}

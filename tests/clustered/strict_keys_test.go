package clustered

import (
	"fmt"
	"math/rand/v2"
	"slices"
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

// TestEvictMakesAllButCachedKeysStrict uses six nodes, so that no node has all partitions.
func TestEvictMakesAllButCachedKeysStrict(t *testing.T) {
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

		history := orderedHistory(t, c, keysOfDifferentLeaders(c, "session:"))
		if !porcupine.CheckOperations(orderedModel, history) {
			t.Errorf("the history of protected keys is not that of one server: %v", history)
		}
		strict, cached := pipelineTime(t, c, "session:"), pipelineTime(t, c, "cache:")
		if cached > strict/4 {
			t.Errorf("a pipeline takes %v on cached keys and %v on strict keys, so cached keys wait for each other", cached, strict)
		}

		// In a cache database, only the keys that a prefix rule protects are strict, for as long as it has its rule.
		admin := harness.DialWire(t, c.Nodes[1].Addr())
		for _, step := range []struct {
			command, prefix string
			strict          bool
		}{
			{"PREFIX SETDB 0 POLICY allkeys-adaptive", "session:", false},
			{"PREFIX SET job: POLICY noeviction", "job:", true},
			{"PREFIX DEL job:", "job:", false},
			{"PREFIX DELDB 0", "session:", true},
			{"PREFIX SETDB 1 POLICY allkeys-adaptive", "session:", true},
		} {
			fmt.Fprint(admin.Conn, step.command+"\r\n")
			reply := admin.Reply(t)
			time.Sleep(time.Second) // the metadata reaches the other nodes
			if took := pipelineTime(t, c, step.prefix); (took > strict/4) != step.strict {
				t.Errorf("after %s (%s), a pipeline on %s takes %v; a strict one took %v", step.command, reply, step.prefix, took, strict)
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

// pipelineTime returns the virtual time that 100 pipelined writes take.
func pipelineTime(t *testing.T, c *testcluster.InProcess, prefix string) time.Duration {
	const commands = 100
	var pipeline strings.Builder
	for i := range commands {
		fmt.Fprintf(&pipeline, "SET %s%d x\r\n", prefix, i)
	}
	w, began := harness.DialWire(t, c.Nodes[0].Addr()), time.Now()
	fmt.Fprint(w.Conn, pipeline.String())
	for range commands {
		if got := w.Reply(t); got != "OK" {
			t.Fatalf("SET returned %s", got)
		}
	}
	return time.Since(began)
}

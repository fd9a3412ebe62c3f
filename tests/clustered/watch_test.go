package clustered

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestWatchOnThreeNodesWithOnePartition(t *testing.T) { watchAcrossFaults(t, 3, "auto") }
func TestWatchOnThreeNodesWith16Partitions(t *testing.T) { watchAcrossFaults(t, 3, "16") }
func TestWatchOnSixNodesAfterASplit(t *testing.T)        { watchAcrossFaults(t, 6, "auto") }
func TestWatchOnSixNodesWith16Partitions(t *testing.T)   { watchAcrossFaults(t, 6, "16") }

// watchAcrossFaults checks that guards stay exact across a brief stall and a drain of their leader.
func watchAcrossFaults(t *testing.T, nodes int, partitions string) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		flags := []string{"--partitions", partitions, "--port-mode", "standalone"}
		c.Start(3, flags...)
		if nodes > 3 {
			for len(c.Nodes) < nodes {
				c.Add(append(flags, "--join", c.BusAddr(0))...)
			}
			c.Await("the joins", func() bool { return c.Healthy(3) })
			c.Await("16 partitions", func() bool {
				n := c.Nodes[0].Node()
				return len(n.Topology().Partitions) == 16 || n.Split(t.Context(), layout.Durable) == nil
			})
			time.Sleep(10 * time.Second)
			c.Await("the rebalancing", func() bool { return c.Healthy(3) })
		}
		leader := c.Leader("a0")
		dial := func(i int) *harness.Wire { return harness.DialWire(t, c.Nodes[(leader+1+i%(nodes-1))%nodes].Addr()) }
		exec := func(w *harness.Wire, a, b, want string) {
			t.Helper()
			harness.Expect(t, w, "MULTI", "OK", "MSET "+a+" 1 "+b+" 1", "QUEUED", "EXEC", want)
		}
		var clients []*harness.Wire
		for i := range 60 {
			clients = append(clients, dial(i))
			harness.Expect(t, clients[i], fmt.Sprintf("WATCH a%d b%[1]d", i), "OK")
		}
		writeEveryThird := func(first int) {
			for i := first; i < len(clients); i += 3 {
				harness.Expect(t, clients[0], fmt.Sprintf("SET b%d 1", i), "OK", fmt.Sprint("DEL b", i), "(integer) 1")
			}
		}
		writeEveryThird(1)
		node := c.Nodes[leader].Node()
		c.Network.Pause(node.ID())
		time.Sleep(100 * time.Millisecond)
		c.Network.Resume(node.ID())

		var busy sync.WaitGroup
		stop := make(chan struct{})
		for i := range 6 {
			w, a, b := dial(i), fmt.Sprint("x", i), fmt.Sprint("x", i+i%2*100)
			busy.Go(func() {
				until(stop, func() {
					harness.Expect(t, w, "WATCH "+a+" "+b, "OK")
					time.Sleep(time.Millisecond)
					exec(w, a, b, "1) OK")
				})
			})
		}
		time.Sleep(20 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := node.Drain(ctx)
		close(stop)
		if busy.Wait(); err != nil {
			t.Fatal(err)
		}
		node.Close()
		writeEveryThird(2)
		for i, w := range clients {
			exec(w, fmt.Sprint("a", i), fmt.Sprint("b", i), []string{"1) OK", "(nil)", "(nil)"}[i%3])
		}
	})
}

// guardCases are the writes of another client before and after WATCH, and whether EXEC must then run. @ is the key.
var guardCases = []struct {
	before, after string
	runs          bool
}{
	{"", "", true},
	{"SET @ 1", "SET other@ 1", true},
	{"MSET @ 1 other@ 1", "SETNX @ 2", true},
	{"XADD @ 1 f v", "XGROUP CREATE @ g 0", true},
	{"", "SELECT 1;SET @ 1;SELECT 0", true},
	{"SET @ 1", "SET @ 1", false},
	{"", "SET @ 1;DEL @", false},
	{"SET @ 1", "EXPIRE @ 1000", false},
	{"SET @ 1", "MSET other@ 1 @ 1", false},
	{"SADD @ 1 2", "SPOP @", false},
	{"SET @ 1", "EVAL redis.call('incr',KEYS[1]) 1 @", false},
	{"SADD @ 1;SADD other@ 2", "SUNIONSTORE @ other@", false},
	{"SET @ 1;SET other@ 2", "RENAME other@ @", false},
	{"HSET @ a 1 b 2;HPEXPIRE @ 900 FIELDS 1 a", "", false},
}

// watchAcross opens a transaction for each of guardCases on each node, and returns the function that ends them.
func watchAcross(t *testing.T, prefix string, addrs ...string) (exec func()) {
	var execs []func()
	for n, addr := range addrs {
		other := harness.DialWire(t, addr)
		for i, x := range guardCases {
			w, key := harness.DialWire(t, addr), fmt.Sprint(prefix, n, ":", i)
			write := func(lines string) {
				for line := range strings.FieldsFuncSeq(strings.ReplaceAll(lines, "@", key), func(r rune) bool { return r == ';' }) {
					if got := other.Do(t, line); strings.Contains(got, "ERR") {
						t.Fatalf("%s: %s", line, got)
					}
				}
			}
			write(x.before)
			harness.Expect(t, w, "WATCH "+key, "OK", "MULTI", "OK", "INCR count"+key, "QUEUED")
			write(x.after)
			execs = append(execs, func() {
				if got := w.Do(t, "EXEC"); got != map[bool]string{true: "1) (integer) 1", false: "(nil)"}[x.runs] {
					t.Errorf("%s; WATCH %s; %s; EXEC returned %s", x.before, key, x.after, got)
				}
			})
		}
	}
	return func() {
		time.Sleep(3 * time.Second) // an expired field breaks a guard only once the background cycle has deleted it
		for _, exec := range execs {
			exec()
		}
	}
}

// crash ends a node, and removes it from the cluster's list.
func crash(c *testcluster.InProcess, node int) {
	c.Nodes[node].Node().Close()
	c.Nodes = slices.Delete(c.Nodes, node, node+1)
}

func TestWatchIsExactAcrossALeaderCrash(t *testing.T) {
	for _, partitions := range []string{"auto", "16"} {
		t.Run(partitions, func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				c.Start(3, "--partitions", partitions, "--port-mode", "standalone")
				leader := c.Leader("k")
				exec := watchAcross(t, "k", c.Nodes[(leader+1)%3].Addr(), c.Nodes[(leader+2)%3].Addr())
				crash(c, leader)
				exec()
				if n := sumInfo(c, "stats", "cached_watches_lost_total"); n != 0 {
					t.Errorf("%d guards were lost", n)
				}
			})
		})
	}
}

func TestWatchIsExactAcrossASplit(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3, "--partitions", "auto", "--port-mode", "standalone")
		leader := c.Leader("k")
		addrs := []string{c.Nodes[(leader+1)%3].Addr(), c.Nodes[(leader+2)%3].Addr()}
		colocated, plain, crashed := watchAcross(t, "job:", addrs...), watchAcross(t, "a", addrs...), watchAcross(t, "b", addrs...)

		c.Await("the split", func() bool { return c.Nodes[leader].Node().ColocateAndSplit(t.Context(), "job:") == nil })
		colocated()
		plain()

		crash(c, leader)
		crashed()
	})
}

func TestGuardThatIsOlderThanTheHistoryAbortsExecAndIsCounted(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3, "--partitions", "auto", "--port-mode", "standalone")
		leader := c.Leader("k")
		w := harness.DialWire(t, c.Nodes[(leader+1)%3].Addr())
		harness.Expect(t, w, "WATCH k", "OK", "SWAPDB 0 1", "OK", "MULTI", "OK", "INCR k", "QUEUED")

		crash(c, leader)
		harness.Expect(t, w, "EXEC", "(nil)", "WATCH k", "OK", "MULTI", "OK", "INCR k", "QUEUED", "EXEC", "1) (integer) 1")
		if n := sumInfo(c, "stats", "cached_watches_lost_total"); n != 1 {
			t.Errorf("%d lost guards were counted, want 1", n)
		}
	})
}

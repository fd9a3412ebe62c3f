package clustered

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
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
				return len(n.Topology().Partitions) == 16 || n.Split(t.Context()) == nil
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

func TestLostGuardClosesTheConnectionOfAStandalonePort(t *testing.T) {
	loseGuards(t, true, "--port-mode", "standalone")
}

func TestLostGuardClosesTheConnectionOfASentinelClient(t *testing.T) {
	loseGuards(t, true, "--sentinel-port", "26379")
}

func TestLostGuardAbortsExecOnOtherPorts(t *testing.T) { loseGuards(t, false, "--port-mode", "auto") }

func loseGuards(t *testing.T, closes bool, flags ...string) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3, flags...)
		leader := c.Leader("k")
		dial := func(i int) *harness.Wire { return harness.DialWire(t, c.Nodes[(leader+1+i%2)%3].Addr()) }
		var clients []*harness.Wire
		for i := range 16 { // the guard is in the home partition or in a participant, and local or remote
			clients = append(clients, dial(i))
			harness.Expect(t, clients[i], "WATCH k", "OK", "MULTI", "OK", fmt.Sprint("INCR n", i), "QUEUED")
		}
		c.Nodes[leader].Node().Close()
		for i, w := range clients {
			if !closes {
				harness.Expect(t, w, "EXEC", "(nil)")
				continue
			}
			fmt.Fprintf(w.Conn, "EXEC\r\nINCR n%d\r\n", i)
			if r, err := w.In.Read(); !errors.Is(err, io.EOF) {
				t.Errorf("EXEC returned %s, %v; want a closed connection", protocol.Format(r), err)
			}
		}
		harness.Expect(t, dial(0), "DBSIZE", "(integer) 0")
	})
}

package session_test

import (
	"fmt"
	"slices"
	"time"
)

func (g *faultyCluster) partitioned() bool { return len(g.servers[0].Node().Topology().Partitions) > 1 }

// block returns a client of each given node. They have blocked on keys in that order.
func (g *faultyCluster) block(keys string, nodes ...int) (workers []*pipedClient) {
	for _, i := range nodes {
		w := g.dial(i)
		w.send("GET $a; BLPOP " + keys + " 0")
		time.Sleep(30 * linkDelay)
		workers = append(workers, w)
	}
	return workers
}

func blockedClientsKeepTheirOrder(g *faultyCluster) {
	for i, producer := range g.dialAll("PING") {
		g.acquireLeases()
		nodes := []int{(i + 2) % 3, (i + 1) % 3, i}
		inOrder := g.block("$aq $bq", nodes...)
		if oneSlot := g.block("$aq $ar", nodes...); g.partitioned() {
			inOrder = append(oneSlot, inOrder...)
		} else {
			inOrder = append(inOrder, oneSlot...)
		}
		for n, w := range inOrder {
			producer.expect(fmt.Sprint("GET $b; RPUSH $aq ", n), "old; 1")
			if got, want := w.replies(), g.keys.Replace(fmt.Sprint("old; $aq ", n)); got != want {
				g.t.Errorf("client %d got %q, want %q", n, got, want)
			}
		}

		workers := g.block("$aq $bq", nodes...)
		producer.expect("GET $b; RPUSH $aq 0 1", "old; 2")
		got := []string{workers[0].replies(), workers[1].replies()}
		slices.Sort(got) // they take the elements concurrently
		producer.expect("GET $b; RPUSH $aq 2", "old; 1")
		for n, reply := range append(got, workers[2].replies()) {
			if want := g.keys.Replace(fmt.Sprint("old; $aq ", n)); reply != want {
				g.t.Errorf("after a push of two elements: got %q, want %q", reply, want)
			}
		}
	}
}

func unreachableClientsLoseTheirTurn(g *faultyCluster) {
	if !g.partitioned() {
		return // the leader pops for the client without asking its node
	}
	workers := g.block("$aq $cq", 1, 2, 0)
	g.isolate(1)
	for _, w := range workers[1:] {
		g.dial(0).expect("GET $a; RPUSH $aq job", "old; 1")
		began := time.Now()
		if got := w.replies(); got != g.keys.Replace("old; $aq job") || time.Since(began) > 300*time.Millisecond {
			g.t.Errorf("the next client got %q after %v", got, time.Since(began))
		}
	}
}

package clustered

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// sixHosts is a cluster with a split cache in databases 1 to 4, in which two hosts are about to fail.
type sixHosts struct {
	*cacheWorld
	before  *cluster.Topology
	pair    []int // the leader of doomed, and its follower
	doomed  int   // a partition that the pair shares
	below   int   // a lower partition without a replica on the pair
	above   int   // a higher one
	witness int   // another host
}

func runOnSixHosts(t *testing.T, test func(*testing.T, *sixHosts)) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		w := &sixHosts{cacheWorld: startCacheWorld(t, c, 6, 0)}
		splitCache(t, c)
		time.Sleep(3 * time.Second) // the replicas and leaders spread
		w.choosePair()
		test(t, w)
	})
}

// choosePair picks two hosts that share a cache partition, and without which the other groups have a majority.
func (w *sixHosts) choosePair() {
	w.Await("a healthy cluster", func() bool { return w.Healthy(3) })
	w.before = w.Nodes[0].Node().Topology()
	voters := w.Nodes[0].Node().Status(w.t.Context()).Meta.Voters
	partitions := slices.Collect(w.before.Layout().Cache().All())

	for _, w.doomed = range partitions {
		w.pair = w.votersOf(w.doomed)
		left := slices.DeleteFunc(slices.Clone(voters), w.inPair)
		untouched := slices.DeleteFunc(slices.Clone(partitions), func(p int) bool { return w.onPair(p) > 0 })
		w.below, w.above = untouched[0], untouched[len(untouched)-1]
		w.witness = slices.IndexFunc(w.Nodes, func(srv *server.Server) bool { return !w.inPair(srv.Node().ID()) })

		if 2*len(left) > len(voters) && w.onPair(0) < 2 && w.below < w.doomed && w.doomed < w.above {
			return
		}
	}
	w.t.Fatal("no pair of hosts suits the test")
}

func (w *sixHosts) inPair(id cluster.NodeID) bool {
	return id == w.id(w.pair[0]) || id == w.id(w.pair[1])
}

// onPair counts the replicas of a partition that the pair had before the fault.
func (w *sixHosts) onPair(p int) (n int) {
	for _, r := range w.before.Partition(p).Replicas {
		if w.inPair(r.Node) {
			n++
		}
	}
	return n
}

// keyIn returns a key of partition p that starts with prefix.
func (w *sixHosts) keyIn(p int, prefix string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(prefix, ":", i); w.before.Layout().Cache().Of([]byte(key)) == p {
			return key
		}
	}
}

func (w *sixHosts) dial(node, db int) *harness.Wire {
	c := harness.DialWire(w.t, w.Nodes[node].Addr()).WithPreciseErrors(w.t)
	harness.Expect(w.t, c, fmt.Sprint("SELECT ", db), "OK")
	return c
}

// fill stores a page in each partition of a database.
func (w *sixHosts) fill(db int) {
	c := w.dial(w.witness, db)
	for p := range w.before.Layout().Cache().All() {
		harness.Expect(w.t, c, "SET "+w.keyIn(p, "page")+" old EX 3600", "OK")
	}
}

// expectPages checks which of the pages of fill remain.
func (w *sixHosts) expectPages(db int, kept func(p int) bool) {
	w.t.Helper()
	c := w.dial(w.witness, db)
	for p := range w.before.Layout().Cache().All() {
		want := "(nil)"
		if kept(p) {
			want = `"old"`
		}
		if got := c.Do(w.t, "GET "+w.keyIn(p, "page")); got != want {
			w.t.Errorf("partition %d of database %d has %s, want %s", p, db, got, want)
		}
	}
}

func (w *sixHosts) hasSurvivor(p int) bool { return w.onPair(p) < 2 }

// lose stops hosts for good.
func (w *sixHosts) lose(nodes ...int) {
	for _, i := range nodes {
		w.Network.Crash(w.id(i))
	}
	for _, i := range nodes {
		testcluster.CloseServers(0, w.Nodes[i])
	}
}

// loseDuringCommit loses the pair while a transaction with its home in the doomed partition is prepared elsewhere.
func (w *sixHosts) loseDuringCommit(db int, commands string) (began time.Time) {
	c := w.dial(w.pair[0], db)
	c.Run(w.t, "MULTI; DEL "+w.keyIn(w.doomed, "page")+"; "+commands)

	// Without its follower, the home can prepare another partition, but cannot commit the decision.
	began = time.Now()
	w.Network.Pause(w.id(w.pair[1]))
	c.Send("EXEC")
	time.Sleep(50 * time.Millisecond)
	w.lose(w.pair...)
	return began
}

// expectImmediateReplies checks that the other hosts refuse requests for the doomed partition, and serve the rest.
func (w *sixHosts) expectImmediateReplies() {
	w.t.Helper()
	lost, kept := w.keyIn(w.doomed, "page"), w.keyIn(w.below, "page")
	requests := [][2]string{
		{"GET " + lost, "(error) CLUSTERDOWN"},
		{"SET " + lost + " new", "(error) CLUSTERDOWN"},
		{"MGET " + kept + " " + lost, "(error)"},
		{"DEL " + kept + " " + lost, "(error) TRYAGAIN"},
		{"EVAL return(redis.call('GET',ARGV[1])) 1 " + kept + " " + lost, "(error) TRYAGAIN"},
		{"EVAL return(redis.call('DEL',ARGV[1])) 1 " + w.keyIn(w.above, "page") + " " + lost, "(error) TRYAGAIN"},
		{"GET " + kept, `"old"`},
		{"SET " + kept + " old", "OK"},
	}

	for node := range w.Nodes {
		if w.inPair(w.id(node)) {
			continue
		}
		c := w.dial(node, 1)
		for _, r := range requests {
			began := time.Now()
			if got, took := c.Do(w.t, r[0]), time.Since(began); !strings.HasPrefix(got, r[1]) || took > 100*time.Millisecond {
				w.t.Errorf("node %d answered %s after %s with %s, want %s immediately", node, r[0], took, got, r[1])
			}
		}
	}
}

// The wait for the lost partition is expensive to simulate, so the databases of one cluster cover all cases.
func TestLostCachePartitionTakesOnlyTheKeysThatDependOnIt(t *testing.T) {
	runOnSixHosts(t, func(t *testing.T, w *sixHosts) {
		const plain, tagged, counted, transacted = 1, 2, 3, 4
		for db := plain; db <= transacted; db++ {
			w.fill(db)
		}

		// A record that survives costs no value. The others are the first of their databases, and are lost immediately.
		record := w.keyIn(w.doomed, "tag")
		w.dial(w.witness, plain).Run(t, "SADD "+w.keyIn(w.below, "tag")+" page")
		w.dial(w.witness, tagged).Run(t, "SADD "+record+" page")
		w.dial(w.witness, counted).Run(t, "INCR "+record)
		w.dial(w.witness, transacted).Run(t, "MULTI; SADD "+record+" page; SET "+w.keyIn(w.below, "page")+" old; EXEC")

		c, changed, deleted := w.dial(w.witness, plain), w.keyIn(w.above, "changed"), w.keyIn(w.above, "deleted")
		c.Run(t, fmt.Sprintf("MSET %s old %s old", changed, deleted))
		began := w.loseDuringCommit(plain, fmt.Sprintf("SET %s new; DEL %s", changed, deleted))

		// The prepared partition does not wait for the reset.
		time.Sleep(4 * time.Second)
		harness.Expect(t, c, "GET "+changed, "(nil)", "GET "+deleted, "(nil)", "SET "+w.keyIn(w.above, "page")+" old EX 3600", "OK")

		time.Sleep(time.Until(began.Add(29 * time.Second)))
		w.expectImmediateReplies()
		w.Await("the restart of the lost partition", func() bool { return c.Do(t, "GET "+record) == "(nil)" })
		t.Logf("the partition serves again after %s", time.Since(began))

		for db := tagged; db <= transacted; db++ {
			w.expectPages(db, func(int) bool { return false })
		}
		w.expectPages(plain, w.hasSurvivor)
		harness.Expect(t, c, "GET "+changed, "(nil)", "GET "+deleted, "(nil)", "SET "+changed+" newer", "OK")

		w.fill(tagged)
		time.Sleep(time.Second)
		w.expectPages(tagged, func(int) bool { return true })
	})
}

// Evicting only the tag set would leave the pages that it may describe.
func TestLostOutcomeOfANewRecordTakesItsDatabasesValues(t *testing.T) {
	suite.Long(t)
	runOnSixHosts(t, func(t *testing.T, w *sixHosts) {
		w.fill(1)
		w.fill(2)
		tag := w.keyIn(w.above, "tag")
		w.loseDuringCommit(2, "SADD "+tag+" page")

		c := w.dial(w.witness, 2)
		time.Sleep(29 * time.Second)
		if got := c.Do(t, "SMEMBERS "+tag); !strings.HasPrefix(got, "(error)") {
			t.Errorf("the undecided tag set is %s while its pages exist", got)
		}

		w.Await("the end of the transaction", func() bool { return c.Do(t, "EXISTS "+tag) == "(integer) 0" })
		w.expectPages(2, func(int) bool { return false })
		w.expectPages(1, func(p int) bool { return p != w.above && w.hasSurvivor(p) })
	})
}

func TestLastOfThreeNodesRefusesCacheRequestsImmediately(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		w := &sixHosts{cacheWorld: startCacheWorld(t, c, 3, 0)}
		for last := range w.Nodes {
			w.Await("a healthy cluster", func() bool { return w.Healthy(3) })
			conn, others := w.dial(last, 1), []cluster.NodeID{w.id((last + 1) % 3), w.id((last + 2) % 3)}
			harness.Expect(t, conn, "SET page old", "OK")
			for _, id := range others {
				w.Network.Pause(id)
			}

			time.Sleep(2 * time.Second)
			for _, request := range []string{"GET page", "SET page new"} {
				began := time.Now()
				if got, took := conn.Do(t, request), time.Since(began); !strings.HasPrefix(got, "(error) CLUSTERDOWN") || took > 100*time.Millisecond {
					t.Errorf("node %d answered %s after %s with %s, want CLUSTERDOWN immediately", last, request, took, got)
				}
			}

			for _, id := range others {
				w.Network.Resume(id)
			}
			w.Await("the page", func() bool { return conn.Do(t, "GET page") == `"old"` })
		}
	})
}

func TestCachePartitionKeepsItsKeysWhileACopyLives(t *testing.T) {
	runOnSixHosts(t, func(t *testing.T, w *sixHosts) {
		w.fill(1)
		w.hangBoth(0)
		w.hangBoth(2 * time.Second) // the second host has become the sole copy
		w.restartBesideADeadHost()
	})
}

// hangBoth hangs the hosts of a partition, the second after a gap. Its clients must fail fast, and lose no key.
func (w *sixHosts) hangBoth(gap time.Duration) {
	w.choosePair()
	w.Network.Pause(w.id(w.pair[1]))
	time.Sleep(gap)
	w.Network.Pause(w.id(w.pair[0]))

	// No client asks meanwhile, so the nodes must notice the fault by themselves.
	time.Sleep(2 * time.Second)
	w.expectImmediateReplies()

	w.Network.Resume(w.id(w.pair[0]))
	w.Network.Resume(w.id(w.pair[1]))
	time.Sleep(time.Second)
	w.Await("recovery", func() bool { return w.Healthy(3) })
	w.expectPages(1, func(int) bool { return true })
}

// restartBesideADeadHost begins a graceful shutdown before the dead host is fenced, so the stopping node must first
// take over.
func (w *sixHosts) restartBesideADeadHost() {
	w.choosePair()
	w.lose(w.pair[1])

	i := w.pair[0]
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	if err := w.Nodes[i].Close(ctx); err != nil {
		w.t.Error(err)
	}

	w.Nodes[i] = w.listen(i)
	if err := w.Nodes[i].OpenCluster(); err != nil {
		w.t.Fatal(err)
	}
	w.expectPages(1, func(int) bool { return true })
}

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

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// splitReads reads 20 keys through node 0 of six nodes.
type splitReads struct {
	t    *testing.T
	c    *testcluster.InProcess
	w    *harness.Wire
	keys []string
}

func TestSplitReadsUseLeaseHolders(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Add("--cluster-enabled", "yes")
		for range 5 {
			c.Add("--join", c.BusAddr(0))
		}
		c.Await("leaders on all nodes", func() bool {
			for i := range c.Nodes {
				if n := c.PartitionsLed(i); n < 2 || n > 3 {
					return false
				}
			}
			return c.Healthy(3)
		})
		c.Network.Set(sim.Options{MinDelay: 100 * time.Microsecond, MaxDelay: time.Millisecond})
		s := &splitReads{t: t, c: c, w: harness.DialWire(t, c.Nodes[0].Addr())}
		for i := range 20 {
			s.keys = append(s.keys, fmt.Sprint("key", i))
		}
		s.onlyTheRefusedPartIsRepeated()
		s.delayedHolder()
		s.transactionsAreSeenWhole()
	})
}

// read returns the distinct values of the keys, or nil after an error.
func (s *splitReads) read(w *harness.Wire) []string {
	return distinctValues(w.DoArgs(s.t, append([]string{"MGET"}, s.keys...)...))
}

func distinctValues(reply string) (values []string) {
	if strings.HasPrefix(reply, "(error)") {
		return nil
	}
	for line := range strings.Lines(reply) {
		values = append(values, strings.Trim(strings.Fields(line)[1], `"`))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// write sets all keys in one transaction, and reports whether it was acknowledged.
func (s *splitReads) write(w *harness.Wire, value string) bool {
	args := []string{"MSET"}
	for _, key := range s.keys {
		args = append(args, key, value)
	}
	w.Do(s.t, "MULTI")
	w.DoArgs(s.t, args...)
	return w.Do(s.t, "EXEC") == "1) OK"
}

// awaitLeases reads until node 0 serves parts as a follower.
func (s *splitReads) awaitLeases() {
	s.c.Await("parts under read leases", func() bool {
		before := clusterMetric(s.c, 0, "lease_reads_total")
		for range 50 {
			s.read(s.w)
		}
		return clusterMetric(s.c, 0, "lease_reads_total") >= before+50
	})
}

func (s *splitReads) onlyTheRefusedPartIsRepeated() {
	s.c.Await("the first write", func() bool { return s.write(s.w, "0") })
	time.Sleep(3 * time.Second) // for the followers to learn of the commit
	for _, key := range s.keys[:6] {
		s.awaitLeases()
		for range 150 { // for all leases
			s.read(s.w)
		}
		forwarded := func(want ...string) int {
			before := clusterMetric(s.c, 0, "commands_forwarded_total")
			if got := s.read(s.w); !slices.Equal(got, want) {
				s.t.Fatalf("the keys have the values %q, want %q", got, want)
			}
			return clusterMetric(s.c, 0, "commands_forwarded_total") - before
		}
		usual := forwarded("0")
		harness.Expect(s.t, s.w, "SET "+key+" 1", "OK")
		if n := forwarded("0", "1"); n > usual+1 {
			s.t.Errorf("%d parts were sent after a write to %s, and %d before", n, key, usual)
		}
		harness.Expect(s.t, s.w, "SET "+key+" 0", "OK")
	}
}

// farKey returns a key that node 0 does not store, and one of its followers that does not store the key near.
func (s *splitReads) farKey(near string) (key string, follower int) {
	topology := s.c.Nodes[0].Node().Topology()
	stores := func(i int, key string) bool {
		return slices.ContainsFunc(topology.Partitions[topology.Layout().Durable().Of([]byte(key))].Replicas,
			func(r cluster.Replica) bool { return r.Node == s.c.Nodes[i].Node().ID() })
	}
	for k := range 1000 {
		key = fmt.Sprint("far", k)
		for i := range s.c.Nodes {
			if !stores(0, key) && stores(i, key) && !stores(i, near) && s.c.Leader(key) != i {
				return key, i
			}
		}
	}
	s.t.Fatal("no such key")
	return "", 0
}

// delayedHolder delays the part for a holder until that has applied a transaction which the other part has missed.
// Then it delays a part for longer than the read may wait.
func (s *splitReads) delayedHolder() {
	t, c, near := s.t, s.c, keyLedBy(s.c, 0, "near")
	far, holder := s.farKey(near)
	led := keyLedBy(c, holder, "led")
	pair := &splitReads{t: t, c: c, w: s.w, keys: []string{near, far}}
	writer, onHolder := harness.DialWire(t, c.Nodes[c.Leader(far)].Addr()), harness.DialWire(t, c.Nodes[holder].Addr())
	from, to := c.Nodes[0].Node().ID(), c.Nodes[holder].Node().ID()
	// start returns when a read waits for the holder. Node 0 chooses at random among the nodes that can serve the part.
	start := func() (reply chan string) {
		c.Await("a part for the holder", func() bool {
			for range 20 {
				onHolder.Do(t, "INCR "+led)     // so that only its leader can serve it
				s.w.Do(t, "MGET "+near+" "+led) // node 0 learns of the lease
				onHolder.Do(t, "GET "+far)
			}
			c.Network.Cut(from, to)
			reply = make(chan string, 1)
			go func() { reply <- s.w.Do(t, "MGET "+near+" "+far) }()
			select {
			case <-reply:
				c.Network.Heal(from, to)
				return false
			case <-time.After(10 * time.Millisecond):
				return true
			}
		})
		return reply
	}
	c.Await("the first write", func() bool { return pair.write(writer, "0") })
	for i := range 3 {
		reply := start()
		pair.write(writer, fmt.Sprint(i+1))
		for range 10 { // the holder asks for the commit index
			onHolder.Do(t, "GET "+far)
			time.Sleep(time.Millisecond)
		}
		c.Network.Heal(from, to)
		if got := <-reply; len(distinctValues(got)) != 1 {
			t.Fatalf("the read saw part of a transaction: %s", got)
		}
	}
	reply, began := start(), time.Now()
	if got := <-reply; len(distinctValues(got)) != 1 || time.Since(began) > 250*time.Millisecond {
		t.Errorf("without the holder, the read returned %s after %s", got, time.Since(began))
	}
	c.Network.Heal(from, to)
}

// transactionsAreSeenWhole runs transactions beside the reads, while nodes hang for longer than a lease or a leadership.
func (s *splitReads) transactionsAreSeenWhole() {
	rng := rand.New(rand.NewPCG(suite.Seed(s.t), 1))
	s.c.Network.Set(sim.Options{MinDelay: 100 * time.Microsecond, MaxDelay: 8 * time.Millisecond})
	var acknowledged atomic.Int64
	var stop atomic.Bool
	var clients sync.WaitGroup
	value := func(n int64) string { return fmt.Sprintf("%06d", n) }
	s.c.Await("the first transaction", func() bool { return s.write(s.w, value(0)) })
	for range 3 {
		w := harness.DialWire(s.t, s.c.Nodes[0].Addr())
		clients.Go(func() {
			for ; !stop.Load(); time.Sleep(time.Millisecond) {
				least := value(acknowledged.Load())
				if got := s.read(w); len(got) > 1 || len(got) == 1 && got[0] < least {
					s.t.Errorf("the keys have the values %q after %s was acknowledged", got, least)
					return
				}
			}
		})
	}
	clients.Go(func() {
		for n := int64(1); !stop.Load(); n++ {
			if !s.write(s.w, value(n)) {
				time.Sleep(5 * time.Second) // it may still commit
				continue
			}
			acknowledged.Store(n)
			time.Sleep(100 * time.Millisecond)
		}
	})
	for _, pause := range []time.Duration{200 * time.Millisecond, 2 * time.Second} {
		time.Sleep(time.Second)
		node := s.c.Nodes[1+rng.IntN(5)].Node().ID()
		s.c.Network.Pause(node)
		time.Sleep(pause)
		s.c.Network.Resume(node)
	}
	time.Sleep(time.Second)
	stop.Store(true)
	clients.Wait()
	s.c.Network.Set(sim.Options{})
}

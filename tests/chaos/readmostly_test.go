package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// In read-mostly mode, every node receives so many reads that its replicas ask for read leases. The
// regular clients then read from followers, and further clients check a few hot keys (hotkeys_test.go).
// The clocks of leases drift meanwhile.

// slowestClock keeps the rates of any two clocks just within the documented 25 % of each other.
const slowestClock = 0.81

// useReadMostly returns byDefault, unless CHAOS_READ_MOSTLY is 1 or 0.
func useReadMostly(byDefault bool) bool {
	if forced := os.Getenv("CHAOS_READ_MOSTLY"); forced != "" {
		return forced != "0"
	}
	return byDefault
}

// clockRate returns one of the extremes, because only those can expose a missing margin.
func clockRate(rnd *rand.Rand) float64 { return []float64{slowestClock, 1}[rnd.IntN(2)] }

// demand is a pipeline of reads in all partitions. It outweighs the clients' writes at little cost.
var demand = func() (commands [][]string) {
	for p := range shares {
		commands = append(commands, slices.Repeat([][]string{{"GET", "absent:{" + keyIn(p) + "}"}}, 10)...)
	}
	return commands
}()

const demandEvery = 70 * time.Millisecond

// readMostly is the workload, for a simulated or real cluster.
type readMostly struct {
	seed  uint64
	nodes int
	pause time.Duration // the mean between two reads of one client

	// newClient returns a function that gives a connection to a node, or nil if the node is down.
	newClient  func(id int) (connect func(node int) stage)
	pipeline   func(node int, commands [][]string) // ignores the replies
	leaseReads func() int64                        // sums the servers' counters, which a restart resets

	history hotHistory
	values  atomic.Int64
	expiry  atomic.Int64 // Unix ns; when the key with a TTL may be written again
}

// during runs the clients while faults runs, and returns the violations that they found.
func (r *readMostly) during(faults func()) (violations []string) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	for id := range 2 * r.nodes { // while one client waits for a leader, the other may still read locally
		running.Go(func() { r.read(r.client(id), id%r.nodes, stop) })
	}
	for node := range r.nodes {
		running.Go(func() {
			for sleepUnlessStopped(demandEvery, stop) {
				r.pipeline(node, demand)
			}
		})
	}
	running.Go(func() { r.write(r.client(2*r.nodes), r.client(2*r.nodes+1), stop) })
	stopClients := sync.OnceFunc(func() { close(stop); running.Wait() })
	defer stopClients()
	err := r.awaitLeaseReads("before")
	if err == nil {
		faults()
		err = r.awaitLeaseReads("after")
	}
	stopClients()
	if err != nil {
		violations = append(violations, err.Error())
	}
	return append(violations, r.history.check()...)
}

// awaitLeaseReads waits until followers serve reads. A follower can be barred for about a minute.
func (r *readMostly) awaitLeaseReads(when string) error {
	enough := int64(len(demand) * r.nodes)
	before := r.leaseReads()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		now := r.leaseReads()
		if before = min(before, now); now-before >= enough {
			return nil
		}
	}
	return errors.New("followers served no reads under a lease " + when + " the faults")
}

// hotClient is a client of the hot keys.
type hotClient struct {
	id      int
	rnd     *rand.Rand
	connect func(node int) stage
}

func (r *readMostly) client(id int) *hotClient {
	return &hotClient{id, rand.New(rand.NewPCG(r.seed, uint64(id)+600)), r.newClient(id)}
}

func (c *hotClient) upTo(d time.Duration) time.Duration { return time.Duration(c.rnd.Int64N(int64(d))) }

// read stays on one node, also while that node is cut off.
func (r *readMostly) read(c *hotClient, node int, stop chan struct{}) {
	for sleepUnlessStopped(c.upTo(2*r.pause), stop) {
		op := &hotOp{reads: []int{c.rnd.IntN(hotKeys)}}
		switch n := c.rnd.IntN(32); {
		case n < 8:
			op.reads = []int{pairA, pairB}
		case n == 8: // rarely, because it locks partitions unless it is served locally
			op.reads, op.exec = c.rnd.Perm(hotKeys)[:2+c.rnd.IntN(2)], true
		}
		r.history.do(c, node, op)
	}
}

// write changes the keys through any node. A stale read is likeliest just after a write, so it reads
// the key on every node then.
func (r *readMostly) write(c, rival *hotClient, stop chan struct{}) {
	for sleepUnlessStopped(c.upTo(10*r.pause), stop) {
		op := &hotOp{value: r.newValue()}
		var race sync.WaitGroup
		switch n := c.rnd.IntN(4); {
		case time.Now().UnixNano() > r.expiry.Load():
			op.writes, op.ttl = []int{expiring}, 20*time.Millisecond+c.upTo(time.Second)
			r.expiry.Store(time.Now().Add(op.ttl + 100*time.Millisecond).UnixNano())
		case n == 0:
			op.writes, op.exec = []int{pairA, pairB}, true
		case n == 1:
			op.reads, op.writes, op.exec = []int{source}, []int{target}, true
			race.Go(func() { r.overtake(rival) })
		default:
			op.writes = []int{source + c.rnd.IntN(2)}
		}
		if r.history.do(c, c.rnd.IntN(r.nodes), op) {
			for _, node := range c.rnd.Perm(r.nodes) {
				r.history.do(c, node, &hotOp{reads: op.writes})
			}
		}
		race.Wait()
	}
}

// overtake races with a transaction that reads source and writes target. If the transaction has read
// the value that this write replaces, the read of target must see the transaction's write.
func (r *readMostly) overtake(c *hotClient) {
	time.Sleep(c.upTo(r.pause))
	if r.history.do(c, c.rnd.IntN(r.nodes), &hotOp{writes: []int{source}, value: r.newValue()}) {
		r.history.do(c, c.rnd.IntN(r.nodes), &hotOp{reads: []int{target}})
	}
}

func (r *readMostly) newValue() string { return fmt.Sprint(r.values.Add(1)) }

// String summarizes the run. The clients must not be running.
func (r *readMostly) String() string {
	ops := slices.Concat(r.history.eras...)
	return fmt.Sprintf("read-mostly: %d hot key operations, %d reads under leases", len(ops), r.leaseReads())
}

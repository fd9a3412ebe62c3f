package operations

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// application sends pipelined scripts, WATCH transactions, jobs, and reads of changing keys through every node.
// Its clients leave a node before it restarts, as behind a load balancer. Every request must therefore
// succeed, and the final counts are exact. All its keys start with "app:".
type application struct {
	t       *testing.T
	cluster *testcluster.Cluster
	dial    func(*testcluster.Node) (*peer.Client, error)
	clients []*appClient
	running sync.WaitGroup
	stopped atomic.Bool
	avoided atomic.Pointer[testcluster.Node]

	commits  atomic.Int64 // transactions
	pushed   atomic.Int64 // the ID of the last job
	popped   atomic.Int64
	received sync.Map // job IDs
}

// appClient repeats one step on one node.
type appClient struct {
	node      *testcluster.Node
	step      func(*peer.Client) (progressed bool, err error)
	progress  atomic.Int64
	connected sync.Mutex // held while the client has a connection
}

// These keys are in different partitions, unless a rule colocates the queues.
var (
	appQueues   = []string{"app:queue:a", "app:queue:b", "app:queue:c"}
	appCounters = []string{"app:watched:{a}", "app:watched:{b}"}
)

func (a *application) start() {
	a.t.Cleanup(a.stop)
	hot, rows := newCounters("app:hot:", 1), newCounters("app:row:", 6)
	for _, n := range a.cluster.Nodes() {
		for _, step := range []func(*peer.Client) (bool, error){
			scriptPipeline(n.ID), a.transact, a.push, a.pop, hot.increment, hot.read, rows.increment, rows.read,
		} {
			c := &appClient{node: n, step: step}
			a.clients = append(a.clients, c)
			a.running.Go(func() {
				for ; !a.stopped.Load(); time.Sleep(20 * time.Millisecond) {
					if err := a.serve(c); err != nil {
						a.t.Errorf("a client of %s: %v", n.ID, err)
						return
					}
				}
			})
		}
	}
}

func (a *application) stop() {
	a.stopped.Store(true)
	a.running.Wait()
}

// serve repeats a client's step until its node is avoided.
func (a *application) serve(c *appClient) error {
	c.connected.Lock()
	defer c.connected.Unlock()
	if a.avoided.Load() == c.node {
		return nil
	}
	conn, err := a.dial(c.node)
	if err != nil {
		return err
	}
	defer conn.Close()
	for ; !a.stopped.Load() && a.avoided.Load() != c.node; time.Sleep(10 * time.Millisecond) {
		progressed, err := c.step(conn)
		if err != nil {
			return err
		}
		if progressed {
			c.progress.Add(1)
		}
	}
	return nil
}

// avoid disconnects the clients of a node until the next call. With nil, all nodes have clients.
func (a *application) avoid(n *testcluster.Node) {
	a.avoided.Store(n)
	for _, c := range a.clients {
		if c.node == n {
			c.connected.Lock()
			defer c.connected.Unlock()
		}
	}
}

// awaitProgress waits until every client has completed a step that began after the call.
func (a *application) awaitProgress() {
	a.t.Helper()
	for _, c := range a.clients {
		c.progress.Store(0)
	}
	deadline := time.Now().Add(testcluster.Timeout)
	for i, c := range a.clients {
		for ; c.progress.Load() < 2; time.Sleep(time.Millisecond) {
			if a.t.Failed() || time.Now().After(deadline) {
				a.t.Fatalf("client %d, on %s, makes no progress", i, c.node.ID)
			}
		}
	}
}

// scriptPipeline returns a step that increments private counters with EVALSHA, each twice per pipeline.
// The replies reveal a script that was lost, repeated or reordered.
func scriptPipeline(owner string) func(*peer.Client) (bool, error) {
	const script = "return redis.call('INCR', KEYS[1])"
	hash := fmt.Sprintf("%x", sha1.Sum([]byte(script)))
	var counts [8]int64
	var loadedOn *peer.Client
	return func(c *peer.Client) (bool, error) {
		if c != loadedOn { // a restart empties the script cache
			if _, err := c.Do("SCRIPT", "LOAD", script); err != nil {
				return false, fmt.Errorf("SCRIPT LOAD: %w", err)
			}
			loadedOn = c
		}
		for i := range 2 * len(counts) {
			c.Queue("EVALSHA", hash, "1", fmt.Sprint("app:script:", owner, ":", i/2))
		}
		if err := c.Flush(); err != nil {
			return false, err
		}
		for i := range 2 * len(counts) {
			counts[i/2]++
			if got, err := c.Read(); got != counts[i/2] {
				return false, fmt.Errorf("EVALSHA returned %v, %v; want %d", got, err, counts[i/2])
			}
		}
		return true, nil
	}
}

// transact increments the shared counters by reading and setting them. A missed conflict loses an increment.
func (a *application) transact(c *peer.Client) (bool, error) {
	var failure error
	do := func(args ...string) any {
		reply, err := c.Do(args...)
		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("%s: %w", args[0], err))
		}
		return reply
	}
	do("WATCH", appCounters[0])
	text, _ := do("GET", appCounters[0]).(string)
	n, _ := strconv.Atoi(text) // 0 if the key is missing
	do("MULTI")
	for _, key := range appCounters[:1+n%2] { // every second transaction spans partitions
		do("SET", key, strconv.Itoa(n+1))
	}
	replies, _ := do("EXEC").([]any)
	if len(replies) > 0 {
		a.commits.Add(1)
		time.Sleep(50 * time.Millisecond) // lets the clients of other nodes win too
	}
	return len(replies) > 0, failure
}

func (a *application) push(c *peer.Client) (bool, error) {
	if a.pushed.Load()-a.popped.Load() > 10 { // short queues make the consumers block
		return false, nil
	}
	id := int(a.pushed.Add(1))
	_, err := c.Do("LPUSH", appQueues[id%len(appQueues)], strconv.Itoa(id))
	time.Sleep(20 * time.Millisecond)
	return true, err
}

func (a *application) pop(c *peer.Client) (bool, error) {
	reply, err := c.Do(slices.Concat([]string{"BRPOP"}, appQueues, []string{"0.2"})...)
	job, _ := reply.([]any)
	if len(job) == 0 {
		return false, err
	}
	if _, twice := a.received.LoadOrStore(job[1], true); twice {
		return false, fmt.Errorf("job %v was delivered twice", job[1])
	}
	a.popped.Add(1)
	return true, nil
}

// check stops the clients, and verifies that each job and each transaction took effect exactly once.
func (a *application) check() {
	t := a.t
	t.Helper()
	a.stop()
	c := a.cluster.Node(0).Client(t)
	for more := true; more; {
		left, err := c.Int(append([]string{"EXISTS"}, appQueues...)...)
		noError(t, err)
		if more = left > 0; more {
			_, err = a.pop(c)
			noError(t, err)
		}
	}
	if pushed, popped := a.pushed.Load(), a.popped.Load(); pushed != popped {
		t.Errorf("%d jobs were pushed, but %d were delivered", pushed, popped)
	}
	commits := a.commits.Load()
	for i, want := range []int64{commits, commits - commits%2} {
		if got, err := c.Int("INCRBY", appCounters[i], "0"); err != nil || got != want {
			t.Errorf("%s is %d (%v), want %d", appCounters[i], got, err, want)
		}
	}
	t.Logf("%d jobs, %d transactions", a.pushed.Load(), commits)
}

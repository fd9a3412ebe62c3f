package jobledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// Conn is a client's connection to one node.
type Conn interface {
	// Do sends a pipeline and returns its last reply, without a timeout. An error means that the connection has ended.
	Do(pipeline [][]string) (protocol.Reply, error)
	Close()
}

// Workload has a busy queue for every kind of pop, and an idle queue for every blocking kind. Each queue has a
// worker on every node. Only one goroutine may call its methods.
type Workload struct {
	ledger     *Ledger
	nodes      int
	dial       func(node int) (Conn, error)
	rnd        *rand.Rand
	busy, idle []*queue
	departed   []*queue

	stopping    atomic.Bool
	idleWorkers atomic.Int32
	busyClients atomic.Int32
}

const (
	maxBacklog = 12
	retryDelay = 20 * time.Millisecond
	// stuckAfter is how long a request may take on a healthy cluster and a slow machine.
	stuckAfter = time.Minute
)

// Start creates the queues and starts the idle workers, which block without a timeout.
func Start(l *Ledger, nodes int, seed uint64, dial func(node int) (Conn, error)) *Workload {
	w := &Workload{ledger: l, nodes: nodes, dial: dial, rnd: rand.New(rand.NewPCG(seed, 0))}
	for _, k := range kinds {
		if w.busy = append(w.busy, w.newQueue("busy:", k)); k.blocks() {
			w.idle = append(w.idle, w.newQueue("idle:", k))
		}
	}
	for _, q := range w.idle {
		for node := range nodes {
			w.repeat(&w.idleWorkers, &w.stopping, node, q, func(c *client) bool { return c.pop(0) })
		}
	}
	return w
}

func (w *Workload) newQueue(prefix string, k kind) *queue {
	q := &queue{kind: k, key: prefix + k.name}
	if k.isStream() {
		c := w.newClient(0, q)
		defer c.close()
		c.do(0, q.commands("XGROUP CREATE $q g 0 MKSTREAM"))
	}
	return q
}

// repeat starts a client that runs step until stop is set. It pauses after a step that returns false.
func (w *Workload) repeat(running *atomic.Int32, stop *atomic.Bool, node int, q *queue, step func(*client) bool) {
	c := w.newClient(node, q)
	running.Add(1)
	go func() {
		defer running.Add(-1)
		defer c.close()
		for !stop.Load() {
			if !step(c) {
				time.Sleep(retryDelay)
			}
		}
	}()
}

// Busy runs a producer and a worker for each busy queue on every node. It calls fault once jobs are flowing, and
// starts no request after that has returned. The requests in flight continue.
func (w *Workload) Busy(fault func()) {
	var stop atomic.Bool
	defer stop.Store(true)
	var pops atomic.Int32
	for _, q := range w.busy {
		q.backlog.Store(0)
		for node := range w.nodes {
			w.repeat(&w.busyClients, &stop, node, q, func(c *client) bool { return q.backlog.Load() < maxBacklog && c.push() })
			w.repeat(&w.busyClients, &stop, node, q, func(c *client) bool { return c.pop(time.Second) && pops.Add(1) > 0 })
		}
	}
	await(func() bool { return int(pops.Load()) >= 4*w.nodes*len(w.busy) })
	fault()
}

// WakeIdle pushes one job per worker to each idle queue, through a node. A blocked call that a failed node has left
// behind therefore takes one.
func (w *Workload) WakeIdle(node int) {
	w.each(w.idle, node, func(c *client) {
		for range w.nodes {
			c.push()
		}
	})
}

// each runs one client per queue, and waits for all of them.
func (w *Workload) each(queues []*queue, node int, run func(*client)) {
	var all sync.WaitGroup
	for _, q := range queues {
		c := w.newClient(node, q)
		all.Go(func() {
			defer c.close()
			run(c)
		})
	}
	all.Wait()
}

// Finish stops the workers, empties the queues and checks the ledger. The cluster must be healthy.
func (w *Workload) Finish() Report {
	w.stopping.Store(true)
	w.WakeIdle(0)
	stopped := await(func() bool { return w.idleWorkers.Load()+w.busyClients.Load() == 0 })
	w.each(slices.Concat(w.busy, w.idle, w.departed), 0, func(c *client) {
		for c.pop(100 * time.Millisecond) {
		}
	})
	r := w.ledger.Check()
	if !stopped {
		r.violate("%d idle workers and %d busy clients have no reply after %v", w.idleWorkers.Load(), w.busyClients.Load(), stuckAfter)
	}
	return r
}

// Abort makes the idle workers exit when their connections end, for a test that fails before Finish.
func (w *Workload) Abort() { w.stopping.Store(true) }

func await(done func() bool) bool {
	for began := time.Now(); !done() && time.Since(began) < stuckAfter; {
		time.Sleep(2 * time.Millisecond)
	}
	return done()
}

// client is a producer or a worker. It always reconnects to the same node.
type client struct {
	workload *Workload
	node     int
	queue    *queue
	rnd      *rand.Rand
	conn     Conn
}

func (w *Workload) newClient(node int, q *queue) *client {
	return &client{workload: w, node: node, queue: q, rnd: rand.New(rand.NewPCG(w.rnd.Uint64(), 0))}
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// do runs a pipeline that takes up to pops jobs. It records and returns a failure.
func (c *client) do(pops int, pipeline [][]string) (protocol.Reply, *Failure) {
	l := c.workload.ledger
	began := l.Now()
	r, outcome, err := c.send(pipeline)
	if err == nil {
		return r, nil
	}
	f := Failure{Node: c.node, Queue: c.queue.key, Pops: pops, Began: began, Outcome: outcome, Text: fmt.Sprint(pipeline[len(pipeline)-1][0], ": ", err)}
	l.Fail(f)
	return r, &f
}

func (c *client) send(pipeline [][]string) (r protocol.Reply, o Outcome, err error) {
	if c.conn == nil {
		if c.conn, err = c.workload.dial(c.node); err != nil {
			return r, Refused, err
		}
	}
	if r, err = c.conn.Do(pipeline); err != nil {
		c.close()
		return r, Disconnected, err
	}
	if len(r.Elems) == 1 && r.Elems[0].Kind == protocol.ErrorKind { // inside EXEC
		r = r.Elems[0]
	}
	if r.Kind != protocol.ErrorKind {
		return r, o, nil
	}
	switch code, _, _ := strings.Cut(string(r.Str), " "); code {
	case "CLUSTERDOWN", "LOADING", "TRYAGAIN", "EXECABORT":
		return r, Refused, errors.New(string(r.Str))
	}
	return r, Unknown, errors.New(string(r.Str))
}

// push reports whether a new job was acknowledged.
func (c *client) push() bool {
	l, q := c.workload.ledger, c.queue
	size := min(Size(c.rnd), maxReply/q.count)
	id := l.Add(q.key, size)
	_, failure := c.do(0, q.commands(q.push, "$job", payload(id, size)))
	if failure == nil {
		l.Acknowledge(id)
		q.backlog.Add(1)
	} else if failure.Outcome == Refused {
		l.Refuse(id)
	}
	return failure == nil
}

// pop reports whether it has received a job.
func (c *client) pop(timeout time.Duration) bool {
	q := c.queue
	r, _ := c.do(q.count, q.commands(q.pop, "$t", fmt.Sprint(timeout.Seconds()), "$ms", fmt.Sprint(timeout.Milliseconds())))
	count := c.workload.ledger.receiveAll(r)
	q.backlog.Add(int32(-count))
	if count > 0 && q.isStream() {
		c.do(0, q.commands(q.finish, "$id", string(r.Elems[0].Elems[1].Elems[0].Elems[0].Str)))
	} else if count > 0 && q.finish != "" {
		c.do(0, q.commands(q.finish))
	}
	return count > 0
}

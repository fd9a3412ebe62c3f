package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// tracker is a client-side cache of one counter on one node. It reads the counter again as soon as it is
// invalidated. If a follower still serves the old value then, the cache keeps that value for good. The
// writer therefore waits for the cache after each increment, and must never get stuck.
//
// Scripts also publish a second counter. A subscriber must not read less than was published.
type tracker struct {
	cluster        *testcluster.Cluster
	node           int
	key, published string

	written, cached atomic.Int64
	rounds          atomic.Int64 // increments that have reached the cache
	violation       atomic.Pointer[string]
}

const publishScript = `local n = redis.call('incr', KEYS[1])
redis.call('publish', KEYS[2], redis.call('incr', KEYS[2])) return n`

// whileTracking runs a tracker on each node before, during and after the faults, and returns the violations.
func whileTracking(c *testcluster.Cluster, nodes int, faults func()) (violations []string) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	var trackers []*tracker
	for node := range nodes {
		k := &tracker{cluster: c, node: node, key: fmt.Sprintf("counter:{%s}tracked", keyIn(5*node%shares))}
		k.published, trackers = k.key+":published", append(trackers, k)
		running.Go(func() { k.write(stop) })
		running.Go(func() {
			for sleepUnlessStopped(50*time.Millisecond, stop) {
				k.listen(stop) //nolint:errcheck // the faults break connections
			}
		})
	}
	// A fault invalidates whole partitions, which would repair a stale cache. So the calm rounds count too.
	awaitRounds := func(when string) {
		for _, k := range trackers {
			if err := k.awaitRounds(10); err != nil {
				violations = append(violations, fmt.Sprintf("%s the faults, %v", when, err))
			}
		}
	}
	awaitRounds("before")
	faults()
	awaitRounds("after")
	close(stop)
	running.Wait()
	for _, k := range trackers {
		if v := k.violation.Load(); v != nil {
			violations = append(violations, *v)
		}
	}
	return violations
}

func (k *tracker) awaitRounds(n int64) error {
	want := k.rounds.Load() + n
	for end := time.Now().Add(time.Minute); k.cluster.Node(k.node).Running() && k.rounds.Load() < want; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("the client-side cache on %s is stuck: it has %d, and %d was written", name(k.node), k.cached.Load(), k.written.Load())
		}
	}
	return nil
}

// write increments the counter through any node: by a command, a script, or a transaction over two partitions.
func (k *tracker) write(stop chan struct{}) {
	w := newWorker(301+2*k.node, 1, k.cluster, newNotes(), nil)
	defer w.drop()
	incr := []string{"INCR", k.key}
	for sleepUnlessStopped(rand.N(60*time.Millisecond), stop) {
		if k.cached.Load() < k.written.Load() || !w.connect() {
			continue
		}
		calls := [][][]string{{incr}, {{"EVAL", publishScript, "2", k.key, k.published}}, {incr, {"INCR", "counter:other"}}}[rand.N(3)]
		if replies, o := w.act(0, calls, len(calls) > 1); o == done && len(replies) > 0 {
			k.written.Store(replies[0].Int)
			k.rounds.Add(1)
		}
	}
}

var errLostCache = errors.New("the cache must be filled again")

// listen serves the cache until its connection fails or stop is closed.
func (k *tracker) listen(stop chan struct{}) error {
	c, err := dial(k.cluster.Node(k.node).Addr())
	if err != nil {
		return err
	}
	defer c.close()
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-stop:
			c.close()
		case <-ended:
		}
	}()
	// Each request in flight has a function that takes its reply.
	var waiting []func(protocol.Reply)
	send := func(take func(protocol.Reply), words ...string) {
		waiting = append(waiting, take)
		c.conn.Write(encode(words...)) //nolint:errcheck // the next read fails too
	}
	fill := func() { send(func(r protocol.Reply) { k.cached.Store(number64(string(r.Str))) }, "GET", k.key) }
	send(func(protocol.Reply) {}, "HELLO", "3")
	send(func(protocol.Reply) {}, "CLIENT", "TRACKING", "ON")
	c.conn.Write(encode("SUBSCRIBE", k.published)) //nolint:errcheck // as above; the reply is a push
	for fill(); ; {
		r, err := c.in.Read()
		switch {
		case judge(r, err) != done:
			return errors.Join(errLostCache, err)
		case r.Kind != protocol.PushKind:
			waiting[0](r)
			waiting = waiting[1:]
		case string(r.Elems[0].Str) == "invalidate":
			if keys := r.Elems[1].Elems; len(keys) != 1 || string(keys[0].Str) == k.key {
				fill()
			}
		case string(r.Elems[0].Str) == "message":
			send(func(read protocol.Reply) {
				if number64(string(read.Str)) < number64(string(r.Elems[2].Str)) {
					k.violation.Store(new(fmt.Sprintf("a subscriber on %s read %q after %s was published", name(k.node), read.Str, r.Elems[2].Str)))
				}
			}, "GET", k.published)
		}
	}
}

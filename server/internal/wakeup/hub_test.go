package wakeup_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/wakeup"
)

const (
	hop     = 200 * time.Microsecond
	popTime = 3 * time.Millisecond
)

// world models a cluster's lists and their leader.
type world struct {
	nodes []*node

	mu       sync.Mutex
	lists    map[string][]int
	parked   map[*parkedSignal]bool
	down     bool  // there is no leader
	pushed   int   // elements so far
	taken    []int // the client that took each element, or -1
	attempts int
	signals  int
	asks     int
}

type parkedSignal struct {
	from  *node
	key   string
	ended func(int)
}

// node implements wakeup.Cluster.
type node struct {
	world  *world
	hub    *wakeup.Hub
	cutOff bool // its signals do not return, but it answers its peers
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{lists: map[string][]int{}, parked: map[*parkedSignal]bool{}}
		for range 3 {
			n := &node{world: w}
			n.hub = wakeup.New(n)
			w.nodes = append(w.nodes, n)
		}
		defer func() {
			for _, n := range w.nodes {
				n.hub.Close()
			}
			time.Sleep(time.Hour)
		}()
		test(t, w)
	})
}

// change runs f, and then ends the signals whose keys have elements.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	for s := range w.parked {
		if n := len(w.lists[s.key]); n > 0 && !w.down && !s.from.cutOff {
			w.end(s, n)
		}
	}
}

func (w *world) end(s *parkedSignal, elements int) {
	if w.parked[s] {
		delete(w.parked, s)
		time.AfterFunc(hop, func() { s.ended(elements) })
	}
}

func (w *world) push(key string, n int) {
	w.change(func() {
		for range n {
			w.lists[key], w.taken = append(w.lists[key], w.pushed), append(w.taken, -1)
			w.pushed++
		}
	})
}

// counts returns the attempts, signals and questions to peers so far.
func (w *world) counts() (counts [3]int) {
	w.change(func() { counts = [3]int{w.attempts, w.signals, w.asks} })
	return counts
}

func (w *world) takers() (clients []int) {
	w.change(func() { clients = slices.Clone(w.taken) })
	return clients
}

func (n *node) Send(_ int, signal wakeup.Signal, ended func(int)) func() {
	w, s := n.world, &parkedSignal{n, string(signal[0]), ended}
	w.change(func() { w.parked[s], w.signals = true, w.signals+1 })
	return func() { w.change(func() { w.end(s, 0) }) }
}

func (n *node) Flush() {}

func (n *node) AskPeers(request []byte) (answers [][]byte) {
	n.world.change(func() { n.world.asks++ })
	time.Sleep(hop)
	for _, peer := range n.world.nodes {
		if peer != n {
			answers = append(answers, peer.hub.Answer(request))
		}
	}
	time.Sleep(hop)
	return answers
}

// client pops one element, or only sees one if it reads.
type client struct {
	node  *node
	id    int
	keys  []string
	reads bool
	count int           // the elements that it claims to take; 0 means one
	takes time.Duration // per attempt

	mu     sync.Mutex
	idle   bool
	ticket *wakeup.Ticket
}

func signalsOf(keys ...string) (signals []wakeup.Signal) {
	for _, key := range keys {
		signals = append(signals, wakeup.Signal{[]byte(key)})
	}
	return signals
}

func (c *client) block() *client {
	ticket := c.node.hub.Add(c, 0, signalsOf(c.keys...), c.reads)
	c.mu.Lock()
	c.ticket, c.idle = ticket, true
	c.mu.Unlock()
	time.Sleep(time.Millisecond)
	return c
}

func (w *world) pop(id, node int, keys ...string) *client {
	return (&client{node: w.nodes[node], id: id, keys: keys, takes: popTime}).block()
}

func (c *client) Takes() int { return max(c.count, 1) }

func (c *client) Idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle
}

func (c *client) Wake(bool) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.idle {
		return nil
	}
	c.idle = false
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c.attempt() {
			c.node.hub.Remove(c.ticket)
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.idle = true
	}()
	return done
}

// attempt polls the keys, and counts as an attempt only if it finds an element.
func (c *client) attempt() (served bool) {
	w, first := c.node.world, -1
	poll := func() {
		if first = slices.IndexFunc(c.keys, func(key string) bool { return len(w.lists[key]) > 0 }); w.down {
			first = -1
		}
	}
	if w.change(poll); first < 0 {
		return false
	}
	time.Sleep(c.takes)
	w.change(func() {
		w.attempts++
		if poll(); first >= 0 && !c.reads {
			list := w.lists[c.keys[first]]
			w.taken[list[0]], w.lists[c.keys[first]] = c.id, list[1:]
		}
	})
	return first >= 0
}

func upTo(n int) (ids []int) {
	for i := range n {
		ids = append(ids, i)
	}
	return ids
}

func TestPushWakesOnlyTheEarliestClientOfTheCluster(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := []int{2, 2, 0, 1, 0, 0, 2, 1, 1, 0}
		for id, node := range nodes {
			w.pop(id, node, "a", "b", "a")
		}
		for i := range nodes {
			w.push([]string{"a", "b"}[i%2], 1)
			time.Sleep(20 * time.Millisecond)
		}
		if got, attempts := w.takers(), w.counts()[0]; !slices.Equal(got, upTo(len(nodes))) || attempts != len(nodes) {
			t.Errorf("clients %v took the elements in %d attempts, want one attempt each in order of arrival", got, attempts)
		}
	})
}

func TestTimeoutDuringWakeupCausesNoSecondAttempt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.pop(0, 0, "a")
		w.pop(1, 1, "a")
		w.pop(2, 0, "a")
		w.push("a", 1)
		time.Sleep(hop + hop/2) // both nodes are asking their peers
		first.node.hub.Remove(first.ticket)
		time.Sleep(time.Second)
		if attempts := w.counts()[0]; attempts != 1 {
			t.Errorf("%d attempts, want 1", attempts)
		}
	})
}

func TestSeveralElementsGoToTheEarliestClients(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for id, node := range []int{0, 0, 1, 0, 1, 2, 2, 1, 0} {
			w.pop(id, node, "a")
		}
		w.push("a", 5)
		time.Sleep(time.Second)
		if got := slices.Sorted(slices.Values(w.takers())); !slices.Equal(got, upTo(5)) {
			t.Errorf("clients %v were served, want the first five", got)
		}
	})
}

func TestClientKeepsItsTurnAfterAnElementIsTakenFromIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		(&client{node: w.nodes[0], keys: []string{"a"}, takes: 2 * popTime}).block()
		w.pop(1, 1, "a")
		w.push("a", 1)
		time.Sleep(popTime)
		w.change(func() { w.lists["a"] = nil }) // LPOP
		time.Sleep(2 * time.Second)
		w.push("a", 1)
		time.Sleep(time.Second)
		if got := w.takers()[1]; got != 0 {
			t.Errorf("client %d has the second element, want client 0", got)
		}
	})
}

func TestRepeatedPollsSendNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for range 100 {
			c := w.pop(0, 0, "a", "b", "c")
			time.Sleep(2 * time.Second)
			c.node.hub.Remove(c.ticket)
			time.Sleep(10 * time.Millisecond)
		}
		if got, want := w.counts(), [3]int{0, 3, 0}; got != want {
			t.Errorf("attempts, signals and questions: %v, want %v", got, want)
		}
		time.Sleep(2 * time.Second)
		w.change(func() {
			if len(w.parked) > 0 {
				t.Errorf("%d signals remain without a client", len(w.parked))
			}
		})
	})
}

func TestSharedSignalWakesAllClients(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for id := range 6 {
			(&client{node: w.nodes[id%2], keys: []string{"s"}, reads: true, takes: popTime}).block()
		}
		w.push("s", 1)
		time.Sleep(popTime + 2*hop)
		if got, want := w.counts(), [3]int{6, 2, 0}; got != want {
			t.Errorf("attempts, signals and questions: %v, want %v", got, want)
		}
	})
}

func TestStuckClientDelaysOthersBriefly(t *testing.T) {
	for name, stick := range map[string]func(*world){
		"node without a leader": func(w *world) {
			w.change(func() { w.nodes[1].cutOff = true })
			w.pop(0, 1, "a")
		},
		"slow attempt on this node":    func(w *world) { (&client{node: w.nodes[0], keys: []string{"a"}, takes: time.Minute}).block() },
		"slow attempt on another node": func(w *world) { (&client{node: w.nodes[1], keys: []string{"a"}, takes: time.Minute}).block() },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				stick(w)
				w.pop(1, 0, "a")
				w.push("a", 1)
				time.Sleep(1100 * time.Millisecond)
				if got := w.takers(); got[0] != 1 {
					t.Errorf("client %d has the element, want client 1", got[0])
				}
			})
		})
	}
}

func TestBacklogIsNotReserved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		hub, signal := w.nodes[0].hub, signalsOf("a")[0]
		if hub.Ahead(0, signal) != 0 {
			t.Error("a key without clients is reserved")
		}
		w.pop(0, 0, "a")
		if hub.Ahead(0, signal) != 1 || hub.Ahead(1, signal) != 0 {
			t.Error("a key must be reserved in its client's database only")
		}
		w.push("a", wakeup.Backlog)
		if time.Sleep(2 * hop); hub.Ahead(0, signal) != 0 {
			t.Error("a backlog is reserved")
		}
	})
}

func TestFailoversLoseNoWakeup(t *testing.T) {
	for seed := range uint64(20) {
		inWorld(t, func(t *testing.T, w *world) {
			const clients = 60
			rnd := rand.New(rand.NewPCG(seed, 0))
			for id := range clients {
				w.pop(id, rnd.IntN(3), "q0", "q1", "q2")
			}
			for range clients {
				w.push(fmt.Sprint("q", rnd.IntN(3)), 1)
				time.Sleep(time.Duration(rnd.IntN(4000)) * time.Microsecond)
				if rnd.IntN(4) > 0 {
					continue
				}
				fail := rnd.IntN(2) == 0 // otherwise the signals move to the next leader
				w.change(func() {
					w.down = true
					for _, s := range slices.Collect(maps.Keys(w.parked)) {
						if fail {
							w.end(s, 0)
						}
					}
				})
				time.AfterFunc(time.Duration(rnd.IntN(700))*time.Millisecond, func() { w.change(func() { w.down = false }) })
			}
			time.Sleep(5 * time.Second)
			if got := slices.Sorted(slices.Values(w.takers())); !slices.Equal(got, upTo(clients)) {
				t.Errorf("seed %d: clients %v were served, want each client once", seed, got)
			}
		})
	}
}

func TestClientsTakeSeveralElementsTogether(t *testing.T) {
	for _, elements := range []int{7, 100} {
		inWorld(t, func(t *testing.T, w *world) {
			for id := range 100 {
				w.pop(id, id%3, "a", "b")
			}
			w.push("a", elements)
			time.Sleep(popTime + 4*hop)
			got, attempts := slices.Sorted(slices.Values(w.takers())), w.counts()[0]
			if !slices.Equal(got, upTo(elements)) || attempts != elements {
				t.Errorf("after the time of one pop, %d attempts have served %v, want the first %d clients", attempts, got, elements)
			}
		})
	}
}

func TestAClientWithACountIsNotOvertaken(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for id := range 2 {
			(&client{node: w.nodes[0], id: id, keys: []string{"a"}, count: 10, takes: popTime >> id}).block()
		}
		w.push("a", 5)
		time.Sleep(time.Second)
		if got := w.takers(); got[0] != 0 {
			t.Errorf("clients %v took the elements", got)
		}
	})
}

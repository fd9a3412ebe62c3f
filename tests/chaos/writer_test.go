package chaos

import (
	"fmt"
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// hungFor is how long a cluster client waits for a node that does not reply before it
// asks another one.
const hungFor = time.Second

// writer appends to one list a partition, one after the other. It stays at a list until
// that took an element, so that no partition's outage is hidden by the others.
type writer struct {
	id      string
	home    int  // the node it is connected to, or where a cluster client asks for the way
	slots   bool // it is a cluster client
	lists   *lengths
	books   *ledger
	cluster *testcluster.Cluster
	conns   map[int]*client
	way     map[string]int // a cluster client's slot map: key -> node

	mu      sync.Mutex // guards what follows
	hung    int        // node that cannot reply now; -1 none
	since   time.Time  // of the measurement
	last    time.Time  // of the last acknowledgement
	delayed time.Time  // when the last gap above processStall ended
	gap     time.Duration
	served  map[string]bool
}

// lengths are what RPUSH has replied at most, by list: no later read may see less.
type lengths struct {
	mu sync.Mutex
	of map[string]int64
}

func (l *lengths) least(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of[key]
}

func (l *lengths) raise(key string, n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.of[key] = max(l.of[key], n)
}

// run writes until stop is closed.
func (w *writer) run(stop chan struct{}) {
	defer func() {
		for at := range w.conns {
			w.drop(at)
		}
	}()
	for seq := 0; ; seq++ {
		key := keyIn(seq % shares)
		for try := 0; !w.push(key, fmt.Sprintf("%s.%d.%d", w.id, seq, try)); try++ {
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
		if seq%8 == 0 {
			w.read(key)
		}
		select {
		case <-stop:
			return
		case <-time.After(15 * time.Millisecond):
		}
	}
}

// push tells whether an element was acknowledged.
func (w *writer) push(key, element string) bool {
	begun := time.Now()
	r, o := w.do(key, "RPUSH", key, element)
	w.books.note(key, element, o, r)
	if o != done {
		return false
	}
	w.lists.raise(key, r.Int)
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.gap = max(w.gap, now.Sub(w.last))
	if now.Sub(w.last) > processStall {
		w.delayed = now
	}
	w.last = now
	if begun.After(w.since) {
		w.served[key] = true
	}
	return true
}

func (w *writer) read(key string) {
	least := w.lists.least(key)
	if r, o := w.do(key, "LLEN", key); o == done && r.Int < least {
		w.books.fault("%s: %s reads %d elements, %d were acknowledged before", w.id, key, r.Int, least)
	}
}

// do sends a command to where the key's leader is thought to be.
func (w *writer) do(key string, words ...string) (protocol.Reply, outcome) {
	at := w.home
	if to, known := w.way[key]; known {
		at = to
	}
	for range 5 {
		r, o := w.ask(at, words)
		to, moved := movedTo(w.cluster, r, true)
		if !moved {
			if o != done {
				delete(w.way, key)
			}
			return r, o
		}
		at, w.way[key] = to, to
	}
	return protocol.Reply{}, nothing
}

// ask sends a command to one node.
func (w *writer) ask(at int, words []string) (protocol.Reply, outcome) {
	c := w.conns[at]
	if c == nil {
		var err error
		if c, err = dial(clientAddr(w.cluster.Node(at), w.slots)); err != nil {
			return protocol.Reply{}, nothing
		}
		w.conns[at] = c
	}
	if c.waits = 30 * time.Second; w.isHung(at) {
		c.waits = hungFor
	}
	r, err := c.do(words...)
	o := judge(r, err)
	if o == wrong {
		w.books.fault("%s: node %d: %q: %s", w.id, at, words, r.Str)
	}
	if err != nil {
		w.drop(at)
	}
	return r, o
}

func (w *writer) drop(at int) {
	if c := w.conns[at]; c != nil {
		c.close()
		delete(w.conns, at)
	}
}

func (w *writer) isHung(node int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hung == node
}

// begin starts a measurement, in which one node cannot reply (-1: all can).
func (w *writer) begin(hung int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since, w.hung, w.gap, w.served = time.Now(), hung, 0, map[string]bool{}
}

// whole tells whether each partition took a write that began after the measurement did.
func (w *writer) whole() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.served) == shares
}

// lastDelay returns when the writer was last delayed, which is now if it is still waiting.
func (w *writer) lastDelay() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last) > processStall {
		return time.Now()
	}
	return w.delayed
}

// longestGap returns the longest time without an acknowledged write.
func (w *writer) longestGap() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.gap, time.Since(w.last))
}

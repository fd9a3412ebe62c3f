package chaos

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// worker is one client at work. It stays at a node until that fails it or sends it to
// another, or until it feels like one.
type worker struct {
	id      int
	slots   bool // it uses the cluster port
	cluster *testcluster.Cluster
	notes   *notes
	ledger  *ledger
	rnd     *rand.Rand
	conn    *client
	db      int // of the connection
	node    int
	seq     int
	last    map[string]string // what it saw of registers
}

func newWorker(id int, seed uint64, f *testcluster.Cluster, n *notes, l *ledger) *worker {
	w := &worker{id: id, cluster: f, notes: n, ledger: l, rnd: rand.New(rand.NewPCG(seed, uint64(id))), last: map[string]string{}}
	if id%2 == 0 {
		w.slots = true
	}
	return w
}

// connect chooses a node; false: it cannot be reached now.
func (w *worker) connect() bool {
	if w.conn != nil && w.rnd.IntN(30) > 0 {
		return true
	}
	if !w.visit(w.rnd.IntN(w.cluster.Size())) {
		time.Sleep(20 * time.Millisecond)
		return false
	}
	return true
}

// visit has the worker talk to another node.
func (w *worker) visit(node int) bool {
	w.drop()
	c, err := w.dial(w.cluster.Node(node))
	if err != nil {
		return false
	}
	w.conn, w.node, w.db = c, node, 0
	return true
}

func (w *worker) dial(n *testcluster.Node) (*client, error) {
	if w.slots {
		return dial(n.ClusterAddr())
	}
	return dialClientPort(n, patience)
}

// moved goes where an answer of the cluster port says; false: none says so, or nobody is there.
func (w *worker) moved(replies ...protocol.Reply) bool {
	for _, r := range replies {
		if to, moved := movedTo(w.cluster, r, w.slots); moved {
			return w.visit(to)
		}
	}
	return false
}

// clientAddr returns the node's address for a client that routes by slot, or for one that does not.
func clientAddr(n *testcluster.Node, slots bool) string {
	if slots {
		return n.ClusterAddr()
	}
	return n.Addr()
}

// movedTo is the node that a reply sends its client to.
func movedTo(f *testcluster.Cluster, r protocol.Reply, slots bool) (node int, moved bool) {
	words := strings.Fields(string(r.Str))
	if r.Kind != protocol.ErrorKind || len(words) != 3 || words[0] != "MOVED" {
		return 0, false
	}
	for i := range f.Size() {
		if clientAddr(f.Node(i), slots) == words[2] {
			return i, true
		}
	}
	return 0, false
}

func (w *worker) drop() {
	if w.conn != nil {
		w.conn.close()
		w.conn = nil
	}
}

// do is one command, at the node that has its key.
func (w *worker) do(words ...string) (protocol.Reply, outcome) {
	replies, outcomes := w.together([][]string{words})
	return replies[0], outcomes[0]
}

// here is one command on the present connection, which knows what went before it.
func (w *worker) here(words ...string) (protocol.Reply, outcome) {
	replies, outcomes := w.pipeline([][]string{words})
	return replies[0], outcomes[0]
}

// together is a command, or a transaction: where one of its commands was sent elsewhere,
// nothing was done, and all of it is asked for there.
func (w *worker) together(commands [][]string) (replies []protocol.Reply, outcomes []outcome) {
	for range 5 {
		if replies, outcomes = w.pipeline(commands); !w.moved(replies...) {
			break
		}
	}
	return replies, outcomes
}

// pipeline is several; each has an answer of its own, perhaps none.
func (w *worker) pipeline(commands [][]string) ([]protocol.Reply, []outcome) {
	outcomes := make([]outcome, len(commands))
	if w.conn == nil { // lost in the middle of a transaction
		for i := range outcomes {
			outcomes[i] = nothing
		}
		return make([]protocol.Reply, len(commands)), outcomes
	}
	replies, err := w.conn.pipeline(commands)
	for i := range commands {
		if i >= len(replies) {
			outcomes[i] = unknown
			continue
		}
		if commands[i][0] == "EVALSHA" && isNoScript(replies[i]) {
			outcomes[i] = nothing
		} else if outcomes[i] = w.judge(replies[i]); outcomes[i] == wrong {
			w.notes.strange("node %d: %.80q: %s", w.node, commands[i], replies[i].Str)
		}
	}
	if err != nil {
		w.drop()
		replies = append(replies, make([]protocol.Reply, len(commands)-len(replies))...)
	}
	return replies, outcomes
}

// judge also accepts OOM from a full cluster, where a write's wait for memory times out if a
// process stalls. The checks then verify that the write had no effect.
func (w *worker) judge(r protocol.Reply) outcome {
	if w.notes.fullMemory && r.Kind == protocol.ErrorKind && strings.HasPrefix(string(r.Str), protocol.ErrOOM.Error()) {
		return nothing
	}
	return judge(r, nil)
}

// run works until stop is closed.
func (w *worker) run(stop chan struct{}) {
	defer w.drop()
	pages := pageClient{id: w.id, maxShift: 18}
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(w.rnd.IntN(12_000)) * time.Microsecond):
		}
		if !w.connect() {
			continue
		}
		switch n := w.rnd.IntN(10); {
		case !w.slots && w.rnd.IntN(4) == 0:
			w.seq++
			w.notes.playPipeline(w, w.rnd, w.id, w.seq)
		case !w.slots && w.rnd.IntN(6) == 0:
			w.ledger.job(w)
		case !w.slots && !w.notes.fullMemory && w.rnd.IntN(40) == 0:
			pages.step(w, w.rnd, w.notes)
		case n < 5:
			w.register()
		case n < 8:
			w.ledger.grow(w)
		case n < 9:
			w.ledger.queue(w)
		default:
			w.ledger.transfer(w)
		}
	}
}

// crew starts n workers, the last of which combine keys of any slots; the function returned
// stops them.
func crew(n, combining int, seed uint64, f *testcluster.Cluster, notes *notes, l *ledger, d *diary) (stop func()) {
	quit := make(chan struct{})
	var all sync.WaitGroup
	for i := range n {
		w := newWorker(i+1, seed, f, notes, l)
		if i < n-combining {
			all.Go(func() { w.run(quit) })
		} else {
			all.Go(func() { w.combine(d, quit) })
		}
	}
	return sync.OnceFunc(func() { close(quit); all.Wait() })
}

// finally does a call until it is answered, at any node.
func finally(f *testcluster.Cluster, words ...string) (protocol.Reply, error) {
	var last error
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for _, node := range f.Running() {
			c, err := dial(node.Addr())
			if err != nil {
				last = err
				continue
			}
			r, err := c.do(words...)
			c.close()
			if judge(r, err) == done {
				return r, nil
			}
			last = fmt.Errorf("node %d: %s: %w: %s", node.Index, words[0], errWrong, r.Str)
		}
	}
	return protocol.Reply{}, last
}

package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
)

// gapLimit is what a node or a link that fails may cost any client of another node: an
// election, and one more try of what was under way.
const gapLimit = 1500 * time.Millisecond

// gaps are, by node and partition, the longest times without an acknowledged write.
type gaps struct {
	mu      sync.Mutex
	last    map[[2]int]time.Time
	longest map[[2]int]time.Duration
}

func (g *gaps) acknowledged(node, p int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := [2]int{node, p}
	if last, known := g.last[at]; known {
		g.longest[at] = max(g.longest[at], time.Since(last))
	}
	g.last[at] = time.Now()
}

// begin forgets what was measured.
func (g *gaps) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.longest)
}

// worst is the longest of the nodes that are not left out, unfinished ones included.
func (g *gaps) worst(without int) (worst time.Duration, node, p int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for at, last := range g.last {
		if d := max(g.longest[at], time.Since(last)); at[0] != without && d > worst {
			worst, node, p = d, at[0], at[1]
		}
	}
	return worst, node, p
}

// TestWhatAPartialFailureCosts has clients of every node write to every partition while a
// node or a link fails for 8 s, in virtual time. A seed chooses which, and the delays.
func TestWhatAPartialFailureCosts(t *testing.T) {
	if os.Getenv("CHAOS_SIM_SEED") == "" { // make seeds names one
		suite.Long(t)
	}
	const a, b = "n0", "n1"
	faults := []struct {
		name    string
		without int // the node whose clients do not count; -1 none
		begin   func(*world)
	}{
		{"one link", -1, func(w *world) { w.net.Cut(a, b); w.net.Cut(b, a) }},
		{"one direction", -1, func(w *world) { w.net.Cut(a, b) }},
		{"crash", 0, func(w *world) { w.crash(0) }},
		{"hang", 0, func(w *world) { w.net.Pause(a) }},
		{"isolation", 0, func(w *world) { w.net.Partition([]string{a}, []string{b, "n2"}) }},
	}
	first, seeds := played(len(faults))
	for seed := first; seed < first+seeds; seed++ {
		f := faults[seed%len(faults)]
		t.Run(fmt.Sprint("seed ", seed, " ", f.name), func(t *testing.T) {
			inCalm(t, uint64(seed), time.Minute, func(w *world) {
				g := &gaps{last: map[[2]int]time.Time{}, longest: map[[2]int]time.Duration{}}
				stop := make(chan struct{})
				var all sync.WaitGroup
				for i := range w.nodes {
					for p := range shares {
						all.Go(func() { w.insist(i, p, g, stop) })
					}
				}
				time.Sleep(3 * time.Second)
				terms := w.terms()
				g.begin()
				f.begin(w)
				time.Sleep(8 * time.Second)
				if now := w.terms(); f.without < 0 && now != terms {
					t.Errorf("%s: there were elections, though each group's leader reaches a majority: terms %s, before %s", f.name, now, terms)
				}
				worst, node, p := g.worst(f.without)
				t.Logf("%s: the longest gap is %s, of clients of n%d at partition %d", f.name, worst, node, p)
				w.notes.fault("%s: %s", f.name, worst) // for the print
				if worst > gapLimit {
					t.Errorf("%s: clients of n%d could not write to partition %d for %s", f.name, node, p, worst)
				}
				w.net.HealAll()
				close(stop)
				all.Wait()
			})
		})
	}
}

// TestACutLinkMovesNothing: whatever link is cut, for longer than a silent node is waited
// for, all nodes are alive, every leader leads on, and no replica is moved.
func TestACutLinkMovesNothing(t *testing.T) {
	suite.Long(t)
	links := [][2]string{{"n0", "n1"}, {"n1", "n2"}, {"n2", "n0"}} // n0 leads the meta group
	for _, ends := range links {
		t.Run(ends[0]+" "+ends[1], func(t *testing.T) {
			inCalm(t, 1, 5*time.Second, func(w *world) {
				time.Sleep(10 * time.Second) // leaders are spread
				placement := func() (all string) {
					s := w.node(2).node.Meta()
					for p, part := range s.Partitions {
						all += fmt.Sprintf("%d: %+v led by %s; ", p, part.Replicas, w.node(2).node.Topology().Partitions[p].Leader)
					}
					for _, id := range s.NodeIDs() {
						all += fmt.Sprintf("%s silent: %v; ", id, s.Nodes[id].Silent)
					}
					return all
				}
				before, terms := placement(), w.terms()
				w.net.Cut(ends[0], ends[1])
				w.net.Cut(ends[1], ends[0])
				time.Sleep(30 * time.Second)
				w.agrees("while it is cut", time.Second)
				if now := placement(); now != before {
					t.Errorf("placement is\n%s\nbefore it was\n%s", now, before)
				}
				if now := w.terms(); now != terms {
					t.Errorf("there were elections: terms %s, before %s", now, terms)
				}
				w.net.HealAll()
				w.ready(10 * time.Second)
			})
		})
	}
}

// agrees has each node change a setting, which all others must know soon.
func (w *world) agrees(value string, limit time.Duration) {
	for _, i := range w.running() {
		done := make(chan error, 1)
		setting := fmt.Sprint("of ", name(i))
		w.node(i).node.ProposeMeta(meta.Command{Kind: meta.SetSettings, Names: map[string]string{setting: value}}, func(err error) { done <- err })
		if err := <-done; err != nil {
			w.t.Errorf("%s cannot change a setting: %v", name(i), err)
		}
		time.Sleep(limit)
		for _, j := range w.running() {
			if got := w.node(j).node.Meta().Settings[setting]; got != value {
				w.t.Errorf("%s does not know what %s has set: %q", name(j), name(i), got)
			}
		}
	}
}

// terms are those of all groups, as the nodes know them.
func (w *world) terms() (all string) {
	for _, i := range w.running() {
		n := w.node(i).node
		meta, _ := n.MetaEnd()
		all += fmt.Sprintf("%s: meta %d", name(i), meta)
		for p := range cmp.Or(w.parts, shares) {
			all += fmt.Sprint(" ", n.Term(p))
		}
		all += "; "
	}
	return all
}

// insist writes to a partition through node i, one write after the other.
func (w *world) insist(i, p int, g *gaps, stop chan struct{}) {
	key := keyIn(p)
	for {
		select {
		case <-stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
		element := fmt.Sprint(i, ".", w.notes.now())
		r, o := w.do(i, 1, "RPUSH", key, element)
		w.books.note(key, element, o, r)
		if o == done {
			g.acknowledged(i, p)
		}
	}
}

// inCalm plays three nodes on a good network, and looks at what was written at the end.
func inCalm(t *testing.T, seed uint64, deadAfter time.Duration, f func(*world), configure ...func(*world)) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		table, err := command.NewTable(command.Data())
		if err != nil {
			t.Fatal(err)
		}
		w := &world{t: t, dir: dir, deadAfter: deadAfter, rnd: rand.New(rand.NewPCG(seed, 3)), seed: seed, table: table, notes: newNotes(), books: newLedger(),
			net: sim.New(sim.Options{Seed: seed, MinDelay: 50 * time.Microsecond, MaxDelay: 300 * time.Microsecond})}
		w.nodes = make([]*simulated, 3)
		for _, apply := range configure {
			apply(w)
		}
		defer w.end()
		for i := range w.nodes {
			w.open(i)
		}
		w.notes.fault("begun")
		w.ready(60 * time.Second)
		f(w)
		w.judge()
	})
}

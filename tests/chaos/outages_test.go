package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// What an outage may last. A run that takes longer is reported, not failed: the machine
// may have been busy.
const (
	medianGoal = 1500 * time.Millisecond
	worstGoal  = 2500 * time.Millisecond
	replyGoal  = 3 * time.Second
)

// heldFor is how long a fault lasts, heldMost how long if clients still wait.
const (
	heldFor  = 4 * time.Second
	heldMost = 12 * time.Second
)

// outage is a fault under which the clients of the other nodes are measured.
type outage struct {
	name  string
	wires bool // links are cut
	down  bool // the first node dies, hangs or is cut off: only replies count of the clients there
	hangs bool // it does not reply
	begin func(f *testcluster.Cluster, links *wires, a, b int) error
	end   func(f *testcluster.Cluster, links *wires, a, b int) error
}

var outages = []outage{
	{name: "kill", down: true, hangs: true,
		begin: func(f *testcluster.Cluster, _ *wires, a, _ int) error { f.Node(a).Kill(); return nil },
		end:   func(f *testcluster.Cluster, _ *wires, a, _ int) error { return f.Node(a).Start() }},
	{name: "stop", down: true, hangs: true,
		begin: func(f *testcluster.Cluster, _ *wires, a, _ int) error { return f.Node(a).Pause() },
		end:   func(f *testcluster.Cluster, _ *wires, a, _ int) error { return f.Node(a).Resume() }},
	{name: "isolate", wires: true, down: true, begin: isolated, end: healed},
	{name: "direction", wires: true, end: healed,
		begin: func(_ *testcluster.Cluster, links *wires, a, b int) error { return links.Cut(a, b) }},
	{name: "link", wires: true, begin: unlinked, end: healed},
}

func healed(_ *testcluster.Cluster, links *wires, _, _ int) error { links.Heal(); return nil }

func unlinked(_ *testcluster.Cluster, links *wires, a, b int) error {
	if err := links.Cut(a, b); err != nil {
		return err
	}
	return links.Cut(b, a)
}

func isolated(f *testcluster.Cluster, links *wires, a, _ int) error {
	for b := range f.Size() {
		if b == a {
			continue
		}
		if err := unlinked(f, links, a, b); err != nil {
			return err
		}
	}
	return nil
}

// TestOutages measures how long clients go without an acknowledged write, and without a
// reply, while a node or a link fails (make outages). It fails on data alone.
func TestOutages(t *testing.T) {
	runs := number("OUTAGES", 0)
	if runs == 0 {
		t.Skip("the measurement is asked for by OUTAGES=runs (make outages)")
	}
	only := strings.Fields(os.Getenv("OUTAGES_FAULTS"))
	for _, o := range outages {
		if len(only) == 0 || slices.Contains(only, o.name) {
			t.Run(o.name, func(t *testing.T) { o.measure(t, runs) })
		}
	}
	for _, o := range machineOutages {
		if len(only) == 0 || slices.Contains(only, o.name) || slices.Contains(only, "machines") {
			t.Run(o.name, func(t *testing.T) { o.measure(t, runs) })
		}
	}
}

// measured are the figures of one kind of client, one a run.
type measured struct{ gaps, replies []time.Duration }

func (m *measured) String() string {
	gaps, replies := slices.Sorted(slices.Values(m.gaps)), slices.Sorted(slices.Values(m.replies))
	last := len(gaps) - 1
	return fmt.Sprintf("gap %s median, %s worst; reply after %s median, %s worst; gaps %v; replies %v",
		gaps[len(gaps)/2], gaps[last], replies[len(replies)/2], replies[last], m.gaps, m.replies)
}

func (o outage) measure(t *testing.T, runs int) {
	f, links := startCluster(t, t.TempDir(), 3, "--partitions", fmt.Sprint(shares))
	if o.wires && links == nil {
		t.Skip("no link can be cut here: that takes root and the program ip")
	}
	books := newLedger()
	writers, end := startWriters(f, books)
	defer end()
	figures := map[bool]*measured{false: {}, true: {}}
	for run := range runs {
		if err := o.once(f, links, writers, run, figures); err != nil {
			f.DumpStacks()
			t.Fatalf("run %d: %v", run, err)
		}
	}
	end()
	for _, x := range books.check(f) {
		t.Error(x)
	}
	t.Logf("%s, %d runs; goals: gap %s median, %s worst; reply after %s at worst", o.name, runs, medianGoal, worstGoal, replyGoal)
	t.Logf("%s, plain clients: %s", o.name, figures[false])
	t.Logf("%s, cluster clients: %s", o.name, figures[true])
}

// startWriters runs a plain client and a cluster client for each node until end is called.
func startWriters(f *testcluster.Cluster, books *ledger) (writers []*writer, end func()) {
	lists, stop := &lengths{of: map[string]int64{}}, make(chan struct{})
	var all sync.WaitGroup
	for home := range f.Size() {
		for _, slots := range []bool{false, true} {
			w := &writer{id: fmt.Sprintf("w%d%t", home, slots), home: home, slots: slots, lists: lists, books: books, cluster: f,
				conns: map[int]*client{}, way: map[string]int{}, last: time.Now()}
			w.begin(-1)
			writers = append(writers, w)
			all.Go(func() { w.run(stop) })
		}
	}
	return writers, sync.OnceFunc(func() { close(stop); all.Wait() })
}

// once has the fault strike, waits until all partitions take writes again, and notes the
// worst figure of each kind of client.
func (o outage) once(f *testcluster.Cluster, links *wires, writers []*writer, run int, figures map[bool]*measured) error {
	a, b := run%3, (run+1+run/3%2)%3
	if err := leads(f, a); err != nil {
		return err
	}
	hung := -1
	if o.hangs {
		hung = a
	}
	others := slices.DeleteFunc(slices.Clone(writers), func(w *writer) bool { return o.down && w.home == a })
	if err := served(writers, hung, 30*time.Second); err != nil { // nothing is under way that would wait for the node for long
		return err
	}
	for _, w := range writers {
		w.begin(hung)
	}
	if err := o.begin(f, links, a, b); err != nil {
		return err
	}
	held := time.After(heldFor)
	waitWhole(others, heldMost) //nolint:errcheck // shows in the figures
	<-held                      // elections that never end would show
	for _, slots := range []bool{false, true} {
		var gap, late time.Duration
		for _, w := range writers {
			g, l := w.result()
			if w.slots != slots || o.hangs && w.home == a {
				continue
			}
			late = max(late, l)
			if slices.Contains(others, w) {
				gap = max(gap, g)
			}
		}
		m := figures[slots]
		m.gaps, m.replies = append(m.gaps, gap.Round(time.Millisecond)), append(m.replies, late.Round(time.Millisecond))
	}
	if err := o.end(f, links, a, b); err != nil {
		return err
	}
	return f.AwaitReady(time.Minute)
}

// leads waits until node i leads something.
func leads(f *testcluster.Cluster, i int) error {
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if ledBy(f, i) > 0 {
			return nil
		}
	}
	return fmt.Errorf("node %d leads nothing", i)
}

// served waits until each writer's calls begin with the knowledge that a node may hang,
// and all partitions take writes.
func served(writers []*writer, hung int, limit time.Duration) error {
	for _, w := range writers {
		w.begin(hung)
	}
	return waitWhole(writers, limit)
}

func waitWhole(writers []*writer, limit time.Duration) error {
	for end := time.Now().Add(limit); ; time.Sleep(10 * time.Millisecond) {
		i := slices.IndexFunc(writers, func(w *writer) bool { return !w.whole() })
		if i < 0 {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s does not get a write to all partitions within %s", writers[i].id, limit)
		}
	}
}

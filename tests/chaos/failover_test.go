package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// shares is how many partitions the cluster of the measurement has.
const shares = 16

// pulse writes to one partition, one RPUSH after the other, through any node, and
// tells when the first one that began after a moment was acknowledged, and how long it
// went without an acknowledgement later on.
type pulse struct {
	key     string
	cluster *testcluster.Cluster
	books   *ledger
	seq     int

	mu    sync.Mutex
	since time.Time // zero: nobody asks
	took  time.Duration
	last  time.Time     // of the last acknowledgement
	pause time.Duration // the longest between two, once took is known
}

// keyIn is a key of partition p.
func keyIn(p int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("list:", i); int(protocol.Slot([]byte(key)))*shares/16384 == p {
			return key
		}
	}
}

func (p *pulse) run(first int, stop chan struct{}) {
	at := first
	var c *client
	for {
		select {
		case <-stop:
			return
		case <-time.After(10 * time.Millisecond):
		}
		if c == nil {
			at = (at + 1) % p.cluster.Size()
			c, _ = dial(p.cluster.Node(at).Addr())
			continue
		}
		element := fmt.Sprint(p.key, ".", p.seq)
		p.seq++
		begun := time.Now()
		r, err := c.do("RPUSH", p.key, element)
		o := judge(r, err)
		p.books.note(p.key, element, o, r)
		if o == done {
			p.beat(begun)
		}
		if err != nil {
			c.close()
			c = nil
		}
	}
}

func (p *pulse) beat(begun time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() || begun.Before(p.since) {
		return
	}
	now := time.Now()
	if p.took == 0 {
		p.took = now.Sub(p.since)
	} else {
		p.pause = max(p.pause, now.Sub(p.last))
	}
	p.last = now
}

func (p *pulse) ask(since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since, p.took, p.pause = since, 0, 0
}

func (p *pulse) answer() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.took
}

// longest is the longest pause since the last call of ask, also one that has not ended.
func (p *pulse) longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.pause, time.Since(p.last))
}

// ledBy is how many partitions node i leads.
func ledBy(f *testcluster.Cluster, i int) (n int) {
	c, err := dial(f.Node(i).Addr())
	if err != nil {
		return 0
	}
	defer c.close()
	r, err := c.do("INFO", "cluster")
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(r.Str), "cluster_partitions_led:")
	fmt.Sscan(rest, &n) //nolint:errcheck // zero leads nothing
	return n
}

// TestFailover kills a leading node again and again, and measures how long it takes
// until every partition takes writes again.
func TestFailover(t *testing.T) {
	kills := number("CHAOS_KILLS", 0)
	if kills == 0 && os.Getenv("CHAOS") != "" {
		kills = 30
	}
	if kills == 0 {
		t.Skip("the long form is asked for by CHAOS_KILLS=30 (make chaos)")
	}
	f, _ := startCluster(t, t.TempDir(), 3, "--partitions", fmt.Sprint(shares))
	books := newLedger()
	stop := make(chan struct{})
	var all sync.WaitGroup
	var pulses []*pulse
	for p := range shares {
		x := &pulse{key: keyIn(p), cluster: f, books: books}
		pulses = append(pulses, x)
		all.Go(func() { x.run(p, stop) })
	}
	var took, later []time.Duration
	for k := range kills {
		took = append(took, strikeDown(t, f, pulses, k%3))
		time.Sleep(500 * time.Millisecond)
		var pause time.Duration
		for _, p := range pulses {
			pause = max(pause, p.longest().Round(time.Millisecond))
		}
		later = append(later, pause)
	}
	close(stop)
	all.Wait()
	acked := 0
	for _, put := range books.put {
		for _, o := range put {
			if o == done {
				acked++
			}
		}
	}
	for _, x := range books.check(f) {
		t.Error(x)
	}
	raw := fmt.Sprint(took, later)
	slices.Sort(took)
	slices.Sort(later)
	t.Logf("%d kills, %d writes acknowledged: every partition took writes again after %s at the median, %s at worst; "+
		"later, until the node was back, none was without for longer than %s at the median, %s at worst; %s",
		kills, acked, took[len(took)/2], took[len(took)-1], later[len(later)/2], later[len(later)-1], raw)
}

// strikeDown kills node i, measures, and brings the node back.
func strikeDown(t *testing.T, f *testcluster.Cluster, pulses []*pulse, i int) (worst time.Duration) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ledBy(f, i) == 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("node %d leads nothing", i)
		}
	}
	if err := f.Node(i).Signal(os.Kill); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	for _, p := range pulses {
		p.ask(killed)
	}
	for _, p := range pulses {
		for p.answer() == 0 {
			if time.Since(killed) > 30*time.Second {
				t.Fatalf("%s takes no writes", p.key)
			}
			time.Sleep(2 * time.Millisecond)
		}
		worst = max(worst, p.answer().Round(time.Millisecond))
	}
	f.Node(i).Kill()            // waits for the exit
	time.Sleep(2 * time.Second) // those that are left make the best of it, which nobody may notice
	if err := f.Node(i).Start(); err != nil {
		t.Fatal(err)
	}
	if err := f.AwaitReady(time.Minute); err != nil {
		f.DumpStacks()
		t.Fatal(err)
	}
	return worst
}

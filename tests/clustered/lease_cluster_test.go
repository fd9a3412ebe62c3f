package clustered

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestLeasesInACluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, leasesInACluster)
}

func leasesInACluster(t *testing.T, c *testcluster.InProcess) {
	c.Start(3, "--maxclients", "20000")
	c.Run("AnotherLoadsWhenTheLoaderIsDead", anotherLoadsWhenTheLoaderIsDead)
	c.Run("OneOfThousandsLoads", oneOfThousandsLoads)
	c.Run("ATagIsInvalidatedInAllPartitions", aTagIsInvalidatedInAllPartitions) // last, because it closes a node
}

// leased is an answer of LEASE: its state and its token.
func leasedAnswer(text string) (state, token string) {
	lines := strings.Split(text, "\n")
	word := func(i int) string {
		if i >= len(lines) {
			return ""
		}
		_, w, _ := strings.Cut(lines[i], ") ")
		return strings.Trim(w, `"`)
	}
	return word(0), word(2)
}

// readThrough is a caller of the read-through family: it waits for a value, or loads it and
// stores it. It returns the value that it got.
func readThrough(t testing.TB, w *harness.Wire, key string, lasts int, loads *atomic.Int64, slow time.Duration) string {
	for {
		got := w.Do(t, fmt.Sprintf("LEASE %s FOR %d WAIT 5000", key, lasts))
		switch state, token := leasedAnswer(got); state {
		case "hit", "stale", "refresh":
			_, value, _ := strings.Cut(strings.Split(got, "\n")[1], ") ")
			return strings.Trim(value, `"`)
		case "load":
			n := loads.Add(1)
			time.Sleep(slow)
			w.Do(t, fmt.Sprintf("LEASEFILL %s %s VALUE v%d", key, token, n))
		case "wait":
		default:
			if !strings.Contains(got, "CLUSTERDOWN") && !strings.Contains(got, "UNKNOWNOUTCOME") {
				t.Errorf("LEASE: %q", got)
				return ""
			}
		}
	}
}

// oneOfThousandsLoads has 500 callers at a time miss a key through three nodes, 10,000
// calls in all.
func oneOfThousandsLoads(t *testing.T, c *testcluster.InProcess) {
	const clients, each = 500, 20 // callers: each of the clients asks for a key in turn
	var wg sync.WaitGroup
	var loads [each]atomic.Int64
	for i := range clients {
		w := harness.DialWire(t, c.Nodes[i%3].Addr())
		wg.Go(func() {
			for k := range each {
				if v := readThrough(t, w, fmt.Sprint("stampede", k), 10000, &loads[k], 20*time.Millisecond); v != "v1" {
					t.Errorf("got %q", v)
				}
			}
		})
	}
	wg.Wait()
	for k := range loads {
		if n := loads[k].Load(); n != 1 {
			t.Errorf("key %d: %d loads", k, n)
		}
	}
}

// TestOneTokenIsGoodThoughTheLeaderDies kills the leader while one caller loads and
// others wait. Who asks afterwards may be told to load; only one fill is taken.
func TestOneTokenIsGoodThoughTheLeaderDies(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, oneTokenIsGoodThoughTheLeaderDies)
}

func oneTokenIsGoodThoughTheLeaderDies(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	key := keyLedBy(c, 0, "k")
	holder, rival := harness.DialWire(t, c.Nodes[1].Addr()), harness.DialWire(t, c.Nodes[2].Addr())
	state, token := leasedAnswer(holder.Do(t, "LEASE "+key+" FOR 20000"))
	if state != "load" {
		t.Fatalf("the first caller: %s", state)
	}
	var loads atomic.Int64
	got := make(chan string, 20)
	for i := range 20 {
		w := harness.DialWire(t, c.Nodes[1+i%2].Addr()).WithPreciseErrors(t)
		go func() { got <- readThrough(t, w, key, 20000, &loads, 0) }()
	}
	time.Sleep(100 * time.Millisecond)
	c.Nodes[0].Node().Close()
	var said string
	defer func() {
		if t.Failed() {
			t.Logf("DBSIZE: %s; %s was closed", said, c.Nodes[0].Node().ID())
		}
	}()
	c.Await("another leads", func() bool {
		said = rival.Do(t, "DBSIZE")
		_, err := fmt.Sscanf(said, "(integer) %d", new(int))
		return err == nil
	})
	if state, _ := leasedAnswer(rival.Do(t, "LEASE "+key+" FOR 20000")); state != "wait" {
		t.Errorf("beside a lease that lasts: %s", state)
	}
	if answer := rival.Do(t, "LEASEFILL "+key+" made-up VALUE wrong"); answer == "(integer) 1" {
		t.Errorf("a token that is none: %s", answer)
	}
	if answer := holder.Do(t, "LEASEFILL "+key+" "+token+" VALUE right"); answer != "(integer) 1" {
		t.Errorf("the fill: %s", answer)
	}
	if answer := holder.Do(t, "LEASEFILL "+key+" "+token+" VALUE again"); answer != "(integer) 0" {
		t.Errorf("the same token again: %s", answer)
	}
	for range 20 {
		if v := <-got; v != "right" {
			t.Errorf("who waited got %q", v)
		}
	}
	if n := loads.Load(); n != 0 {
		t.Errorf("%d others were told to load", n)
	}
}

// anotherLoadsWhenTheLoaderIsDead has a loader never answer.
func anotherLoadsWhenTheLoaderIsDead(t *testing.T, c *testcluster.InProcess) {
	dead, w := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr()).WithPreciseErrors(t)
	for k := range 5 {
		key := fmt.Sprint("dead", k)
		began := time.Now()
		dead.Do(t, "LEASE "+key+" FOR 300")
		var loads atomic.Int64
		if v := readThrough(t, w, key, 1000, &loads, 0); v != "v1" {
			t.Errorf("got %q", v)
		}
		if took := time.Since(began); took < 200*time.Millisecond || took > time.Minute {
			t.Errorf("the next began after %s", took)
		}
	}
}

func aTagIsInvalidatedInAllPartitions(t *testing.T, c *testcluster.InProcess) {
	w, other := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr())
	const keys = 60
	fill := func() {
		for k := range keys {
			_, token := leasedAnswer(w.Do(t, fmt.Sprint("LEASE t", k)))
			if got := w.Do(t, fmt.Sprintf("LEASEFILL t%d %s VALUE v TAGS 1 red", k, token)); got != "(integer) 1" {
				t.Fatalf("LEASEFILL: %s", got)
			}
		}
	}
	fill()
	kill := func() {
		time.Sleep(20 * time.Millisecond)
		c.Nodes[2].Node().Close()
	}
	for round := range 2 {
		if round == 1 {
			go kill()
			time.Sleep(30 * time.Millisecond)
		}
		c.Await("the tag is invalidated", func() bool { return other.Do(t, "INVALIDATETAG red") == "OK" })
		for k := range keys {
			if state, _ := leasedAnswer(w.Do(t, fmt.Sprint("LEASE t", k))); state == "hit" {
				t.Errorf("t%d is still there in round %d", k, round)
			}
		}
		for k := range keys {
			w.Do(t, fmt.Sprint("DEL t", k))
		}
		if round == 0 {
			fill()
		}
	}
}

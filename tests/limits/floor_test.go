package limits

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	floorMegabytes  = 256 // the smallest node that the manual recommends
	sessionBytes    = 4000
	flushedPages    = 10_000 // in database 1, for the event that flushes it
	largeReply      = 200_000
	leakedMegabytes = 100
	eventTime       = 4 * time.Second
)

// TestNoPairOfEventsEvictsBelowTheFloor applies random pairs of memory consumers and faults to data just below its
// floor, while an application updates its sessions. FLOOR_EVENTS=a,b,c,d selects the pairs (a, b) and (c, d).
func TestNoPairOfEventsEvictsBelowTheFloor(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads RSS from /proc")
	}
	for _, nodes := range []int{3, 1, 6}[:suite.Nightly(2, 3)] {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			f := startBelowFloor(t, nodes)
			for pair := range slices.Chunk(f.chooseEvents(), 2) {
				if !t.Run(pair[0].name+"+"+pair[1].name, func(t *testing.T) { f.apply(t, pair) }) {
					return
				}
			}
		})
	}
}

// belowFloor is a deployment whose fullest node is just below its floor.
type belowFloor struct {
	*testcluster.Cluster
	t        *testing.T
	random   *rand.Rand
	sessions int
}

func startBelowFloor(t *testing.T, nodes int) *belowFloor {
	f := &belowFloor{t: t, random: rand.New(rand.NewPCG(suite.Seed(t), uint64(nodes)))}
	o := testcluster.Options{Nodes: nodes, Mode: testcluster.Standalone,
		Args: []string{"--maxmemory", fmt.Sprint(floorMegabytes, "mb"), "--enable-debug-command", "yes", "--rdbcompression", "no"}}
	if nodes > 1 {
		partitions := "16"
		if nodes == 3 {
			partitions = suite.Partitions(t, "auto", "16")
		}
		o.Mode, o.Args = testcluster.Bootstrap, append(o.Args, "--partitions", partitions, "--dead-after", "2s")
	}
	if nodes > 3 { // a rebuild on the spare nodes is new data for them
		o.Args = append(o.Args, "--rebuild-evicts", "no")
	}
	f.Cluster = testcluster.Run(t, o)
	f.awaitHealthy()
	f.must(f.storePages(f.Node(0)))
	harness.Must(t, f.Node(0).Client(t), "SET", "large", strings.Repeat("x", largeReply))
	// The gap is for the updates in flight, which count as new data.
	const gap = 2 << 20
	loader := peer.Loader{Key: sessionKey, Value: peer.Fixed(sessionBytes), Depth: 64}
	for {
		room := f.highest("cached_memory_floor") - f.highest("cached_memory_live")
		if room < gap {
			return f
		}
		count := int(room / 2 / sessionBytes)
		harness.MustLoad(t, f.Node(0).Process(), loader, f.sessions, f.sessions+count)
		f.sessions += count
	}
}

func sessionKey(i int) string { return fmt.Sprint("session:", i) }

func (f *belowFloor) must(err error) {
	if f.t.Helper(); err != nil {
		f.t.Fatal(err)
	}
}

func (f *belowFloor) awaitHealthy() {
	if f.t.Helper(); f.Size() > 1 {
		f.must(f.AwaitHealthy(2 * testcluster.Timeout))
	}
}

// highest returns the highest value of an INFO field. It waits for a node that still refuses connections.
func (f *belowFloor) highest(field string) (highest int64) {
	f.must(f.Await("INFO", testcluster.Timeout, func(n *testcluster.Node) error {
		c, err := n.Dial()
		if err != nil {
			return err
		}
		defer c.Close()
		info, err := c.Info("memory", "stats")
		if err != nil {
			return err
		}
		value, err := strconv.ParseInt(info[field], 10, 64)
		highest = max(highest, value)
		return err
	}))
	return highest
}

// chooseEvents returns the pairs, one after another. The first event of a pair is never a fault, so that a quorum
// remains. Every run has the leak, and in a cluster, the failover under large script replies.
func (f *belowFloor) chooseEvents() (events []floorEvent) {
	seconds := floorConsumers
	if f.Size() > 1 {
		seconds = slices.Concat(floorConsumers, floorFaults)
	}
	pick := func(from []floorEvent) string { return from[f.random.IntN(len(from))].name }
	names := []string{"leak", pick(floorConsumers), pick(floorConsumers), pick(seconds)}
	if f.Size() > 1 {
		names = append(names, "script-replies", "failover")
	}
	for range suite.Nightly(0, 10) {
		names = append(names, pick(floorConsumers), pick(seconds))
	}
	if chosen := os.Getenv("FLOOR_EVENTS"); chosen != "" {
		names = strings.Split(chosen, ",")
	}
	for _, name := range names {
		i := slices.IndexFunc(seconds, func(e floorEvent) bool { return e.name == name })
		if i < 0 || len(names)%2 != 0 {
			f.t.Fatalf("%q are not pairs of events for %d nodes", names, f.Size())
		}
		events = append(events, seconds[i])
	}
	return events
}

func (f *belowFloor) apply(t *testing.T, pair []floorEvent) {
	f.t = t
	for _, n := range f.Nodes() {
		f.must(n.Process().ResetPeakRSS())
	}
	// A fault strikes first, so that the consumer's requests meet it.
	victim := f.Node(f.random.IntN(f.Size()))
	if pair[1].name == "failover" {
		leader, err := f.Leader("large")
		f.must(err)
		victim = leader
	}
	other := f.Node((victim.Index + 1) % f.Size())
	app := other.Client(t)
	ends := []func(){pair[1].begin(f, victim), pair[0].begin(f, other)}
	updated, failed := f.updateSessions(app)
	for _, end := range ends {
		end()
	}
	f.awaitHealthy()

	if pair[0].name == "flush" || pair[1].name == "flush" {
		f.replaceDisplacedSessions(other)
	}
	if evicted := f.highest("evicted_keys"); evicted > 0 {
		t.Fatalf("%d keys were evicted", evicted)
	}
	if keys, err := other.Client(t).Int("DBSIZE"); err != nil || keys != int64(f.sessions)+1 {
		t.Errorf("%d of %d keys remain: %v", keys, f.sessions+1, err)
	}
	f.awaitCollection()
	f.must(f.storePages(other)) // writes work again
	var peak int64
	for _, n := range f.Nodes() {
		rss, err := n.Process().PeakRSS()
		f.must(err)
		peak = max(peak, rss)
	}
	t.Logf("%d updates, %d failed, peak RSS %.0f MiB", updated, failed, mib(peak))
	// A leak takes its memory before anything can give way.
	leaks := pair[0].name == "leak" || pair[1].name == "leak"
	if limit := int64(floorMegabytes<<20 + overhead + cellSlackMiB<<20); peak > limit && !leaks {
		t.Errorf("RSS exceeded %.0f MiB", mib(limit))
	}
}

// replaceDisplacedSessions undoes the evictions of the flush event. Other memory may take the room of the flushed
// pages, and the new pages then evict their own size.
func (f *belowFloor) replaceDisplacedSessions(n *testcluster.Node) {
	evicted := f.highest("evicted_keys")
	if evicted == 0 {
		return
	}
	if evicted > flushedPages {
		f.t.Fatalf("%d new pages have evicted %d keys", flushedPages, evicted)
	}

	f.awaitCollection()
	c := n.Client(f.t)
	harness.Must(f.t, c, "SELECT", "1")
	harness.Must(f.t, c, "FLUSHDB", "ASYNC")
	harness.Must(f.t, n.Client(f.t), "SET", "large", strings.Repeat("x", largeReply))
	harness.MustLoad(f.t, n.Process(), peer.Loader{Key: sessionKey, Value: peer.Fixed(sessionBytes), Depth: 64}, 0, f.sessions)
	for _, each := range f.Nodes() {
		_, err := each.Do("CONFIG", "RESETSTAT")
		f.must(err)
	}
}

// awaitCollection waits for the garbage collection from which a node learns that a leak or many waits have ended.
// Until then they keep the room of flushed pages, and new pages would evict their own size.
func (f *belowFloor) awaitCollection() {
	const fitsAboveFloor = 20 << 20
	for end := time.Now().Add(testcluster.Timeout); f.highest("mem_account_heap") > fitsAboveFloor; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatal("the freed memory is still charged")
		}
	}
}

// updateSessions overwrites sessions for eventTime.
func (f *belowFloor) updateSessions(c *peer.Client) (updated, failed int) {
	const batch = 25
	value := strings.Repeat("u", sessionBytes)
	for end := time.Now().Add(eventTime); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for range batch {
			c.Queue("SET", sessionKey(f.random.IntN(f.sessions)), value, "XX")
		}
		_ = c.Flush() // the reads fail too
		for range batch {
			if _, err := c.Read(); err != nil {
				failed++
			} else {
				updated++
			}
		}
	}
	return updated, failed
}

// storePages replaces the contents of database 1.
func (f *belowFloor) storePages(n *testcluster.Node) error {
	const batch = 100
	c, err := n.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err = c.Do("SELECT", "1"); err == nil {
		_, err = c.Do("FLUSHDB", "ASYNC")
	}
	for i := 0; i < flushedPages && err == nil; i += batch {
		for j := range batch {
			c.Queue("SETRANGE", fmt.Sprint("page:", i+j), fmt.Sprint(sessionBytes-1), "p")
		}
		err = c.Flush()
		for j := 0; j < batch && err == nil; j++ {
			_, err = c.Read()
		}
	}
	return err
}

package replication

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func expectRefusal(t *testing.T, c *peer.Client, want string, args ...string) {
	t.Helper()
	if got, err := c.Do(args...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.80q: got %v, %v; want an error with %q", args, got, err, want)
	}
}

func expectFeed(t *testing.T, f *feedClient, want ...string) {
	t.Helper()
	if got := f.read(t); !slices.Equal(got, want) {
		t.Errorf("the feed has %.300q, want %q", got, want)
	}
}

func TestFeedSendsCommittedChanges(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	node := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1", "--cluster-max-write", "1mb"}}).Node(0)
	c := node.Client(t)
	do := func(args ...string) any { return harness.Must(t, c, args...) }
	do("SET", "{a}before", "1")
	f := openFeed(t, c, feedPartitionOf(t, c, "a"))
	if !strings.Contains(string(f.snapshot), "{a}before") {
		t.Errorf("the snapshot lacks a key: %q", f.snapshot)
	}

	t.Log("times are absolute, and other partitions are left out")
	do("SET", "a", "1", "EX", "1000")
	do("SET", "b", "1")
	expectFeed(t, f, fmt.Sprint("SET a 1 PXAT ", do("PEXPIRETIME", "a")))

	t.Log("random commands and scripts appear as their effects")
	do("SADD", "{a}s", "x")
	do("SPOP", "{a}s")
	do("EVAL", "redis.call('INCR', 'a') redis.call('INCR', 'b') redis.call('INCR', 'a')", "2", "a", "b")
	expectFeed(t, f, "SADD {a}s x", "SREM {a}s x", "MULTI", "INCR a", "INCR a", "EXEC")

	t.Log("a script that is rolled back does not appear")
	expectRefusal(t, c, "cluster-max-write", "EVAL", "redis.call('INCR', 'a') for i = 1, 9 do redis.call('SET', 'a', string.rep('x', 300000)) end", "1", "a")
	expectFeed(t, f)

	t.Log("an expired key is deleted before the next write to it")
	do("PEXPIRE", "a", "1")
	time.Sleep(5 * time.Millisecond)
	do("INCR", "a")
	if got := f.read(t); len(got) != 3 || !slices.Equal(got[1:], []string{"DEL a", "INCR a"}) {
		t.Errorf("the feed has %q, want PEXPIREAT, DEL and INCR", got)
	}

	t.Log("a mirror's change appears as its result, and prefix rules do not appear")
	payload := harness.Text(do("DUMP", "a"))
	do("PREFIX", "SET", "p:", "TTL", "1000")
	do("MIRROR", "APPLY", "{a}m", "1", "2", strconv.FormatInt(time.Now().UnixMilli(), 10), "0", payload)
	expectFeed(t, f, "RESTORE {a}m 0 "+payload+" ABSTTL REPLACE")

	t.Log("partition 0 has the function libraries")
	first := openFeed(t, c, 0)
	do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	expectFeed(t, first, "FUNCTION RESTORE "+harness.Text(do("FUNCTION", "DUMP"))+" FLUSH")
	expectFeed(t, f)

	expectRefusal(t, c, "no such partition", "FEED", "SYNC", "16")
	expectRefusal(t, c, "unknown feed ID for partition 0", "FEED", "OFFSET", "0", f.id)
	do("ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all", "-@admin")
	do("AUTH", "app", "")
	expectRefusal(t, c, "NOPERM", "FEED", "SYNC", "0")
	expectRefusal(t, c, "NOPERM", "FEED", "FENCE")
}

func TestFeedOfASlowReaderEnds(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1", "--maxmemory", "64mb"}}).Node(0).Client(t)
	f := openFeed(t, c, feedPartitionOf(t, c, "a"))
	var err error
	written := 0
	for ; err == nil && written < 4000; written++ { // 80 MB, far more than sockets hold
		harness.Must(t, c, "SET", "a", strconv.Itoa(written)+" "+feedFiller)
		if written%20 == 0 {
			_, err = f.offset()
		}
	}
	if err == nil || !strings.Contains(err.Error(), "too slow") {
		t.Fatalf("FEED OFFSET after %d writes: %v", written, err)
	}
	for read := 0; ; {
		args, _, end := f.next()
		switch {
		case end != nil:
			if end.Error() != err.Error() {
				t.Errorf("the feed ends with %v, want %v", end, err)
			}
			return
		case args[0] != "SET":
		case !strings.HasPrefix(args[2], strconv.Itoa(read)+" "):
			t.Fatalf("write %d is %.10q", read, args[2])
		default:
			read++
		}
	}
}

// counters increments keys through all nodes in several ways, and counts the acknowledged increments.
type counters struct {
	acknowledged atomic.Int64
	wg           sync.WaitGroup
}

// start runs writers until each gets an error, which must contain want.
func (w *counters) start(t *testing.T, c *testcluster.Cluster, want string) {
	ways := [][][]string{
		{{"INCRBY", "a", "2"}},
		{{"MULTI"}, {"INCR", "b"}, {"INCR", "b"}, {"EXEC"}},
		{{"MULTI"}, {"INCR", "a"}, {"INCR", "c"}, {"EXEC"}},
		{{"MULTI"}, {"INCR", "b"}, {"INCR", "c"}, {"EXEC"}},
		{{"EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])", "2", "b", "c"}},
	}
	for _, n := range c.Nodes() {
		for _, calls := range slices.Concat(ways, ways) {
			client := n.Client(t)
			w.wg.Go(func() {
				err := doAll(client, calls...)
				for ; err == nil; err = doAll(client, calls...) {
					w.acknowledged.Add(2)
				}
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%q: %v", calls, err)
				}
			})
		}
	}
	for before, end := w.acknowledged.Load(), time.Now().Add(time.Minute); w.acknowledged.Load() < before+600 && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
}

func (w *counters) expectSum(t *testing.T, where string, c *peer.Client) {
	t.Helper()
	var sum int64
	for _, text := range harness.Texts(harness.Must(t, c, "MGET", "a", "b", "c")) {
		n, _ := strconv.ParseInt(text, 10, 64)
		sum += n
	}
	if want := w.acknowledged.Load(); sum != want || want == 0 {
		t.Errorf("the counters of the %s add up to %d, want %d", where, sum, want)
	}
}

func TestFeedsOfThreeNodes(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := settledCluster(t)
	if t.Run("FeedEndsWithItsLeader", func(t *testing.T) { feedEndsWithItsLeader(t, c) }) {
		t.Run("FenceMakesOffsetsFinal", func(t *testing.T) { fenceMakesOffsetsFinal(t, c) })
	}
}

// fence runs FEED FENCE, which replies TRYAGAIN during an election.
func fence(t *testing.T, c *peer.Client) {
	t.Helper()
	for deadline := time.Now().Add(testcluster.Timeout); ; time.Sleep(20 * time.Millisecond) {
		_, err := c.Do("FEED", "FENCE")
		if err == nil {
			return
		}
		if !isTryAgain(err) || time.Now().After(deadline) {
			t.Fatalf("FEED FENCE: %v", err)
		}
	}
}

// forceElection freezes the leader of a key until other nodes lead all partitions.
func forceElection(t *testing.T, c *testcluster.Cluster, key string) {
	t.Helper()
	leader, err := c.Leader(key)
	if err != nil {
		t.Fatal(err)
	}
	pauseErr := leader.Pause()
	_, err = c.Leaders()
	if err := errors.Join(pauseErr, err, leader.Resume()); err != nil {
		t.Fatal(err)
	}
}

func fenceMakesOffsetsFinal(t *testing.T, c *testcluster.Cluster) {
	source := c.Node(1).Client(t)
	harness.Must(t, source, "FLUSHALL")
	server, target := harness.StartCached(t)
	feeds := startFeedCopy(t, c, server.Addr)
	var w counters
	for round, streamed := 0, 0; streamed < 6; round++ { // every round is checked, but not all count
		if round == 15 {
			t.Fatalf("most feeds survived in only %d of %d rounds", streamed, round)
		}
		w.start(t, c, "READONLY")
		if round == 3 {
			forceElection(t, c, "a")
		}
		if round == 0 {
			harness.Must(t, source, "CLIENT", "PAUSE", "60000", "WRITE")
		}
		fence(t, source)
		if feeds.catchUp() {
			streamed++
		}
		atCutover := harness.Texts(harness.Must(t, target, "MGET", "a", "b", "c"))
		harness.Must(t, source, "CLIENT", "UNPAUSE")
		w.wg.Wait()
		if final := harness.Texts(harness.Must(t, source, "MGET", "a", "b", "c")); !slices.Equal(final, atCutover) {
			t.Errorf("round %d: the source has %s, but the target had %s at the cutover", round, final, atCutover)
		}
		w.expectSum(t, "target", target)
		harness.Must(t, c.Node(2).Client(t), "FEED", "UNFENCE")
	}
}

func feedEndsWithItsLeader(t *testing.T, c *testcluster.Cluster) {
	source := c.Node(0).Client(t)
	p := feedPartitionOf(t, source, "a")
	open := func() (*feedClient, *testcluster.Node) {
		f := openFeed(t, source, p)
		return f, c.Node(slices.IndexFunc(c.Nodes(), func(n *testcluster.Node) bool { return n.Addr() == f.leader }))
	}
	endOf := func(f *feedClient) (err error) {
		for i := 0; err == nil && i < 60; i++ { // a PING arrives every second
			_, _, err = f.next()
		}
		return err
	}

	f, leader := open()
	if err := c.Drain(leader); err != nil {
		t.Fatal(err)
	}
	if err := endOf(f); !isDeposed(err) {
		t.Errorf("after a leadership transfer, the feed ends with %v", err)
	}
	expectRefusal(t, leader.Client(t), "TRYAGAIN", "FEED", "SYNC", strconv.Itoa(p))
	if err := c.Undrain(leader); err != nil {
		t.Fatal(err)
	}

	t.Log("after a kill, a new copy is complete and the fence is still in place")
	harness.Must(t, source, "SET", "a", "1")
	fence(t, source)
	f, leader = open()
	leader.Kill()
	if endOf(f) == nil {
		t.Error("the feed of a killed leader continues")
	}
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	if err := c.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	source = leader.Client(t)
	expectRefusal(t, source, "READONLY", "INCR", "a")
	server, target := harness.StartCached(t)
	feeds := startFeedCopy(t, c, server.Addr)
	harness.Must(t, source, "FEED", "UNFENCE")
	harness.Must(t, source, "INCR", "a")
	feeds.catchUp()
	expectData(t, target, describeData(t, source))
}

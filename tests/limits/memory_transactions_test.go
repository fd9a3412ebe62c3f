package limits

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestLargeTransactionsOnAFullClusterStayWithinMaxMemory(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads the peak RSS from /proc")
	}
	const (
		maxMemory = 128 << 20
		a, b, c   = "large:{a}", "large:{b}", "large:{c}" // in partitions 15, 3 and 7
	)
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: []string{"--maxmemory", fmt.Sprint(maxMemory)}})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	cache := &fullCache{t: t, client: nodes.Node(0).Client(t)}
	checkPeak := func(step string) {
		t.Helper()
		checkPeakRSS(t, nodes, maxMemory, step)
	}
	random := make([]byte, 16_000_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	value := string(random)

	cache.expect("OK", "PREFIX", "SET", "large:", "POLICY", "noeviction")
	cache.expect("OK", "SET", a, value)
	cache.fill()
	checkPeak("filling")

	keys := cache.stableSize()
	if reply, err := cache.client.Do("BITOP", "NOT", b, a); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
		t.Fatalf("BITOP = %v, %v; want OOM", reply, err)
	}
	if left := cache.stableSize(); left != keys {
		t.Errorf("a refused BITOP changed the number of keys from %d to %d", keys, left)
	}
	checkPeak("BITOP")

	cache.expect("1", "COPY", a, b)
	checkPeak("COPY")
	cache.checkAndDelete(b, value)

	cache.fill()
	cache.expect("OK", "RENAME", a, b)
	checkPeak("RENAME")
	cache.expect("0", "EXISTS", a)
	cache.checkAndDelete(b, value)

	cache.fill()
	part := func(i int) string { return value[i*5_000_000:][:5_000_000] }
	cache.expect("OK", "MULTI")
	for i, key := range []string{a, b, c} {
		cache.expect("QUEUED", "SET", key, part(i))
	}
	cache.expect("[OK OK OK]", "EXEC")
	checkPeak("EXEC")
	for i, key := range []string{a, b, c} {
		cache.checkAndDelete(key, part(i))
	}

	cache.fill()
	cache.expect("OK", "EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", a, value)
	checkPeak("EVAL")

	for _, n := range nodes.Nodes() { // two of them forward the read
		cache.fill()
		reader := &fullCache{t: t, client: n.Client(t)}
		reader.expect(value, "GET", a)
		checkPeak("GET through " + n.ID)
	}

	cache.fill()
	cache.expect(fmt.Sprint(len(value)+100_000), "APPEND", a, value[:100_000])
	checkPeak("APPEND")
	cache.checkAndDelete(a, value+value[:100_000])
}

// A script that uses SCAN locks every partition, so nothing can be evicted while it runs.
func TestKeyspaceScriptsOnAFullClusterStayWithinMaxMemory(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads the peak RSS from /proc")
	}
	const maxMemory = 96 << 20
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: []string{"--maxmemory", fmt.Sprint(maxMemory)}})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	w := harness.DialWire(t, nodes.Node(1).Addr())
	harness.Expect(t, w, "PREFIX SET other: POLICY noeviction", "OK", "SET other:key v", "OK")
	fill := func(size int) {
		for i := range 400_000 / size {
			w.Each(t, 250, fmt.Sprint("SET wp:", i, ":%d ", strings.Repeat("v", size)))
		}
	}
	forEachKey := func(calls string) string {
		w.Send("EVAL", strings.Replace(harness.FlushGroupScript, "redis.call('DEL', key)", calls, 1), "0", "wp:*")
		return w.Reply(t)
	}

	fill(1000)
	w.Send("EVAL", harness.FlushGroupScript, "0", "wp:*")
	if got := w.Reply(t); !strings.HasPrefix(got, "(integer) ") {
		t.Fatalf("flush script: %s", got)
	}
	harness.Expect(t, w, "DBSIZE", "(integer) 1", "GET other:key", `"v"`)
	checkPeakRSS(t, nodes, maxMemory, "deleting all keys")

	fill(5000)
	if got := forEachKey("redis.call('SETRANGE', key, 2500, 'new')"); !strings.HasPrefix(got, "(integer) ") {
		t.Fatalf("a script that changes a few bytes of every value: %s", got)
	}
	checkPeakRSS(t, nodes, maxMemory, "modifying all keys")

	const overwrite = "redis.call('EXPIRE', key, 1000) + redis.call('SETRANGE', key, 0, string.rep('n', 5000))"
	if got := forEachKey(overwrite); !strings.HasPrefix(got, "(error) OOM uncommitted changes exceed") {
		t.Fatalf("a script that overwrites every byte: %s", got)
	}
	checkPeakRSS(t, nodes, maxMemory, "overwriting all keys")
	harness.Expect(t, w, "DBSIZE", "(integer) ...") // unlike INFO, it waits until every partition has rolled back
	if w.Send("INFO", "keyspace"); !strings.Contains(w.Reply(t), "expires=0,") {
		t.Error("the refused script has set TTLs")
	}
}

// A deleted collection counts as free immediately, although its pages are released in the background.
func TestLargeWritesAfterALargeDeletionStayWithinMaxMemory(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads the peak RSS from /proc")
	}
	const maxMemory = 64 << 20
	args := []string{"--partitions", suite.Partitions(t, "auto", "16"), "--maxmemory", fmt.Sprint(maxMemory)}
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: args})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	w := harness.DialWire(t, nodes.Node(1).Addr())
	harness.Expect(t, w, "PREFIX SET large: POLICY noeviction", "OK")
	for i := range 100 {
		w.Each(t, 200, fmt.Sprint("HSET large:hash ", i, ":%d ", strings.Repeat("v", 1000)))
	}
	(&fullCache{t: t, client: nodes.Node(1).Client(t)}).fill()

	harness.Expect(t, w, "DEL large:hash", "(integer) 1")
	for i := range 6 {
		w.Send("SET", fmt.Sprint("key", i), strings.Repeat("v", 3<<20))
	}
	for range 6 {
		if got := w.Reply(t); got != "OK" {
			t.Errorf("SET: %s", got)
		}
	}
	checkPeakRSS(t, nodes, maxMemory, "the writes")
}

func checkPeakRSS(t *testing.T, nodes *testcluster.Cluster, maxMemory int64, step string) {
	t.Helper()
	maxRSS := maxMemory + 24<<20
	var peaks []int64
	for _, n := range nodes.Nodes() {
		peak, err := n.Process().PeakRSS()
		if err != nil {
			t.Fatal(err)
		}
		if peaks = append(peaks, peak>>10); peak > maxRSS {
			t.Errorf("after %s, the peak RSS of %s is %d KiB, want at most %d", step, n.ID, peak>>10, maxRSS>>10)
		}
	}
	t.Logf("peak RSS after %s: %d KiB", step, peaks)
}

// fullCache is a client that keeps a cluster at maxmemory.
type fullCache struct {
	t       *testing.T
	client  *peer.Client
	written int // filler keys
}

func (f *fullCache) expect(want string, args ...string) {
	f.t.Helper()
	if reply, err := f.client.Do(args...); err != nil || fmt.Sprint(reply) != want {
		f.t.Fatalf("%.20q = %.20q, %v; want %.20q", args, fmt.Sprint(reply), err, want)
	}
}

// checkAndDelete reads in small ranges, so that the replies do not raise the peak RSS.
func (f *fullCache) checkAndDelete(key, want string) {
	f.t.Helper()
	const step = 250_000
	f.expect(fmt.Sprint(len(want)), "STRLEN", key)
	for at := 0; at < len(want); at += step {
		f.expect(want[at:min(at+step, len(want))], "GETRANGE", key, fmt.Sprint(at), fmt.Sprint(at+step-1))
	}
	f.expect("1", "DEL", key)
}

func (f *fullCache) size() int64 {
	f.t.Helper()
	n, err := f.client.Int("DBSIZE")
	if err != nil {
		f.t.Fatal(err)
	}
	return n
}

const fillerBytes = 50_000

// fill writes until a round of new keys no longer increases the number of keys.
func (f *fullCache) fill() {
	f.t.Helper()
	value := strings.Repeat("x", fillerBytes)
	for range 200 {
		before := f.size()
		for range 10 {
			args := []string{"MSET"}
			for range 10 {
				f.written++
				args = append(args, fmt.Sprint("filler:", f.written), value)
			}
			f.expect("OK", args...)
		}
		if f.size() <= before {
			return
		}
	}
	f.t.Fatal("the cluster does not evict")
}

// stableSize waits until background eviction has stopped, and returns the number of keys.
func (f *fullCache) stableSize() int64 { return f.sizeAfter(time.Second) }

// sizeAfter returns the number of keys once it has been unchanged for the given time.
func (f *fullCache) sizeAfter(quiet time.Duration) int64 {
	f.t.Helper()
	for range time.Minute / quiet {
		before := f.size()
		if time.Sleep(quiet); f.size() == before {
			return before
		}
	}
	f.t.Fatal("an idle cluster keeps evicting")
	return 0
}

package clustered

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func threeNodesServeEveryKeyThroughAnyNode(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		for _, x := range [][2]string{
			{fmt.Sprintf("SET key:%d %d", i, i), "OK"}, {fmt.Sprintf("GET key:%d", i), fmt.Sprintf("%q", fmt.Sprint(i))},
			{"INCR counter", fmt.Sprintf("(integer) %d", i+1)},
			{fmt.Sprintf("MSET a%d 1 b%d 2 c%d 3", i, i, i), "OK"}, {fmt.Sprintf("MGET c%d b%d a%d x", i, i, i), "1) \"3\"\n2) \"2\"\n3) \"1\"\n4) (nil)"},
			{fmt.Sprintf("DEL a%d b%d c%d x", i, i, i), "(integer) 3"},
		} {
			if got := w.Do(t, x[0]); strings.TrimSpace(got) != x[1] {
				t.Errorf("node %d (leads %d): %s: %q, want %q", i, c.PartitionsLed(i), x[0], got, x[1])
			}
		}
	}
	w := harness.DialWire(t, c.Nodes[2].Addr())
	if got := w.Do(t, "DBSIZE"); got != "(integer) 4" {
		t.Errorf("DBSIZE: %s", got)
	}
}

func repliesOfAPipelineComeInOrder(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[1].Addr())
	var want []string
	for i := range 300 {
		key := fmt.Sprint("k", i%37)
		w.Send("SET", key, fmt.Sprint(i))
		w.Send("GET", key)
		w.Send("PING", fmt.Sprint("p", i))
		want = append(want, "OK", fmt.Sprintf("%q", fmt.Sprint(i)), fmt.Sprintf("%q", fmt.Sprint("p", i)))
	}
	var got []string
	for range want {
		got = append(got, w.Reply(t))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got[:20])
	}
}

func transactionsAndScriptsRunWhereTheirKeysAre(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes {
		w, other := harness.DialWire(t, n.Addr()), harness.DialWire(t, c.Nodes[(i+1)%3].Addr())
		for k := range 6 {
			key := fmt.Sprint("tx", i, "-", k)
			for _, x := range [][2]string{
				{"MULTI", "OK"}, {"SET " + key + " 1", "QUEUED"}, {"INCR " + key, "QUEUED"}, {"GET " + key, "QUEUED"},
				{"EXEC", "1) OK\n2) (integer) 2\n3) \"2\""},
				{"EVALSHA 1234567890123456789012345678901234567890 1 " + key, "(error) NOSCRIPT No matching script. Please use EVAL."},
				{"EVAL return{redis.call('incr',KEYS[1]),ARGV[1]} 1 " + key + " x", "1) (integer) 3\n2) \"x\""},
				{"EVAL return(redis.call('get','other')) 1 " + key, "(nil)"},
				{"WATCH " + key, "OK"}, {"MULTI", "OK"}, {"INCR " + key, "QUEUED"}, {"EXEC", "1) (integer) 4"},
			} {
				if got := strings.TrimSpace(w.Do(t, x[0])); got != x[1] {
					t.Errorf("node %d: %s: %q, want %q", i, x[0], got, x[1])
				}
			}
			w.Do(t, "WATCH "+key)
			other.Do(t, "INCR "+key)
			w.Do(t, "MULTI")
			w.Do(t, "INCR "+key)
			if got := w.Do(t, "EXEC"); got != "(nil)" {
				t.Errorf("a broken guard: %s", got)
			}
		}
	}
}

// What touches all keys, or may touch keys of other slots, runs neither past the log nor
// in a part of it.
// aTransactionOfPlainCommandsAnswersAndCountsAsAnyOther: all replicas run it, and no worker does.
func aTransactionOfPlainCommandsAnswersAndCountsAsAnyOther(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes { // one leads the key
		w, key := harness.DialWire(t, n.Addr()), fmt.Sprint("{plain}", i)
		harness.Expect(t, w, "CONFIG RESETSTAT", "OK")
		var got []string
		pipeline := []string{"SET # a", "MULTI", "APPEND # b", "DECR #", "GET #", "EXEC", "STRLEN #",
			"CLIENT REPLY OFF", "MULTI", "APPEND # c", "EXEC", "CLIENT REPLY ON", "GET #"}
		for _, line := range pipeline {
			w.Send(strings.Fields(strings.ReplaceAll(line, "#", key))...)
		}
		for range len(pipeline) - 4 {
			got = append(got, strings.Fields(w.Reply(t))...)
		}
		want := `OK OK QUEUED QUEUED QUEUED 1) (integer) 2 2) (error) ERR value is not an integer or out of range 3) "ab" (integer) 2 OK "abc"`
		if strings.Join(got, " ") != want {
			t.Errorf("node %d: %s", i, got)
		}
		stats := w.Do(t, "INFO commandstats errorstats")
		for _, want := range []string{`cmdstat_exec:calls=2,[^:]*failed_calls=0`, `cmdstat_append:calls=2,`, `cmdstat_decr:calls=1,[^:]*failed_calls=1`, `errorstat_ERR:count=1\D`} {
			if !regexp.MustCompile(want).MatchString(stats) {
				t.Errorf("node %d: no %s in %s", i, want, stats)
			}
		}
	}
}

func nothingWritesPastTheLog(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for i := range 30 {
		w.Do(t, fmt.Sprint("SET past", i, " 1"))
	}
	for _, x := range [][2]string{
		{"MULTI", "OK"}, {"PREFIX DEL past", "QUEUED"}, {"EXEC", "cannot run in a transaction"},
		{"MULTI", "OK"}, {"DBSIZE", "QUEUED"}, {"INCR past1", "QUEUED"}, {"EXEC", "1) (integer) 30\n2) (integer) 2"},
		{"MULTI", "OK"}, {"GET past2", "QUEUED"}, {"EVAL redis.call('set','elsewhere',1) 0", "QUEUED"}, {"EXEC", "1) \"1\"\n2) (nil)"},
		{"RPUSH {l}l 2 1", "2"}, {"MULTI", "OK"}, {"SORT {l}l BY w_*", "QUEUED"}, {"EXEC", "1) 1) \"1\"\n   2) \"2\""},
		{"MSET {l}w_1 9 {l}w_2 3", "OK"}, {"SORT {l}l BY {l}w_* STORE {l}d", "2"}, {"LRANGE {l}d 0 -1", "1) \"2\"\n2) \"1\""},
		{"MULTI", "OK"}, {"SORT {l}l STORE {l}e", "QUEUED"}, {"EXEC", "1) (integer) 2"},
		{"DEBUG RELOAD", "not allowed in a cluster"}, {"DEBUG POPULATE 100 made 10", "OK"},
	} {
		if got := strings.TrimSpace(w.Do(t, x[0])); !strings.Contains(got, x[1]) {
			t.Errorf("%s: %q, want %q", x[0], got, x[1])
		}
	}
	for i := range c.Nodes {
		if got := harness.DialWire(t, c.Nodes[i].Addr()).Do(t, "DBSIZE"); got != "(integer) 136" {
			t.Errorf("node %d: %s keys", i, got)
		}
	}
}

func blockingCallsWaitAtTheLeader(t *testing.T, c *testcluster.InProcess) {
	for i := range c.Nodes {
		w, other := harness.DialWire(t, c.Nodes[i].Addr()), harness.DialWire(t, c.Nodes[(i+1)%3].Addr())
		for k := range 6 {
			key := fmt.Sprint("list", k)
			w.Send("BLPOP", key, "0")
			time.Sleep(20 * time.Millisecond)
			if got := other.Do(t, "RPUSH "+key+" x"); got != "(integer) 1" {
				t.Errorf("RPUSH: %s", got)
			}
			if got := w.Reply(t); got != fmt.Sprintf("1) %q\n2) \"x\"", key) {
				t.Errorf("BLPOP: %q", got)
			}
			if got := other.Do(t, "LLEN "+key); got != "(integer) 0" {
				t.Errorf("LLEN: %s", got)
			}
			began := time.Now()
			if got := w.Do(t, "BLPOP "+key+" 0.05"); got != "(nil)" || time.Since(began) < 40*time.Millisecond {
				t.Errorf("a wait in vain: %s after %s", got, time.Since(began))
			}
		}
	}
}

// TestAKilledLeaderLosesAndDoublesNothing counts while a node dies at once.
func TestAKilledLeaderLosesAndDoublesNothing(t *testing.T) {
	t.Parallel()
	testcluster.RunVirtual(t, aKilledLeaderLosesAndDoublesNothing)
}

func aKilledLeaderLosesAndDoublesNothing(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	const keys = 40
	var acked, unclear atomic.Int64
	var load sync.WaitGroup
	stop := make(chan struct{})
	for g := range 6 {
		w := harness.DialWire(t, c.Nodes[1+g%2].Addr()).WithPreciseErrors(t)
		load.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				switch got := w.Do(t, fmt.Sprint("INCR n", (i*7+g)%keys)); {
				case strings.HasPrefix(got, "(integer)"):
					acked.Add(1)
				case strings.Contains(got, "UNKNOWNOUTCOME"):
					unclear.Add(1)
				case !strings.Contains(got, "CLUSTERDOWN"):
					t.Errorf("INCR: %s", got)
				}
			}
		})
	}
	time.Sleep(500 * time.Millisecond)
	before := acked.Load()
	c.Nodes[0].Node().Close()
	killed := time.Now()
	c.Nodes = c.Nodes[1:]
	c.Await("others lead", func() bool {
		for _, p := range c.Nodes[0].Node().Topology().Partitions {
			if p.Leader != c.Nodes[0].Node().ID() && p.Leader != c.Nodes[1].Node().ID() {
				return false
			}
		}
		return true
	})
	t.Logf("%d acknowledged before, all partitions led again after %s", before, time.Since(killed))
	time.Sleep(time.Second)
	close(stop)
	load.Wait()
	var sum int64
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for i := range keys {
		var n int64
		fmt.Sscanf(w.Do(t, fmt.Sprint("INCRBY n", i, " 0")), "(integer) %d", &n)
		sum += n
	}
	t.Logf("%d acknowledged, %d unclear, %d counted", acked.Load(), unclear.Load(), sum)
	if sum < acked.Load() || sum > acked.Load()+unclear.Load() {
		t.Errorf("%d counted, %d acknowledged, %d unclear", sum, acked.Load(), unclear.Load())
	}
	if acked.Load() < before+100 {
		t.Error("nothing went on")
	}
	c.Nodes[0].Node().Close()
	last := c.Nodes[1]
	c.Await("a node that is left alone says that it is not ready", func() bool { return last.Ready() != nil })
	w = harness.DialWire(t, last.Addr()).WithPreciseErrors(t)
	c.Await("a write is surely not done there", func() bool { // one that went to the dead node may be
		return strings.HasPrefix(w.Do(t, "INCR n0"), "(error) CLUSTERDOWN")
	})
}

// usedBy is the memory that a node counts against its bound.
func usedBy(t *testing.T, w *harness.Wire) (n int64) {
	info := w.Do(t, "INFO memory")
	_, rest, _ := strings.Cut(info, `used_memory:`)
	fmt.Sscanf(rest, "%d", &n)
	return n
}

func TestNoNodeHoldsMoreThanItsBound(t *testing.T) {
	suite.Long(t)
	if suite.RunsAlone(t) {
		return
	}
	const bound = 96 << 20 // the three share a Go heap, which each of them counts
	c := testcluster.RunInProcess(t, "--maxmemory", "96mb", "--maxmemory-policy", "allkeys-lru")
	value := strings.Repeat("x", 1000)
	var most int64
	var looks []*harness.Wire
	for _, n := range c.Nodes {
		looks = append(looks, harness.DialWire(t, n.Addr()))
	}
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for i := 0; i < 120_000; i += 100 {
		for k := range 100 {
			w.Send("SET", fmt.Sprint("key:", i+k), value)
		}
		for range 100 {
			if got := w.Reply(t); got != "OK" {
				t.Fatalf("SET: %s", got)
			}
		}
		if i%5000 == 0 {
			for _, l := range looks {
				most = max(most, usedBy(t, l))
			}
		}
	}
	var keys int
	fmt.Sscanf(w.Do(t, "DBSIZE"), "(integer) %d", &keys)
	t.Logf("120 MB written, %d keys left, at most %.1f MB used of %d", keys, float64(most)/(1<<20), bound>>20)
	if most > bound+bound/20 {
		t.Errorf("%d bytes used", most)
	}
	if keys < 10_000 {
		t.Errorf("%d keys are left", keys)
	}
}

// fills wants a write to be refused soon. Some may pass: what was garbage, or counted
// twice, is room again.
func fills(t *testing.T, what string, write func(n int) string) {
	t.Helper()
	for n := range 2000 {
		if strings.Contains(write(n), "OOM") {
			return
		}
	}
	t.Errorf("%s wrote 8 MB into a cluster that was full", what)
}

func TestAFullClusterRefusesWrites(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap,
		Args: []string{"--maxmemory", "64mb", "--maxmemory-policy", "noeviction"}}).Nodes()
	w := harness.DialWire(t, nodes[1].Addr())
	value := strings.Repeat("x", 4000)
	refused, i := 0, 0
	for ; i < 20000 && refused == 0; i += 100 { // soon, until the first is refused
		for k := range 100 {
			w.Send("SET", fmt.Sprint("key:", i+k), value)
		}
		for range 100 {
			if strings.Contains(w.Reply(t), "OOM") {
				refused++
			}
		}
	}
	refused = 0 // one after the other: a leader counts what it has just written twice until all nodes have told
	for ; i < 20000 && refused < 30; i++ {
		if !strings.Contains(w.Do(t, fmt.Sprint("SET key:", i, " ", value)), "OOM") {
			refused = 0
			continue
		}
		refused++
		time.Sleep(20 * time.Millisecond)
	}
	if refused < 30 {
		t.Error("80 MB were taken")
	}
	awaitWithinBound := func() {
		for i, n := range nodes {
			look := harness.DialWire(t, n.Addr())
			for end := time.Now().Add(2 * time.Minute); usedBy(t, look) > 67<<20; time.Sleep(10 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("node %d uses %d bytes", i, usedBy(t, look))
				}
			}
		}
	}
	awaitWithinBound()
	script := "EVAL return(redis.call('set',KEYS[1],ARGV[1])) 1 "
	for i := range 6 { // through leaders and others
		fills(t, "EXEC", func(n int) string {
			w.Do(t, "MULTI")
			w.Do(t, fmt.Sprintf("SET {tx%d}:%d %s", i, n, value))
			got := w.Do(t, "EXEC")
			if strings.Contains(got, "OOM") && !strings.HasPrefix(got, "(error) EXECABORT") {
				t.Errorf("EXEC is refused with %s", got)
			}
			return got
		})
		fills(t, "EVAL", func(n int) string { return w.Do(t, fmt.Sprintf("%s{lua%d}:%d %s", script, i, n, value)) })
		if got := w.Do(t, "EVAL return(redis.call('get',KEYS[1])) 1 key:1"); len(got) < 4000 {
			t.Errorf("a script that reads: %.100s", got)
		}
	}
	awaitWithinBound()
	if got := w.Do(t, "GET key:1"); len(got) < 4000 {
		t.Errorf("a read is refused: %.100s", got)
	}
	w.Do(t, "FLUSHALL")
	w.AwaitReply(t, "SET a 1", "OK")
}

package replication

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestFeedModel runs random writes on all nodes of a full cluster, replays the feeds into another server,
// and compares the data after each round. The feeds start during the first round.
func TestFeedModel(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	seed := suite.Seed(t)
	t.Run("cached", func(t *testing.T) {
		t.Parallel()
		runFeedModel(t, seed, peer.Cached(peer.Binary(t)), modelGroups)
	})
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		bins := suite.NewerServers(t)
		releases := slices.DeleteFunc(slices.Sorted(maps.Keys(bins)), func(name string) bool { return !strings.HasPrefix(name, "Redis") })
		if len(releases) == 0 {
			t.Skip("Redis 8 is not installed")
		}
		groups := slices.DeleteFunc(slices.Clone(modelGroups), func(g string) bool { return g == "bloom" || g == "json" }) // modules
		runFeedModel(t, seed, peer.Redis(bins[releases[len(releases)-1]]), groups)
	})
}

func runFeedModel(t *testing.T, seed uint64, spec peer.Spec, groups []string) {
	c := settledCluster(t, "--maxmemory", feedMemory, "--maxmemory-policy", "allkeys-lru")
	server := peer.Run(t, spec)
	source, target := c.Node(0).Client(t), harness.Dial(t, server)
	var writers []*feedWriter
	for i, n := range c.Nodes() {
		writers = append(writers, newFeedWriter(n.Client(t), rand.New(rand.NewPCG(seed, uint64(i))), groups))
	}
	var feeds *feedCopy
	for round, streamed := 0, 0; streamed < 2 && !t.Failed(); round++ { // every round is checked, but not all count
		if round == 8 {
			t.Fatalf("most feeds survived in only %d of %d rounds", streamed, round)
		}
		setMaxMemory(t, c, feedMemory)
		fillUntilEviction(t, source, round)
		var wg sync.WaitGroup
		for _, w := range writers {
			wg.Go(func() { w.run(t, 400, streamed == 1) })
		}
		if round == 0 {
			feeds = startFeedCopy(t, c, server.Addr)
		}
		for p := range feedPartitions(t, source) { // a snapshot rolls back the speculative runs in flight
			openFeed(t, source, p).conn.Close()
		}
		wg.Wait()
		setMaxMemory(t, c, "1gb")
		want := describeAfterEvictions(t, source)
		if feeds.catchUp() {
			streamed++
		}
		expectData(t, target, want)
	}
}

const feedMemory = "48mb"

func settledCluster(t *testing.T, args ...string) *testcluster.Cluster {
	t.Helper()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: args})
	if err := c.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	return c
}

func setMaxMemory(t *testing.T, c *testcluster.Cluster, size string) {
	t.Helper()
	for _, n := range c.Nodes() {
		harness.Must(t, n.Client(t), "CONFIG", "SET", "maxmemory", size)
	}
}

// describeAfterEvictions waits until two descriptions agree. Leaders learn of a higher limit with a delay.
func describeAfterEvictions(t *testing.T, c *peer.Client) map[string]string {
	t.Helper()
	var previous map[string]string
	for range 10 {
		data := describeData(t, c)
		if maps.Equal(data, previous) {
			return data
		}
		previous = data
	}
	t.Fatal("the data keeps changing without writers")
	return nil
}

var feedFiller = strings.Repeat("0123456789", 2000)

func fillUntilEviction(t *testing.T, c *peer.Client, round int) {
	t.Helper()
	before := harness.InfoField(t, c, "stats", "evicted_keys")
	for i := 0; i%10 != 0 || harness.InfoField(t, c, "stats", "evicted_keys") == before; i++ {
		if i > 5000 {
			t.Fatal("the cluster does not evict")
		}
		harness.Must(t, c, "SET", fmt.Sprintf("filler:%d:%d", round, i), strings.Repeat(feedFiller, 4))
	}
}

// feedWriter sends random writes to one node.
type feedWriter struct {
	client   *peer.Client
	rand     *rand.Rand
	groups   []string
	commands []*command.Command
}

func newFeedWriter(c *peer.Client, r *rand.Rand, groups []string) *feedWriter {
	w := &feedWriter{client: c, rand: r, groups: groups}
	for _, cmd := range commandgen.Commands() {
		if cmd.Is(command.Write) && cmd.HasKeys() && (slices.Contains(groups, cmd.Group) || cmd.Group == "generic" || cmd.Group == "bitmap") {
			w.commands = append(w.commands, cmd)
		}
	}
	return w
}

func (w *feedWriter) key(group string) string {
	if !slices.Contains(w.groups, group) || w.rand.IntN(10) == 0 {
		group = w.groups[w.rand.IntN(len(w.groups))]
	}
	return group + strconv.Itoa(w.rand.IntN(6))
}

func (w *feedWriter) call() []string {
	g := commandgen.Generator{Rand: w.rand, Key: w.key}
	return g.Call(w.commands[w.rand.IntN(len(w.commands))])
}

// run sends n steps. Error replies are normal, because the generator knows only the syntax.
func (w *feedWriter) run(t *testing.T, n int, flushes bool) {
	for i := range n {
		calls := append([][]string{{"SELECT", strconv.Itoa(w.rand.IntN(2))}}, w.step()...)
		if flushes && i%30 == 15 && i < 90 {
			calls = append(calls, [][]string{{"FLUSHALL"}, {"FLUSHDB"}, {"SWAPDB", "0", "1"}}[i/30])
		}
		for _, call := range calls {
			w.client.Queue(call...)
		}
		err := w.client.Flush()
		for range calls {
			if _, failure := w.client.Read(); failure != nil && !isReply(failure) {
				err = failure
			}
		}
		if err != nil {
			t.Errorf("%.200q: %v", calls, err)
			return
		}
	}
}

func isReply(err error) bool {
	_, is := err.(peer.ErrReply)
	return is
}

func (w *feedWriter) step() [][]string {
	counter := func() string { return "counter" + strconv.Itoa(w.rand.IntN(20)) }
	switch w.rand.IntN(12) {
	case 0, 1:
		group := w.groups[w.rand.IntN(len(w.groups))]
		return commandgen.Populate(group, w.key(group))
	case 2:
		return [][]string{{"MULTI"}, w.call(), {"INCR", counter()}, w.call(), {"EXEC"}}
	case 3:
		return [][]string{{"WATCH", counter()}, {"MULTI"}, w.call(), {"EXEC"}}
	case 4:
		return [][]string{append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, w.call()...)}
	case 5: // the undeclared key may make the script roll back and restart
		return [][]string{{"EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', ARGV[1])", "1", counter(), counter()}}
	case 6:
		return [][]string{{"SET", "large" + strconv.Itoa(w.rand.IntN(1000)), strings.Repeat(feedFiller, 1+w.rand.IntN(8)*w.rand.IntN(2))}}
	}
	return [][]string{w.call(), w.call(), {"INCR", counter()}}
}

func expectData(t *testing.T, target *peer.Client, want map[string]string) {
	t.Helper()
	got := describeData(t, target)
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if got[key] != want[key] {
			t.Errorf("%s is\n%.600s, want\n%.600s", key, got[key], want[key])
		}
		delete(got, key)
	}
	if len(got) > 0 || len(want) == 0 {
		t.Errorf("the source has %d keys, and the target also has %q", len(want), slices.Sorted(maps.Keys(got)))
	}
}

// describeData describes the values and expiry times in databases 0 and 1, independent of their encodings.
func describeData(t *testing.T, c *peer.Client) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, db := range []string{"1", "0"} {
		harness.Must(t, c, "SELECT", db)
		for _, key := range harness.Texts(harness.Must(t, c, "KEYS", "*")) {
			kind := harness.Text(harness.Must(t, c, "TYPE", key))
			all[db+" "+key] = fmt.Sprintln(kind, harness.Must(t, c, "PEXPIRETIME", key), describeValue(t, c, kind, key))
		}
	}
	return all
}

func describeValue(t *testing.T, c *peer.Client, kind, key string) string {
	t.Helper()
	do := func(args ...string) any { return harness.Must(t, c, args...) }
	switch kind {
	case "string":
		v := harness.Text(do("GET", key))
		if len(v) > 500 {
			return fmt.Sprintf("%d bytes, %x", len(v), sha256.Sum256([]byte(v)))
		}
		return strconv.Quote(v)
	case "hash":
		var fields []string
		for pair := range slices.Chunk(harness.Texts(do("HGETALL", key)), 2) {
			fields = append(fields, fmt.Sprint(pair, do("HPEXPIRETIME", key, "FIELDS", "1", pair[0])))
		}
		slices.Sort(fields)
		return fmt.Sprint(fields)
	case "stream":
		text := fmt.Sprint(do("XRANGE", key, "-", "+"))
		for _, g := range do("XINFO", "GROUPS", key).([]any) {
			group := g.([]any)
			text += fmt.Sprint(group[:8], do("XPENDING", key, harness.Text(group[1])))
		}
		return text
	}
	return fmt.Sprintf("%q", do(readerOf(kind, key)...))
}

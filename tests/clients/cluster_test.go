package clients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// startCluster starts three nodes and waits until CLUSTER SLOTS shows three masters with one replica each.
func startCluster(t *testing.T, mode testcluster.Mode) *testcluster.Cluster {
	t.Helper()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Mode: mode,
		Args: []string{"--partitions", "16", "--maxmemory", "128mb", "--maxmemory-policy", "noeviction"}})
	awaitSlots(t, c, "three leaders and replicas", time.Minute, spreadOverThree)
	return c
}

func spreadOverThree(ranges []slotRange) bool {
	return !slices.ContainsFunc(ranges, func(r slotRange) bool { return len(r.nodes) != 2 }) && leading(ranges) == 3
}

// clusterAddrs returns the cluster ports of the running nodes.
func clusterAddrs(c *testcluster.Cluster) (addrs []string) {
	for _, n := range c.Running() {
		addrs = append(addrs, n.ClusterAddr())
	}
	return addrs
}

// slotRange is a row of CLUSTER SLOTS, with the master first.
type slotRange struct {
	from, to int64
	nodes    []string
}

// slotsOf is what a node says of who has which slots. It names a library, so that every master is a leader.
func slotsOf(addr string) ([]slotRange, error) { return slotsFor("test", addr) }

// slotsFor returns the slot map that a node shows to a client library, which may have no name.
func slotsFor(library, addr string) (ranges []slotRange, err error) {
	c, err := peer.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.Do("CLIENT", "SETINFO", "LIB-NAME", library); err != nil {
		return nil, err
	}
	reply, err := c.Do("CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	rows, _ := reply.([]any)
	for _, row := range rows {
		f := row.([]any)
		r := slotRange{from: f[0].(int64), to: f[1].(int64)}
		for _, n := range f[2:] {
			n := n.([]any)
			r.nodes = append(r.nodes, net.JoinHostPort(n[0].(string), strconv.FormatInt(n[1].(int64), 10)))
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// leading is how many nodes lead something.
func leading(ranges []slotRange) int {
	all := map[string]bool{}
	for _, r := range ranges {
		all[r.nodes[0]] = true
	}
	return len(all)
}

// awaitSlots waits until CLUSTER SLOTS on every node assigns all slots to running nodes and satisfies ok.
func awaitSlots(t *testing.T, c *testcluster.Cluster, what string, timeout time.Duration, ok func([]slotRange) bool) {
	t.Helper()
	err := c.Await(what, timeout, func(n *testcluster.Node) error {
		ranges, err := slotsOf(n.Addr())
		if err != nil {
			return err
		}
		served := int64(0)
		for _, r := range ranges {
			if slices.Contains(clusterAddrs(c), r.nodes[0]) {
				served += r.to - r.from + 1
			}
		}
		if served != 16384 || !ok(ranges) {
			return fmt.Errorf("CLUSTER SLOTS is %v", ranges)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// mastersLive reports whether every partition has a leader that responds. CLUSTER SLOTS names another
// node in place of a dead leader before the election has finished.
func mastersLive(c *testcluster.Cluster) bool {
	for _, n := range c.Running() {
		text, err := n.Do("CLUSTER", "INFO")
		if err != nil || !strings.Contains(text.(string), "cluster_slots_ok:16384") {
			return false
		}
	}
	return true
}

// TestClusterClientsRunUnchanged runs clients of Redis Cluster against three nodes, and
// again while one of them is killed and a fourth joins.
func TestClusterClientsRunUnchanged(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	f := startCluster(t, testcluster.JoinFirst)
	var loads []load
	dir := t.TempDir()
	t.Run("go-redis and rueidis", func(t *testing.T) {
		bin := goCompat(t, dir)
		text, _, err := output(t, compat, compatEnv(f), bin, "-test.v", "-test.run", "^TestCluster")
		judge(t, text, err, goVerdict, 3)
		for _, name := range []string{"TestLoadGoRedis", "TestLoadRueidis"} {
			loads = append(loads, load{name, compat, []string{bin, "-test.v", "-test.run", "^" + name + "$"}, goVerdict})
		}
	})
	t.Run("ioredis and node-redis", func(t *testing.T) {
		dir := nodeCompat(t)
		words := func(pattern string) []string {
			return []string{"node", "--test", "--test-reporter", "tap", "--test-force-exit", "--test-name-pattern", pattern, "cluster.test.mjs"}
		}
		text, _, err := output(t, dir, compatEnv(f), words("^cluster: ")[0], words("^cluster: ")[1:]...)
		judge(t, text, err, nodeVerdict, 2)
		for _, name := range []string{"load: ioredis", "load: node-redis"} {
			loads = append(loads, load{name, dir, words("^" + name + "$"), nodeVerdict})
		}
	})
	t.Run("redis-cli", func(t *testing.T) { cliFollows(t, f) })
	t.Run("redis-benchmark", func(t *testing.T) { benchmarkAll(t, f) })
	failoverAndJoin(t, f, loads)
}

// compatEnv is what the programs in compat are told.
func compatEnv(f *testcluster.Cluster, more ...string) []string {
	return append(more, "COMPAT_CLUSTER="+strings.Join(clusterAddrs(f), " "))
}

// redirected is what redis-cli -c says when it follows.
var redirected = regexp.MustCompile(`-> Redirected to slot \[\d+\] located at \S+\n`)

// cliFollows has redis-cli -c follow MOVED from one node to another.
func cliFollows(t *testing.T, f *testcluster.Cluster) {
	needsProgram(t, "redis-cli")
	var in, want strings.Builder
	for i := range 100 {
		fmt.Fprintf(&in, "SET cli:%d %d\nINCR cli:%d\n", i, i, i)
		fmt.Fprintf(&want, "OK\n%d\n", i+1)
	}
	in.WriteString("MULTI\nINCR {cli}a\nINCR {cli}a\nEXEC\nEVAL \"return redis.call('incrby',KEYS[1],ARGV[1])\" 1 {cli}b 5\n")
	want.WriteString("OK\nQUEUED\nQUEUED\n1\n2\n5\n")
	for _, door := range clusterAddrs(f) {
		got := cli(t, door, in.String()+"DEL {cli}a {cli}b\n", "-c")
		moved := redirected.FindAllString(got, -1)
		if got := redirected.ReplaceAllString(got, ""); got != want.String()+"2\n" || len(moved) < 20 {
			t.Errorf("redis-cli -c, sent elsewhere %d times, says %q", len(moved), got)
		}
	}
}

// needsProgram skips a test of a program that is not installed.
func needsProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("there is no %s on the PATH", name)
	}
}

func benchmarkAll(t *testing.T, f *testcluster.Cluster) {
	needsProgram(t, "redis-benchmark")
	for _, door := range clusterAddrs(f) {
		if err := benchmark(t, door); err != nil {
			t.Error(err)
		}
	}
}

// benchmark is a run of redis-benchmark --cluster, which ends with an error at the first.
func benchmark(t *testing.T, door string) error {
	text, bad, err := output(t, ".", nil, "redis-benchmark", "--cluster", "-p", port.Of(door), "-t", "set,get,incr,lpush,lpop,hset", "-n", "3000", "-r", "1000", "--csv")
	rows := strings.Count(text, "\n\"") // with their head
	if err != nil || rows != 7 || strings.Contains(text+bad, "rror") {
		return fmt.Errorf("redis-benchmark: %d rows, %v\n%s%s", rows, err, text, bad)
	}
	return nil
}

// load is a program that keeps a client busy while the file COMPAT_LOAD is there, and
// then tells what went wrong.
type load struct {
	name, dir string
	words     []string
	verdict   *regexp.Regexp
}

// failoverAndJoin kills a node and lets another join while all loads go on.
func failoverAndJoin(t *testing.T, f *testcluster.Cluster, loads []load) {
	flag := filepath.Join(t.TempDir(), "load")
	if err := os.WriteFile(flag, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	verdicts := make([]func(*testing.T), len(loads))
	env := compatEnv(f, "COMPAT_LOAD="+flag)
	var all sync.WaitGroup
	for i, x := range loads {
		all.Go(func() {
			text, _, err := output(t, x.dir, env, x.words[0], x.words[1:]...)
			verdicts[i] = func(t *testing.T) { judge(t, text, err, x.verdict, 1) }
		})
	}
	awaitFiles(t, flag, len(loads))
	programs := clis(t, f.Node(0).ClusterAddr())
	f.Node(1).Kill()
	// Until a node has seen the connection close, it redirects to the dead node, and redis-cli then stays there.
	awaitSlots(t, f, "the survivors to notice the kill", 20*time.Second, func([]slotRange) bool { return true })
	meanwhile(t, programs, func() {
		awaitSlots(t, f, "other leader for what the dead one led", 20*time.Second, func(ranges []slotRange) bool {
			return leading(ranges) == 2 && mastersLive(f)
		})
	})
	// redis-benchmark waits for ever for a master that is dead, of Redis as well: it begins now.
	programs = append(programs, program{"redis-benchmark --cluster", func(int) (err error) {
		for range 3 { // it ends when it is sent to a node that joined after its start
			if err = benchmark(t, f.Node(0).ClusterAddr()); err == nil || !strings.Contains(err.Error(), "in current configuration") {
				break
			}
		}
		return err
	}})
	meanwhile(t, programs, func() {
		time.Sleep(3 * time.Second)
		began := time.Now()
		if _, err := f.Add(); err != nil {
			t.Fatal(err)
		}
		awaitSlots(t, f, "a lead for the new node", 40*time.Second, func(ranges []slotRange) bool { return leading(ranges) == 3 })
		t.Logf("the fourth node leads after %s", time.Since(began).Round(time.Millisecond))
		time.Sleep(2 * time.Second)
	})
	os.Remove(flag)
	all.Wait()
	for i, x := range loads {
		t.Run(x.name, verdicts[i])
	}
}

// awaitFiles waits until every load has begun.
func awaitFiles(t *testing.T, flag string, n int) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		begun, _ := filepath.Glob(flag + ".*")
		if len(begun) == n {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("of %d loads these have begun: %v", n, begun)
		}
	}
}

package operations

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// cachedText is in every cached key and value.
const cachedText = "only-in-memory"

// runWithCache starts the recommended setup, with one job in database 0 and three pages in database 1.
func runWithCache(t *testing.T, nodes int, args ...string) *testcluster.Cluster {
	c := testcluster.Run(t, testcluster.Options{Nodes: nodes, DefaultPartitions: true, Args: append([]string{
		"--evict-db", "1", "--appendonly", "yes", "--maxmemory-policy", "noeviction", "--replicas", fmt.Sprint(nodes)}, args...)})
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	w := harness.DialWire(t, c.Node(0).Addr())
	harness.Expect(t, w, "SET job durable-value", "OK", "SELECT 1", "OK")
	for i := range 3 {
		harness.Expect(t, w, fmt.Sprintf("SET page:%s:%d %[1]s", cachedText, i), "OK")
	}
	return c
}

// expectOutput runs a command against a node, and returns its output, which must contain each text.
func expectOutput(t *testing.T, n *testcluster.Node, command string, texts ...string) string {
	t.Helper()
	exit, out := tool(t, append(strings.Fields(command), "--addr", n.Addr())...)
	for _, text := range texts {
		if exit != 0 || !strings.Contains(out, text) {
			t.Errorf("cached %s: exit %d, want %q in:\n%s", command, exit, text, out)
		}
	}
	return out
}

func filesWith(t *testing.T, dir, text string) (names []string) {
	noError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(b, []byte(text)) {
			names = append(names, path)
		}
		return err
	}))
	return names
}

func TestBackupsAndFilesOmitTheCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c, backup := runWithCache(t, 1, "--rdbcompression", "no"), filepath.Join(t.TempDir(), "backup")
	n := c.Node(0)
	const note = "omits the cache in database 1"
	expectOutput(t, n, "backup "+backup, note, "1 keys from 1 partition")
	expectOutput(t, n, "backup --verify "+backup, note, "intact: 1 keys")
	harness.Expect(t, harness.DialWire(t, n.Addr()), "SAVE", "OK")
	noError(t, n.Stop(testcluster.Timeout))
	for _, dir := range []string{n.Dir(), backup} {
		if cached, durable := filesWith(t, dir, cachedText), filesWith(t, dir, "durable-value"); len(cached) > 0 || len(durable) == 0 {
			t.Errorf("cached data is in %q, and durable data in %q", cached, durable)
		}
	}

	for _, args := range [][]string{{"--evict-db", "1"}, nil} {
		target := testcluster.Run(t, testcluster.Options{Nodes: 1, DefaultPartitions: true, Args: append(args, "--replicas", "1", "--appendonly", "yes")}).Node(0)
		if out := expectOutput(t, target, "restore "+backup, note, "1 keys restored"); strings.Contains(out, "as a cache") {
			t.Errorf("the restore warns of a database that was a cache before: %s", out)
		}
		w := harness.DialWire(t, target.Addr())
		harness.Expect(t, w, "GET job", `"durable-value"`, "SELECT 1", "OK", "DBSIZE", "(integer) 0", "SET page 1", "OK")
		expectOutput(t, target, "explain page --db 1", "allkeys-adaptive")
	}
}

func TestImportsWriteToTheCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, _ := harness.StartCached(t, "--dir", dir)
	harness.Expect(t, harness.DialWire(t, p.Addr), "SET old-job 1", "OK", "SELECT 1", "OK", "SET old-page 1", "OK", "SAVE", "OK")
	dump := filepath.Join(dir, "dump.rdb")
	check := func(n *testcluster.Node) {
		harness.Expect(t, harness.DialWire(t, n.Addr()), "EXISTS old-job old-page", "(integer) 1", "SELECT 1", "OK", "GET old-page", `"1"`)
	}

	n := runWithCache(t, 1).Node(0)
	expectOutput(t, n, "import-rdb "+dump, "keeps database 1 as a cache")
	check(n)

	converted := testcluster.Run(t, testcluster.Options{Nodes: 1, DefaultPartitions: true, Args: []string{"--evict-db", "1", "--replicas", "1"},
		Setup: func(n *testcluster.Node) error { return os.CopyFS(n.Dir(), os.DirFS(dir)) }})
	check(converted.Node(0))
}

func TestToolsDescribeTheCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := runWithCache(t, 3, "--maxmemory", "10tb") // more than the disk holds
	noError(t, c.Node(0).AwaitStatus("two cache replicas, and disks for the durable data", testcluster.Timeout, func(s *cluster.Status) bool {
		for _, n := range s.Nodes {
			if n.Disk.Needed == 0 || n.Disk.Needed > diskspace.Needed(1<<20) {
				return false
			}
		}
		return s.Cache.Healthy == 1
	}))
	for _, n := range c.Nodes() { // one of them has no cache replica
		expectOutput(t, n, "status", "cache       database 1: 1 partition, 2 replicas, no disk; ", " in 3 keys\n", " in 1 keys outside the cache")
		expectOutput(t, n, "status", "cache risk  two node failures together could lose 100 % of the cache\n")
		if n.Logged("limits its data") {
			t.Errorf("%s warns of its disk", n.ID)
		}
		expectOutput(t, n, "partitions", "  durable\n16 ", "  cache\n")
		expectOutput(t, n, "partitions --verify", "2 of 2 partitions (4 keys)")
		expectOutput(t, n, "explain --db 1 page:"+cachedText+":0", "exists")
		if out := expectOutput(t, n, "prefixes", "page:"); strings.Contains(out, "counted twice") {
			t.Errorf("cached prefixes: %s", out)
		}
	}
	expectOutput(t, c.Node(0), "delete --db 1 --yes page:*:0", "1 key")

	// Both replicas fail.
	list, err := c.Node(0).Partitions()
	noError(t, err)
	var survivor *testcluster.Node
	var holders []*testcluster.Node
	for _, n := range c.Nodes() {
		if replicas := list[1].Replicas; n.ID == replicas[0].Node || n.ID == replicas[1].Node {
			holders = append(holders, n)
		} else {
			survivor = n
		}
	}
	awaitEvent(t, survivor, survivor.ID+" is ready") // it ignores earlier resets
	for _, n := range holders {                      // otherwise one could take over before it is killed
		noError(t, n.Pause())
	}
	for _, n := range holders {
		n.Kill()
	}
	for _, n := range holders {
		noError(t, n.Start())
	}
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	if events := awaitEvent(t, survivor, "a cache partition restarted empty"); strings.Contains(events, "keys are lost") || strings.Contains(events, "split") {
		t.Errorf("cached events:\n%s", events)
	}
	expectOutput(t, survivor, "explain --db 1 page:"+cachedText+":1", "cache partition 16 was reset at ")
	_, metrics := survivor.Get("/metrics")
	for _, want := range []string{"\ncached_cache_resets_total 1\n", "\ncached_cache_partitions_one_copy 0\n", "\ncached_cluster_partitions_lost_total 0\n"} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
}

func awaitEvent(t *testing.T, n *testcluster.Node, text string) (events string) {
	t.Helper()
	noError(t, n.AwaitStatus("the event "+text, testcluster.Timeout, func(*cluster.Status) bool {
		_, events = tool(t, "events", "--addr", n.Addr())
		return strings.Contains(events, text)
	}))
	return events
}

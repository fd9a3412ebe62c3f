package operations

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	grownLibrary  = "#!lua name=lib\nredis.register_function('answer', function() return 'yes' end)"
	grownExpireAt = "99999999999999"
)

// wantReply sends a command whose arguments contain no spaces.
func wantReply(t *testing.T, n *testcluster.Node, command, want string) {
	t.Helper()
	if got, err := n.Do(strings.Fields(command)...); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%s: %s returned %v, %v; want %s", n.ID, command, got, err, want)
	}
}

// writeStandalone leaves the files of a standalone server with n's flags in n's directory.
func writeStandalone(t *testing.T, n *testcluster.Node) {
	t.Helper()
	single := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone, Args: append(slices.Clone(n.Args), "--dir", n.Dir())}).Node(0)
	c := single.Client(t)
	for _, key := range []string{"valid", "invalid"} {
		lease, err := c.Do("LEASE", key)
		noError(t, err)
		_, err = c.Do("LEASEFILL", key, fmt.Sprint(lease.([]any)[2]), "VALUE", "v", "EX", "3600", "TAGS", "1", key)
		noError(t, err)
	}
	for _, command := range []string{
		"INVALIDATETAG invalid", "MSET a 1 b 2 counter 100", "RENAME a renamed", "RPUSH list x y", "SET ttl v PXAT " + grownExpireAt,
		"SET expired v PX 1", "PREFIX SET user: QUOTA 10%", "SELECT 5", "SET other db", "SWAPDB 5 7",
	} {
		_, err := c.Do(strings.Fields(command)...)
		noError(t, err)
	}
	expect(t, c, "lib", "FUNCTION", "LOAD", grownLibrary)
	noError(t, single.Stop(time.Minute))
}

func checkStandaloneData(t *testing.T, n *testcluster.Node) {
	t.Helper()
	wantReply(t, n, "MGET a renamed expired valid invalid", "[<nil> 1 <nil> v <nil>]")
	wantReply(t, n, "LRANGE list 0 -1", "[x y]")
	wantReply(t, n, "PEXPIRETIME ttl", grownExpireAt)
	wantReply(t, n, "FCALL answer 0", "yes")
	c := n.Client(t)
	expect(t, c, "OK", "SELECT", "7")
	expect(t, c, "db", "GET", "other")
}

// fileContents returns the files in n's directory that match pattern.
func fileContents(t *testing.T, n *testcluster.Node, pattern string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(n.Dir(), pattern))
	if len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	files := map[string]string{}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		noError(t, err)
		files[path] = string(b)
	}
	return files
}

func wantCheckConfig(t *testing.T, n *testcluster.Node, flags, want string) {
	t.Helper()
	args := slices.Concat([]string{"check-config", "--dir", n.Dir()}, n.Endpoint().Flags(), n.Args, strings.Fields(flags))
	if _, out := tool(t, args...); !strings.Contains(out, want) {
		t.Errorf("check-config %s does not report %q:\n%s", flags, want, out)
	}
}

func TestBootstrapImportsAnEncryptedLogOnce(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	noError(t, os.WriteFile(keys, []byte(strings.Repeat("1", 64)), 0o600))
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, Args: []string{"--appendonly", "yes", "--encryption-key-file", keys}})
	owner, other := c.Node(2), c.Node(0) // without data, the lowest ID would bootstrap
	writeStandalone(t, owner)
	for path, content := range fileContents(t, owner, "appendonlydir/*.incr.log") {
		noError(t, os.WriteFile(path, []byte(content+"torn"), 0o600))
	}
	original := fileContents(t, owner, "appendonlydir/*")
	wantCheckConfig(t, owner, "--appendonly no", "appendonlydir will not be loaded because appendonly is no")
	wantCheckConfig(t, owner, "--join 127.0.0.1 --bootstrap-expect 3", "imported once if this node bootstraps")

	for _, n := range c.Nodes() {
		noError(t, n.Start())
	}
	noError(t, c.Await("the first write", testcluster.Timeout, func(n *testcluster.Node) error {
		length, err := n.Do("SETRANGE", "counter", "0", "9")
		if err == nil && length != int64(3) {
			t.Errorf("%s accepted a write before the import", n.ID)
		}
		return err
	}))
	wantReply(t, other, "DEL b", "1")
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	noError(t, c.VerifyReplicas(testcluster.Timeout))

	c.Kill()
	wantCheckConfig(t, owner, "", "already imported")
	wantCheckConfig(t, owner, "--appendonly no", "this node will restart empty")
	wantCheckConfig(t, owner, "--cluster-enabled no", "will not be loaded in standalone mode")
	noError(t, c.Start())
	checkStandaloneData(t, other)
	wantReply(t, other, "MGET counter b", "[900 <nil>]")
	if rules, err := other.Do("PREFIX", "LIST"); !strings.Contains(fmt.Sprint(rules), "user:") {
		t.Errorf("PREFIX LIST returned %v, %v", rules, err)
	}
	if !maps.Equal(original, fileContents(t, owner, "appendonlydir/*")) {
		t.Error("the import changed the append-only directory")
	}
}

func TestFirstNodeImportsItsSnapshotAndKeepsIt(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	n := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Args: []string{"--save", "3600 1"}}).Node(0)
	writeStandalone(t, n)
	path := filepath.Join(n.Dir(), "dump.rdb")
	original := fileContents(t, n, "dump.rdb")[path]
	wantCheckConfig(t, n, "--cluster-enabled yes", "dump.rdb will be imported when the new cluster first starts")

	noError(t, os.WriteFile(path, []byte(original[:len(original)-20]), 0o600))
	noError(t, n.Start())
	if err := n.Wait(time.Minute); err == nil || !n.Logged("cannot import the standalone data") {
		t.Fatalf("a truncated snapshot did not stop the node: %v\n%s", err, n.Log())
	}
	noError(t, os.WriteFile(path, []byte(original), 0o600))
	wantCheckConfig(t, n, "", "will start over")
	noError(t, n.Start())
	noError(t, n.AwaitReady(testcluster.Timeout))
	checkStandaloneData(t, n)

	wantReply(t, n, "SAVE", "OK")
	wantReply(t, n, "SAVE", "OK")
	if kept := slices.Collect(maps.Values(fileContents(t, n, "dump.rdb.standalone-*"))); !slices.Equal(kept, []string{original}) {
		t.Error("SAVE did not keep exactly the standalone snapshot")
	}
	if _, out := tool(t, "doctor", "--addr", n.Addr()); !strings.Contains(out, "lost if all nodes crash") || strings.Contains(out, "import-rdb") {
		t.Errorf("doctor misreports the data:\n%s", out)
	}
}

func TestImportOfAFullNodeEvictsFromAllPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Args: []string{"--appendonly", "yes", "--replicas", "1", "--maxmemory", "48mb", "--maxmemory-policy", "allkeys-lru"}})
	n, value := c.Node(0), strings.Repeat("v", 4000)
	var log []byte
	for i := range 14000 {
		log = appendCommand(log, "SET", strconv.Itoa(i), value)
	}
	noError(t, os.WriteFile(filepath.Join(n.Dir(), "appendonly.aof"), log, 0o400))
	noError(t, c.Start())
	partitions, err := n.Partitions()
	noError(t, err)
	for p, part := range partitions {
		if part.Keys < 300 { // about 600 fit
			t.Errorf("partition %d kept only %d keys", p, part.Keys)
		}
	}
	wantReply(t, n, "SET k v", "OK")
}

func appendCommand(log []byte, args ...string) []byte {
	log = fmt.Appendf(log, "*%d\r\n", len(args))
	for _, arg := range args {
		log = fmt.Appendf(log, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return log
}

func TestFirstNodeImportsARedisLog(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Args: []string{"--appendonly", "yes", "--replicas", "1"}})
	n := c.Node(0)
	var log []byte
	for _, command := range [][]string{{"MULTI"}, {"SET", "a", "1"}, {"RENAME", "a", "b"}, {"EXEC"}, {"FUNCTION", "LOAD", grownLibrary}} {
		log = appendCommand(log, command...)
	}
	noError(t, os.WriteFile(filepath.Join(n.Dir(), "appendonly.aof"), log, 0o400))
	noError(t, c.Start())
	wantReply(t, n, "MGET a b", "[<nil> 1]")
	wantReply(t, n, "FCALL answer 0", "yes")
}

func TestJoiningNodeLeavesItsDataToImportRDB(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 2, Args: []string{"--appendonly", "yes", "--replicas", "2"}})
	n := c.Node(1)
	writeStandalone(t, n)
	original := fileContents(t, n, "appendonlydir/*")
	wantCheckConfig(t, n, "--join 127.0.0.1", "cached import-rdb")
	noError(t, c.Start())
	wantReply(t, n, "DBSIZE", "0")
	if exit, out := tool(t, "import-rdb", filepath.Join(n.Dir(), "appendonlydir"), "--addr", n.Addr()); exit != 0 {
		t.Fatal(out)
	}
	checkStandaloneData(t, c.Node(0))
	if !n.Logged("cached import-rdb", "appendonlydir") {
		t.Errorf("the log does not explain how to import the data:\n%s", n.Log())
	}
	if !maps.Equal(original, fileContents(t, n, "appendonlydir/*")) {
		t.Error("the append-only directory changed")
	}
}

func TestNewClusterDoesNotImportAClusterNodesSnapshot(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--save", "3600 1", "--replicas", "1"}})
	n := c.Node(0)
	wantReply(t, n, "SET k old", "OK")
	wantReply(t, n, "SAVE", "OK")
	n.Kill()
	for path := range fileContents(t, n, "cluster-*/node.json") {
		noError(t, os.RemoveAll(filepath.Dir(path)))
	}
	wantCheckConfig(t, n, "--cluster-enabled yes", "dump.rdb will not be loaded because a cluster node wrote it")
	noError(t, c.Start())
	wantReply(t, n, "DBSIZE", "0")
}

func TestFirstNodeImportsColocatedKeys(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, partitions := range []string{"auto", "16"} {
		c := testcluster.Prepare(t, testcluster.Options{Nodes: 1, Args: []string{"--appendonly", "yes", "--partitions", partitions, "--colocate", "* !list"}})
		writeStandalone(t, c.Node(0))
		for range 2 { // the second start loads the partitions' snapshots
			noError(t, c.Node(0).Start())
			noError(t, c.Node(0).AwaitReady(testcluster.Timeout))
			checkStandaloneData(t, c.Node(0))
			c.Kill()
		}
	}
}

//go:build unix

package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const oneMember = "cluster-enabled yes\nreplicas 1\npartitions 1\ncluster-write-timeout 60\n"

func startNode(t *testing.T, conf string) *testcluster.Node {
	return testcluster.Run(t, options(t, 1, conf)).Node(0)
}

// expect runs a command whose reply or error must contain want.
func expect(t *testing.T, n *testcluster.Node, want string, args ...string) {
	t.Helper()
	if got := fmt.Sprintln(n.Do(args...)); !strings.Contains(got, want) {
		t.Fatalf("%q returned %swant %s", args, got, want)
	}
}

func expectReload(t *testing.T, n *testcluster.Node, name, value string, applied bool) {
	t.Helper()
	noError(t, edit(n, name, value))
	if refused, err := sighup(n); err != nil || (refused == "") != applied {
		t.Fatalf("SIGHUP with %s %s: %q, %v", name, value, refused, err)
	}
}

func TestReloadAppliesChangesOfARefusedReload(t *testing.T) {
	n := startNode(t, "")
	noError(t, edit(n, "hz", "20"))
	expectReload(t, n, "maxclients", tooManyClients, false)
	expect(t, n, "[hz 10]", "CONFIG", "GET", "hz")
	expectReload(t, n, "maxclients", "100", true)
	expect(t, n, "[hz 20]", "CONFIG", "GET", "hz")
}

func TestReloadComparesWithTheRewrittenFile(t *testing.T) {
	n := startNode(t, "")
	expect(t, n, "OK", "CONFIG", "SET", "hz", "20", "timeout", "600")
	expect(t, n, "OK", "CONFIG", "REWRITE")
	expect(t, n, "OK", "CONFIG", "SET", "timeout", "700")
	expectReload(t, n, "hz", "10", true)
	expect(t, n, "[hz 10 timeout 700]", "CONFIG", "GET", "hz", "timeout")
}

func TestReloadFollowsANewInclude(t *testing.T) {
	n := startNode(t, "")
	file := filepath.Join(n.Dir(), "more.conf")
	noError(t, os.WriteFile(file, []byte("hz 20\n"), 0o600))
	expectReload(t, n, "include", file, true)
	expect(t, n, "[hz 20]", "CONFIG", "GET", "hz")
}

func TestReloadSurvivesADeletedWorkingDirectory(t *testing.T) {
	n := startNode(t, "")
	noError(t, os.RemoveAll(n.Dir()))
	expectReload(t, n, "hz", "20", true)
	expect(t, n, "OK", "CONFIG", "REWRITE")
}

func TestSnapshotDoesNotEmptyAFullNode(t *testing.T) {
	r := &runner{t: t}
	r.client, r.want = r.connect(startNode(t, ""))
	noError(t, r.fill())
	before, err := r.client.Int("DBSIZE")
	noError(t, err)
	_, err = r.client.Do("CONFIG", "SET", "appendonly", "yes")
	noError(t, err)
	for range 30 {
		_, err := r.write(16)
		noError(t, err)
	}
	if after, err := r.client.Int("DBSIZE"); err != nil || after < before/2 {
		t.Errorf("%d of %d keys are left: %v", after, before, err)
	}
}

func TestClusterRefusesValuesThatItCannotApply(t *testing.T) {
	n := startNode(t, oneMember)
	expect(t, n, "UTF-8", "CONFIG", "SET", "requirepass", "\xff")
	expect(t, n, "open file limit", "CONFIG", "SET", "maxclients", tooManyClients)
}

func TestClusterKeepsOutputLimitsOfAllClasses(t *testing.T) {
	suite.Long(t)
	const name = "client-output-buffer-limit"
	n := startNode(t, oneMember)
	expect(t, n, "OK", "CONFIG", "SET", name, "replica 3 2 1")
	expect(t, n, "OK", "CONFIG", "SET", name, "pubsub 6 5 4")
	noError(t, n.Restart())
	expect(t, n, "slave 3 2 1 pubsub 6 5 4", "CONFIG", "GET", name)
}

func TestSettingsResumeWritesAfterAFailedSnapshot(t *testing.T) {
	for name, value := range map[string]string{"stop-writes-on-bgsave-error": "no", "save": ""} {
		n := startNode(t, "save 3600 1\n")
		noError(t, os.Mkdir(filepath.Join(n.Dir(), "dump.rdb"), 0o700))
		expect(t, n, "ERR", "SAVE")
		expect(t, n, "MISCONF", "SET", "k", "v")
		expect(t, n, "OK", "CONFIG", "SET", name, value)
		expect(t, n, "OK", "SET", "k", "v")
	}
}

func TestRewriteKeepsOnlyADirThatHasTheData(t *testing.T) {
	suite.Long(t)
	for conf, want := range map[string]string{"save 3600 1\n": "OK", "appendonly yes\n": "Set dir back", oneMember + "appendonly yes\n": "Set dir back"} {
		dir := t.TempDir()
		n := startNode(t, conf+"enable-protected-configs yes\n")
		expect(t, n, "OK", "CONFIG", "SET", "dir", dir)
		expect(t, n, "OK", "SET", "k", "value")
		expect(t, n, want, "CONFIG", "REWRITE")
		noError(t, n.Restart())
		expect(t, n, "value", "GET", "k")
	}
}

func TestLargestThresholdsRecordNothing(t *testing.T) {
	const largest = "9223372036854775807"
	n := startNode(t, directive("slowlog-log-slower-than", largest)+directive("latency-monitor-threshold", largest))
	expect(t, n, "OK", "SET", "k", "v")
	expect(t, n, "[] <nil>", "SLOWLOG", "GET")
	expect(t, n, "[] <nil>", "LATENCY", "LATEST")
}

func TestLargeValuesSurviveALowerBulkLimit(t *testing.T) {
	for _, conf := range []string{"save 3600 1", "appendonly yes"} {
		t.Run(conf, func(t *testing.T) { checkLowerBulkLimit(t, startNode(t, conf+"\n"), 1) })
	}
}

func TestReplicaResyncsAfterALowerBulkLimit(t *testing.T) {
	suite.Long(t)
	const writes = 20 // enough to compact the Raft log
	checkLowerBulkLimit(t, testcluster.Run(t, options(t, 3, "partitions 1\nmaxmemory 128mb\n")).Node(2), writes)
}

func checkLowerBulkLimit(t *testing.T, n *testcluster.Node, writes int) {
	for range writes {
		expect(t, n, "OK", "SET", "k", strings.Repeat("v", 1_500_000))
	}
	expect(t, n, "1500001", "APPEND", "k", "v")
	expect(t, n, "OK", "CONFIG", "SET", "proto-max-bulk-len", "1mb")
	expect(t, n, "OK", "CONFIG", "REWRITE")
	noError(t, n.Restart())
	expect(t, n, "1500001", "STRLEN", "k")
}

func TestStuckShutdownExitsAtTheDeadline(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	n := startNode(t, "drain-timeout 1h\n")
	expect(t, n, "OK", "CONFIG", "SET", "drain-timeout", "1")

	// A FIFO without a writer blocks the reload, as a stalled file system would.
	noError(t, os.Remove(n.ConfigFile))
	noError(t, syscall.Mkfifo(n.ConfigFile, 0o600))
	noError(t, n.Signal(syscall.SIGHUP))
	noError(t, eventually(func() error {
		if !n.Logged("reloading settings") {
			return fmt.Errorf("%s has not started to reload", n.ID)
		}
		return nil
	}))
	expect(t, n, "config_file", "INFO")

	start := time.Now()
	err := n.Stop(testcluster.Timeout)
	if took := time.Since(start); !strings.Contains(fmt.Sprint(err), "exit status 1") || took < 21*time.Second {
		t.Errorf("the node stopped after %v: %v", took, err)
	}
	if !n.Logged("ERROR", "shutdown deadline exceeded", "configuration reload") || !n.Logged("config.(*Config).Reload") {
		t.Error("the log lacks the stuck step or its stack")
	}
}

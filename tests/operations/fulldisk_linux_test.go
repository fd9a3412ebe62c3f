package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// onSmallDisks starts three nodes with a WAL, each on a file system of 64 MiB.
func onSmallDisks(t *testing.T) *testcluster.Cluster {
	suite.Root(t)
	var mounts []string
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Args: []string{"--appendonly", "yes", "--maxmemory", "256mb", "--evict", "cache:"},
		Setup: func(n *testcluster.Node) error {
			mounts = append(mounts, n.Dir())
			if err := os.MkdirAll(n.Dir(), 0o700); err != nil {
				return err
			}
			return syscall.Mount("tmpfs", n.Dir(), "tmpfs", 0, "size=64m")
		}})
	t.Cleanup(func() {
		for _, dir := range mounts {
			syscall.Unmount(dir, syscall.MNT_DETACH)
		}
	})
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

// awaitReply retries a command until its reply or error contains want.
func awaitReply(t *testing.T, c *testcluster.Cluster, want string, args ...string) {
	t.Helper()
	err := c.Await(args[0]+" replies "+want, testcluster.Timeout, func(n *testcluster.Node) error {
		if got := fmt.Sprint(n.Do(args...)); !strings.Contains(got, want) {
			return fmt.Errorf("the reply is %.100s", got)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestSmallDisksLimitTheCacheAndKeepJobs(t *testing.T) {
	c := onSmallDisks(t)
	page := strings.Repeat("x", 100<<10)
	for i := range 1500 {
		if _, err := c.Node(0).Do("SET", fmt.Sprint("cache:", i), page); err != nil {
			t.Fatalf("page %d: %v", i, err)
		}
	}

	awaitReply(t, c, "OK", "SET", "job", "1")
	err := c.Node(0).AwaitStatus("the disk limits the capacity", testcluster.Timeout, func(s *cluster.Status) bool {
		return s.Capacity != nil && s.Capacity.Disk && s.Nodes[0].Disk.TooSmall() && s.Nodes[0].Disk.Evicts
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFullDisksRestartAndRecoverByDeletion(t *testing.T) {
	c := onSmallDisks(t)
	job := strings.Repeat("x", 100<<10)
	for i := range 50 {
		awaitReply(t, c, "OK", "SET", fmt.Sprint("job:", i), job)
	}
	awaitReply(t, c, "OK", "SET", "kept", "value")

	c.Kill()
	for _, n := range c.Nodes() {
		if os.WriteFile(filepath.Join(n.Dir(), "other"), make([]byte, 64<<20), 0o600) == nil {
			t.Fatal("the disk is not full")
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	awaitReply(t, c, "value", "GET", "kept")
	awaitReply(t, c, "MISCONF", "SET", "new", "1")

	awaitReply(t, c, "OK", "FLUSHALL")
	awaitReply(t, c, "OK", "SET", "new", "1")
}

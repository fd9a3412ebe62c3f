package operations

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// onSmallDisks starts three nodes with a WAL, each on a file system of 64 MiB.
func onSmallDisks(t *testing.T) *testcluster.Cluster { return onDisks(t, "64m") }

func onDisks(t *testing.T, size string) *testcluster.Cluster {
	suite.Root(t)
	var mounts []string
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Args: []string{"--appendonly", "yes", "--maxmemory", "256mb", "--evict", "cache:"},
		Setup: func(n *testcluster.Node) error {
			mounts = append(mounts, n.Dir())
			if err := os.MkdirAll(n.Dir(), 0o700); err != nil {
				return err
			}
			return syscall.Mount("tmpfs", n.Dir(), "tmpfs", 0, "size="+size)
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

// reserveOwner is the user who may fill the reserved blocks of ext4, which is usually root.
const reserveOwner = 57001

// onImages starts three nodes with a WAL, each on a file system image. They cannot use the reserved blocks.
func onImages(t *testing.T, size, mkfs, mountOptions string) *testcluster.Cluster {
	suite.Root(t)
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Args: []string{"--appendonly", "yes", "--maxmemory", "64mb"}})
	for _, n := range c.Nodes() {
		script := `mkdir -p "$0" && truncate -s "$1" "$0.img" && $2 "$0.img" && mount -o "$3" "$0.img" "$0"`
		if out, err := exec.Command("sh", "-c", script, n.Dir(), size, mkfs, mountOptions).CombinedOutput(); err != nil {
			t.Skipf("cannot mount an image: %s", out)
		}
		t.Cleanup(func() { syscall.Unmount(n.Dir(), syscall.MNT_DETACH) })
		n.Wrap = func(argv []string) []string {
			return append([]string{"setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource"}, argv...)
		}
	}
	noError(t, c.Start())
	return c
}

// fillDisk takes all space on a node's disk, including the reserved blocks. It returns the file's path.
func fillDisk(t *testing.T, n *testcluster.Node) string {
	f, err := os.Create(filepath.Join(n.Dir(), "other"))
	noError(t, err)
	defer f.Close()

	fill := exec.Command("head", "-c", "1G", "/dev/zero")
	fill.Stdout, fill.Dir = f, "/"
	fill.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: reserveOwner, Gid: reserveOwner}}
	if err := fill.Run(); !errors.As(err, new(*exec.ExitError)) {
		t.Fatalf("the disk is not full: %v", err)
	}
	return f.Name()
}

// checkFullDisksServeReads restarts a cluster on full disks twice, calls whileFull, and then frees the space.
func checkFullDisksServeReads(t *testing.T, c *testcluster.Cluster, whileFull func()) {
	awaitReply(t, c, "OK", "SET", "kept", "value")
	noError(t, c.AwaitSettled(testcluster.Timeout))
	noError(t, c.Await("the recovery space is allocated", testcluster.Timeout, func(n *testcluster.Node) error {
		s, err := n.Status()
		if err == nil && s.Nodes[n.Index].Disk.Available == 0 {
			err = errors.New("the disk has not been measured")
		}
		return err
	}))
	c.Kill()
	var others []string
	for _, n := range c.Nodes() {
		others = append(others, fillDisk(t, n))
	}

	for range 2 {
		c.Kill()
		for _, n := range c.Nodes() {
			noError(t, n.Start())
		}
		awaitReply(t, c, "value", "GET", "kept")
	}
	whileFull()

	for i, n := range c.Nodes() {
		if aside, _ := filepath.Glob(filepath.Join(n.Dir(), "*", "*.was*")); len(aside) > 0 {
			t.Errorf("intact files were set aside: %q", aside)
		}
		noError(t, os.Remove(others[i]))
	}
	awaitReply(t, c, "OK", "SET", "new", "1")
	awaitReply(t, c, "value", "GET", "kept")
}

func TestDisksThatRootHasFilledServeReads(t *testing.T) {
	c := onImages(t, "64M", "mkfs.ext4 -q -b 4096 -m 25", fmt.Sprintf("loop,resuid=%d,resgid=%[1]d", reserveOwner))
	checkFullDisksServeReads(t, c, func() {
		noError(t, c.Node(0).AwaitStatus("the status names the cause", testcluster.Timeout, func(s *cluster.Status) bool {
			problems := fmt.Sprint(s.Problems)
			return strings.Contains(problems, "reserve of root") && !strings.Contains(problems, "delete keys")
		}))

		// By now the nodes know that their disks have failed, and they must still elect leaders.
		for _, n := range c.Nodes() {
			n.Kill()
			noError(t, n.Start())
			awaitReply(t, c, "value", "GET", "kept")
		}
	})
}

func TestFullBtrfsDisksServeReads(t *testing.T) {
	if suite.Nightly(0, 1) == 0 {
		t.Skip("it writes 750 MB, and runs only with NIGHTLY=1")
	}
	checkFullDisksServeReads(t, onImages(t, "256M", "mkfs.btrfs -q", "loop"), func() {})
}

func TestRestartOnOneCrowdedDiskEvictsNothing(t *testing.T) {
	c := onDisks(t, "512m")
	n, crowded := c.Node(0), c.Node(2)
	storePages(t, n, 0, 600)

	noError(t, crowded.Stop(testcluster.Timeout))
	noError(t, syscall.Mount("", crowded.Dir(), "", syscall.MS_REMOUNT, "size=128m"))
	noError(t, crowded.Start())
	storePages(t, n, 600, 850) // more than 30 % of the smaller disk
	noError(t, n.AwaitStatus("the status names the disk", testcluster.Timeout, func(s *cluster.Status) bool {
		return strings.Contains(fmt.Sprint(s.Problems), "node "+crowded.ID+" does without some replicas, because its disk")
	}))
	wantReply(t, n, "DBSIZE", "850")

	noError(t, syscall.Mount("", crowded.Dir(), "", syscall.MS_REMOUNT, "size=512m"))
	noError(t, c.AwaitHealthy(testcluster.Timeout))
}

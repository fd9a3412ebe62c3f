package watch_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// smallDisk is a folder on a file system of its own.
func smallDisk(t *testing.T, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skipf("no file system can be mounted here: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

// TestAFullDiskHarmsOneNode fills the disk of one of three nodes: it says so and leads
// nothing, the others serve on, and once there is room it comes back by itself.
func TestAFullDiskHarmsOneNode(t *testing.T) {
	suite.Root(t)
	all := nodetest.Trio(t, cluster.Options{Durable: true, DeadAfter: time.Minute, NodeID: "small", Dir: smallDisk(t, "size=8m")})
	nodetest.Fill(t, all)
	small, ballast := all[0], filepath.Join(all[0].Opts.Dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 16<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	const name = "while it is full"
	nodetest.Eventually(t, 30*time.Second, "it leads nothing and says why", func() string {
		for p := range 16 {
			nodetest.Add(t, all, p, name)
		}
		for p := range 16 {
			if small.Leads(p) != 0 {
				return "it leads a partition"
			}
		}
		if ready, why := small.Ready(); ready || !strings.Contains(why, "cannot write the WAL") {
			return "it is ready, or says " + why
		}
		return ""
	})
	told := false
	for _, p := range all[1].Status(t.Context()).Problems {
		told = told || strings.Contains(p.What, "node small cannot write its WAL") && strings.Contains(p.Remedy, "free up disk space")
	}
	if !told {
		t.Errorf("the status of another tells nothing of it: %+v", all[1].Status(t.Context()).Problems)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, 30*time.Second, "it is back", nodetest.Formed(3, all...))
	nodetest.CheckKept(t, all, 1)
}

package watch_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/watch"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

func TestLeadersStayWhileMostDisksFail(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Durable: true, DeadAfter: time.Minute})
		nodetest.Eventually(t, 30*time.Second, "balanced leaders", func() string {
			for _, n := range all {
				if n.Figures().Led < 5 {
					return n.ID() + " leads too few partitions"
				}
			}
			return ""
		})
		terms := func() (list []uint64) {
			for _, n := range all {
				for p := range 16 {
					list = append(list, n.Leads(p))
				}
			}
			return list
		}
		time.Sleep(2 * time.Second) // the last transfers end
		synctest.Wait()             // no probe is running
		before := terms()
		for _, n := range all[1:] { // a directory in place of the reserve fails every probe
			path := filepath.Join(n.Proc.Identity().Dir(), "reserve")
			if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(watch.ProbeDiskEvery + watch.DiskErrorAfter + 3*time.Second)
		if all[1].Watch.MayLead() || all[2].Watch.MayLead() {
			t.Fatal("a node has not noticed its failed disk")
		}
		if after := terms(); !slices.Equal(after, before) {
			t.Errorf("leaders changed: the terms were %v and are %v", before, after)
		}
	})
}

// TestANodeIsNotReadyFromTheFirstFailedWrite: it is no part of a majority then, so no other node may be
// restarted. The node itself looks at its disk only once a second.
func TestANodeIsNotReadyFromTheFirstFailedWrite(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		disk := simdisk.New()
		a := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a", Dir: t.TempDir(), Durable: true, Sync: "always", LogFS: disk}))
		all := []*nodetest.Peer{a}
		for _, id := range []string{"b", "c"} {
			all = append(all, nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: id, Dir: t.TempDir(), Durable: true, Join: []string{a.Addr()}})))
		}
		whyNot := func() string { _, why := a.Ready(); return why }
		nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		nodetest.Eventually(t, 10*time.Second, "ready", whyNot)
		p := slices.IndexFunc(a.Topology().Partitions, func(p cluster.Partition) bool { return p.Leader != a.ID() })

		time.Sleep(alarm.UntilNext(watch.WatchDiskEvery) + 10*time.Millisecond)
		disk.FailAt(1, simdisk.Error)
		nodetest.Add(t, all, p, "key")
		time.Sleep(100 * time.Millisecond)
		if why := whyNot(); !disk.Failed() || !strings.Contains(why, "cannot write the WAL") {
			t.Errorf("a write has failed: %t; the node is not ready, since %q", disk.Failed(), why)
		}
		nodetest.Eventually(t, 2*watch.WatchDiskEvery, "ready again", whyNot)
	})
}

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/dirlist"
	"github.com/cachedserver/cached/internal/test/suite"
)

// cutPower stops nodes without warning, and restarts them on rebooted machines.
func cutPower(t *testing.T, nodes []*peer, outage time.Duration) {
	t.Helper()
	for _, n := range nodes {
		n.Close()
	}
	time.Sleep(outage)
	rebooted(t, nodes, strconv.FormatInt(time.Now().UnixNano(), 10))
}

// oldWALsRemoved is a condition for eventually.
func oldWALsRemoved(all []*peer) func() string {
	return func() string {
		for _, n := range all {
			if dirs, err := dirlist.Match(n.opts.Dir, recoverableDir, ""); len(dirs) > 0 || err != nil {
				return fmt.Sprintf("node %s has %v (%v)", n.ID(), dirs, err)
			}
		}
		return ""
	}
}

func TestPowerCutsKeepSyncedData(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		for _, reset := range []bool{false, true} {
			t.Run(fmt.Sprintf("replicas %d, reset %v", replicas, reset), func(t *testing.T) {
				if replicas > 1 || reset {
					suite.Long(t)
				}
				virtual(t, func(t *testing.T) {
					all := trio(t, fast(Options{Durable: true, BootID: "first", Replicas: replicas, ResetOnLoss: reset, DeadAfter: time.Minute}))
					for round, victims := range [][]*peer{all[2:], all[:2], all} {
						fill(t, all)
						cutPower(t, victims, 3*time.Second)
						eventually(t, time.Minute, "the cluster recovers", formed(replicas, all...))
						checkKept(t, all, round+1)
					}
					eventually(t, time.Minute, "the old WALs are removed", oldWALsRemoved(all))
				})
			})
		}
	}
}

// TestPowerCutsDuringRecoveryKeepSyncedData cuts the power before the nodes have rejoined, and then
// whenever the metadata has begun a new epoch.
func TestPowerCutsDuringRecoveryKeepSyncedData(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, BootID: "first", DeadAfter: time.Minute}))
		fill(t, all)
		for range 7 { // more than a node has names for old WALs
			cutPower(t, all, time.Second)
		}
		for epoch := uint64(2); epoch <= 4; epoch++ {
			begun := func(n *peer) bool { return n.metadata.isMember() && n.Meta().Partitions[0].Epoch >= epoch }
			for end := time.Now().Add(time.Minute); !slices.ContainsFunc(all, begun); time.Sleep(reconcileDelay / 4) {
				if time.Now().After(end) {
					t.Fatalf("epoch %d did not begin", epoch)
				}
			}
			cutPower(t, all, time.Second)
		}
		eventually(t, time.Minute, "the cluster recovers", formed(3, all...))
		checkKept(t, all, 1)
		eventually(t, time.Minute, "the old WALs are removed", oldWALsRemoved(all))
	})
}

// TestTornTailIsCutAfterAPowerCut corrupts an unsynced record that has intact records behind it.
func TestTornTailIsCutAfterAPowerCut(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := []*peer{start(t, fast(Options{Durable: true, BootID: "first", Dir: t.TempDir(), NodeID: "a"}))}
		eventually(t, 20*time.Second, "one node", formed(1, all...))
		fill(t, all)
		_, synced := all[0].replicas.currentWAL().End()
		fill(t, all)
		all[0].Close()
		segments, err := dirlist.Match(filepath.Join(all[0].opts.Dir, "wal", "log"), "", ".wal")
		if err != nil || len(segments) != 1 {
			t.Fatal(segments, err)
		}
		data, err := os.ReadFile(segments[0])
		if err != nil {
			t.Fatal(err)
		}
		data[synced+12] ^= 0xff
		if err := os.WriteFile(segments[0], data, 0o600); err != nil {
			t.Fatal(err)
		}
		rebooted(t, all, "second")
		eventually(t, time.Minute, "the node recovers", formed(1, all...))
		checkKept(t, all, 1)
	})
}

func TestRebootAfterGracefulShutdownKeepsTheReplicas(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := []*peer{start(t, fast(Options{Durable: true, BootID: "first", Dir: t.TempDir(), NodeID: "a"}))}
		eventually(t, 20*time.Second, "one node", formed(1, all...))
		fill(t, all)
		if err := all[0].Drain(context.Background()); err != nil {
			t.Fatal(err)
		}
		cutPower(t, all, time.Second)
		eventually(t, time.Minute, "the node restarts", formed(1, all...))
		checkKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("%d partitions were recreated", len(lost))
		}
	})
}

func TestStatusNamesTheNodeWhoseCopyIsAwaited(t *testing.T) {
	g := statusAfterFailures(placedState(t, protocolVersion, 1, 0, 0, 0), 1)
	g.state.Nodes["n0"].Lineage++
	g.judgeAwaitedCopies()
	if p := g.out.Problems; len(p) != 1 || !p[0].Down || !strings.Contains(p[0].What, "waiting for node n0") || !strings.HasPrefix(p[0].Remedy, "start n0 if it is not running;") {
		t.Errorf("status reports %+v", p)
	}
}

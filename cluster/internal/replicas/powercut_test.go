package replicas_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/internal/dirlist"
	"github.com/cachedserver/cached/internal/test/suite"
)

// cutPower stops nodes without warning, and restarts them on rebooted machines.
func cutPower(t *testing.T, nodes []*nodetest.Peer, outage time.Duration) {
	t.Helper()
	for _, n := range nodes {
		n.Close()
	}
	time.Sleep(outage)
	rebooted(t, nodes, strconv.FormatInt(time.Now().UnixNano(), 10))
}

// oldWALsRemoved is a condition for eventually.
func oldWALsRemoved(all []*nodetest.Peer) func() string {
	return func() string {
		for _, n := range all {
			if dirs, err := dirlist.Match(n.Opts.Dir, replicas.RecoverableDir, ""); len(dirs) > 0 || err != nil {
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
				nodetest.Virtual(t, func(t *testing.T) {
					all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "first", Replicas: replicas, ResetOnLoss: reset, DeadAfter: time.Minute}))
					for round, victims := range [][]*nodetest.Peer{all[2:], all[:2], all} {
						nodetest.Fill(t, all)
						cutPower(t, victims, 3*time.Second)
						nodetest.Eventually(t, time.Minute, "the cluster recovers", nodetest.Formed(replicas, all...))
						nodetest.CheckKept(t, all, round+1)
					}
					nodetest.Eventually(t, time.Minute, "the old WALs are removed", oldWALsRemoved(all))
				})
			})
		}
	}
}

// TestPowerCutsDuringRecoveryKeepSyncedData cuts the power before the nodes have rejoined, and then
// whenever the metadata has begun a new epoch.
func TestPowerCutsDuringRecoveryKeepSyncedData(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "first", DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		for range 7 { // more than a node has names for old WALs
			cutPower(t, all, time.Second)
		}
		for epoch := uint64(2); epoch <= 4; epoch++ {
			begun := func(n *nodetest.Peer) bool { return n.Metadata.IsMember() && n.Meta().Partitions[0].Epoch >= epoch }
			for end := time.Now().Add(time.Minute); !slices.ContainsFunc(all, begun); time.Sleep(local.ReconcileDelay / 4) {
				if time.Now().After(end) {
					t.Fatalf("epoch %d did not begin", epoch)
				}
			}
			cutPower(t, all, time.Second)
		}
		nodetest.Eventually(t, time.Minute, "the cluster recovers", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
		nodetest.Eventually(t, time.Minute, "the old WALs are removed", oldWALsRemoved(all))
	})
}

// TestTornTailIsCutAfterAPowerCut corrupts an unsynced record that has intact records behind it.
func TestTornTailIsCutAfterAPowerCut(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := []*nodetest.Peer{nodetest.Start(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "first", Dir: t.TempDir(), NodeID: "a"}))}
		nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, all...))
		nodetest.Fill(t, all)
		_, synced := all[0].Replicas.WAL().End()
		nodetest.Fill(t, all)
		all[0].Close()
		segments, err := dirlist.Match(filepath.Join(all[0].Opts.Dir, "wal", "log"), "", ".wal")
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
		nodetest.Eventually(t, time.Minute, "the node recovers", nodetest.Formed(1, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

func TestRebootAfterGracefulShutdownKeepsTheReplicas(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := []*nodetest.Peer{nodetest.Start(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "first", Dir: t.TempDir(), NodeID: "a"}))}
		nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, all...))
		nodetest.Fill(t, all)
		if err := all[0].Drain(context.Background()); err != nil {
			t.Fatal(err)
		}
		cutPower(t, all, time.Second)
		nodetest.Eventually(t, time.Minute, "the node restarts", nodetest.Formed(1, all...))
		nodetest.CheckKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("%d partitions were recreated", len(lost))
		}
	})
}

package replicas_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/internal/test/suite"
)

func hasReplica(n *nodetest.Peer) func() string {
	return func() string {
		if !n.Replicas.Hosts(0) {
			return "partition 0 is not open"
		}
		return ""
	}
}

func TestSavedClusterRestartsOldestNodeFirst(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		nodetest.SaveAndStop(t, all[0])
		nodetest.Increment(t, all[1:])
		nodetest.SaveAndStop(t, all[1:]...)

		// A start without a majority must not use up the files, however it ends.
		nodetest.RestartAll(t, all[1:2])
		time.Sleep(time.Second)
		nodetest.StopWithoutSaving(all[1])
		nodetest.RestartAll(t, all[1:2])
		nodetest.SaveAndStop(t, all[1])

		nodetest.RestartAll(t, all[:2])
		nodetest.WantCounter(t, all[:2], 2)
		nodetest.Increment(t, all[:2])
		nodetest.RestartAll(t, all[2:])
		nodetest.Eventually(t, time.Minute, "all nodes are back", nodetest.Formed(3, all...))
		nodetest.WantCounter(t, all, 3)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions were recreated: %+v", lost)
		}
	})
}

func TestSavedReplicasAreLoadedOnlyOnce(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		nodetest.SaveAndStop(t, all...)
		copies := t.TempDir()
		for _, n := range all {
			if err := os.CopyFS(filepath.Join(copies, n.ID()), os.DirFS(n.Replicas.SavedPath(""))); err != nil {
				t.Fatal(err)
			}
		}
		nodetest.RestartAll(t, all)
		nodetest.Eventually(t, time.Minute, "all nodes are back", nodetest.Formed(3, all...))
		nodetest.Increment(t, all)
		nodetest.WantCounter(t, all, 2)
		nodetest.StopWithoutSaving(all...)
		for _, n := range all { // CopyFS fails if the files still exist
			if err := os.CopyFS(n.Replicas.SavedPath(""), os.DirFS(filepath.Join(copies, n.ID()))); err != nil {
				t.Fatal(err)
			}
		}
		nodetest.RestartAll(t, all)
		nodetest.WantCounter(t, all, 0)
	})
}

func TestOutdatedSaveWaitsForTheOperatorAfterTheOthersCrash(t *testing.T) {
	for keep, want := range map[bool]int{true: 1, false: 0} {
		t.Run(fmt.Sprint("keep=", keep), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.SavingTrio(t, cluster.Options{})
				time.Sleep(time.Second) // every follower receives the write
				if err := all[0].RecoverSaved(t.Context(), keep); err == nil {
					t.Error("RecoverSaved succeeded in a healthy cluster")
				}
				nodetest.SaveAndStop(t, all[0])
				nodetest.Increment(t, all[1:])
				nodetest.StopWithoutSaving(all[1:]...)
				nodetest.RestartAll(t, all)
				time.Sleep(5 * time.Second)
				nodetest.SaveAndStop(t, all[0]) // the copy survives another restart
				nodetest.RestartAll(t, all[:1])
				time.Sleep(5 * time.Second)
				if index := all[0].Applied(0); index != 0 {
					t.Errorf("Applied = %d, which allows follower reads of the outdated replica", index)
				}
				if st := all[1].Status(t.Context()); st.Led != 0 || st.Problems[0].Remedy != status.SavedRemedy {
					t.Fatal(nodetest.DescribeStatus(st))
				}
				if err := all[1].RecoverSaved(t.Context(), keep); err != nil {
					t.Fatal(err)
				}
				nodetest.Eventually(t, time.Minute, "all replicas are back", nodetest.Formed(3, all...))
				nodetest.WantCounter(t, all, want)
			})
		})
	}
}

func TestOperatorCanRecoverFromOneSavedNode(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		time.Sleep(time.Second) // every follower receives the write
		nodetest.SaveAndStop(t, all[0])
		nodetest.StopWithoutSaving(all[1:]...)
		nodetest.RestartAll(t, all[:2])
		nodetest.Eventually(t, time.Minute, "the saved replica is open", hasReplica(all[0]))
		nodetest.StopWithoutSaving(all[1])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := all[0].Recover(ctx, []cluster.NodeID{"b", "c"}); err != nil {
			t.Fatal(err)
		}
		nodetest.WantCounter(t, all[:1], 1)
	})
}

func TestCorruptSavedReplicaResyncs(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		nodetest.SaveAndStop(t, all...)
		was := all[0].Meta().Partitions[0].Find("a").Generation
		if err := errors.Join(os.Truncate(all[0].Replicas.SavedFile(0), 100), os.Remove(all[0].Replicas.SavedFile(1))); err != nil {
			t.Fatal(err)
		}
		nodetest.RestartAll(t, all)
		nodetest.Eventually(t, time.Minute, "all nodes are back", nodetest.Formed(3, all...))
		nodetest.WantCounter(t, all, 1)
		if all[0].Meta().Partitions[0].Find("a").Generation == was {
			t.Error("the replica lost its state but kept its generation")
		}
	})
}

func TestSavedReplicasMoveIntoANewWAL(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		nodetest.SaveAndStop(t, all...)
		for _, n := range all {
			n.Opts.Durable = true
		}
		nodetest.RestartAll(t, all[:1]) // creates the WAL, but has no majority
		nodetest.StopWithoutSaving(all[0])
		for want := 1; want <= 2; want++ {
			nodetest.RestartAll(t, all)
			nodetest.Eventually(t, time.Minute, "all nodes are back", nodetest.Formed(3, all...))
			nodetest.WantCounter(t, all, want)
			nodetest.Increment(t, all)
			nodetest.StopWithoutSaving(all...)
		}
	})
}

func TestSaveIsRetriedAndEncrypted(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		keys := &atrest.Ring{}
		keys.Use(keysOf(t, newKey))
		all := []*nodetest.Peer{nodetest.Start(t, cluster.Options{NodeID: "a", Dir: t.TempDir(), Partitions: nodetest.SavedPartitions, Keys: keys})}
		a := all[0]
		nodetest.Increment(t, all)
		if err := os.WriteFile(a.Replicas.SavedPath(""), nil, 0o600); err != nil { // blocks the directory
			t.Fatal(err)
		}
		time.AfterFunc(time.Minute, func() { os.Remove(a.Replicas.SavedPath("")) })
		if err := a.SaveAndClose(true); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(a.Replicas.SavedFile(0)); err != nil || bytes.Contains(b, []byte("counter")) {
			t.Fatalf("the file is unreadable or unencrypted: %v", err)
		}
		keyless := a.Opts
		keyless.Keys = nil
		if _, err := cluster.New(keyless); !errors.Is(err, atrest.ErrKey) {
			t.Fatalf("start without the key: %v", err)
		}
		nodetest.RestartAll(t, all)
		nodetest.WantCounter(t, all, 1)
	})
}

func TestRecoverSavedWorksAsSoonAsStatusAdvisesIt(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.SavingTrio(t, cluster.Options{})
		time.Sleep(time.Second) // every follower receives the write
		nodetest.SaveAndStop(t, all[0])
		nodetest.StopWithoutSaving(all[1:]...)
		nodetest.RestartAll(t, all)
		last := all[2] // reaches the others before it has rejoined
		advised := func(p cluster.Problem) bool { return p.Remedy == status.SavedRemedy }
		for begun := time.Now(); !slices.ContainsFunc(last.Status(t.Context()).Problems, advised); time.Sleep(time.Millisecond) {
			if time.Since(begun) > 5*time.Second {
				t.Fatal(nodetest.DescribeStatus(last.Status(t.Context())))
			}
		}
		if err := last.RecoverSaved(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, time.Minute, "all replicas are back", nodetest.Formed(3, all...))
		nodetest.WantCounter(t, all, 1)
	})
}

// stopByDefault stops a node as SIGTERM does with the default settings.
func stopByDefault(t *testing.T, n *nodetest.Peer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	n.Drain(ctx) //nolint:errcheck // it times out if a quorum depends on the node
	if n.Redundant() {
		nodetest.StopWithoutSaving(n)
	} else {
		nodetest.SaveAndStop(t, n)
	}
}

func TestOptionalSaveOnAMinorityNeedsNoOperator(t *testing.T) {
	for name, x := range map[string]struct {
		stop func(t *testing.T, all []*nodetest.Peer)
		want int // 0 if the saved copy must be discarded
	}{
		"stop, crash, stop": {want: 2, stop: func(t *testing.T, all []*nodetest.Peer) {
			stopByDefault(t, all[0])
			nodetest.Increment(t, all[1:])
			nodetest.StopWithoutSaving(all[1])
			stopByDefault(t, all[2])
		}},
		"two crash, one stops": {stop: func(t *testing.T, all []*nodetest.Peer) {
			nodetest.StopWithoutSaving(all[:2]...)
			stopByDefault(t, all[2])
		}},
		"two crash after a full stop": {stop: func(t *testing.T, all []*nodetest.Peer) {
			nodetest.SaveAndStop(t, all...)
			nodetest.RestartAll(t, all[:2])
			nodetest.Increment(t, all[:2])
			nodetest.StopWithoutSaving(all[:2]...)
		}},
		"writes after the save": {stop: func(t *testing.T, all []*nodetest.Peer) {
			nodetest.SaveAndStop(t, all[2])
			nodetest.Increment(t, all[:2])
			nodetest.StopWithoutSaving(all[:2]...)
		}},
		"writes after the save, by a node that had stopped and resumed": {stop: func(t *testing.T, all []*nodetest.Peer) {
			if err := all[0].Drain(t.Context()); err != nil {
				t.Fatal(err)
			}
			nodetest.SaveAndStop(t, all[0], all[2])
			nodetest.RestartAll(t, all[:1])
			nodetest.Increment(t, all[:2])
			nodetest.StopWithoutSaving(all[:2]...)
		}},
		"outdated copy is saved again": {stop: func(t *testing.T, all []*nodetest.Peer) {
			nodetest.SaveAndStop(t, all[2])
			nodetest.Increment(t, all[:2])
			nodetest.StopWithoutSaving(all[:2]...)
			nodetest.RestartAll(t, all[1:])
			nodetest.Eventually(t, time.Minute, "the saved replica is open", hasReplica(all[2]))
			time.Sleep(5 * time.Second) // it learns that b's replicas are dead
			nodetest.SaveAndStop(t, all[2])
			nodetest.StopWithoutSaving(all[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.SavingTrio(t, cluster.Options{OptionalSave: true})
				time.Sleep(time.Second) // every follower receives the write
				x.stop(t, all)
				nodetest.RestartAll(t, all)
				nodetest.Eventually(t, time.Minute, "all replicas are back", nodetest.Formed(3, all...))
				nodetest.WantCounter(t, all, x.want)
				lost := all[0].Meta().Lost
				if len(lost) != nodetest.SavedPartitions || strings.Contains(lost[0].Why, "discarded") != (x.want == 0) {
					t.Errorf("the recovery was recorded as %+v", lost)
				}
			})
		})
	}
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/test/suite"
)

const savedPartitions = 2

// savingTrio starts three nodes and writes once to each partition.
func savingTrio(t *testing.T, o Options) []*peer {
	t.Helper()
	o.Partitions, o.DeadAfter = savedPartitions, time.Hour
	all := trio(t, fast(o))
	eventually(t, time.Minute, "three metadata voters", func() string {
		if slices.ContainsFunc(all, func(n *peer) bool { return n.metadata.voters() < 3 }) {
			return "a node sees fewer"
		}
		return ""
	})
	increment(t, all)
	return all
}

func increment(t *testing.T, all []*peer) {
	t.Helper()
	for p := range savedPartitions {
		add(t, all, p, "counter")
	}
}

func wantCounter(t *testing.T, all []*peer, want int) {
	t.Helper()
	for p := range savedPartitions {
		if got := read(t, all, p, "counter"); got != want {
			t.Fatalf("partition %d: counter = %d, want %d", p, got, want)
		}
	}
}

func saveAndStop(t *testing.T, nodes ...*peer) {
	t.Helper()
	for _, n := range nodes {
		if err := n.SaveAndClose(false); err != nil {
			t.Fatal(err)
		}
	}
}

func stopWithoutSaving(nodes ...*peer) {
	for _, n := range nodes {
		n.Close()
	}
}

func hasReplica(n *peer) func() string {
	return func() string {
		if n.replicas.replicaOf(0) == nil {
			return "partition 0 is not open"
		}
		return ""
	}
}

func TestSavedClusterRestartsOldestNodeFirst(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		saveAndStop(t, all[0])
		increment(t, all[1:])
		saveAndStop(t, all[1:]...)

		// A start without a majority must not use up the files, however it ends.
		restartAll(t, all[1:2])
		time.Sleep(time.Second)
		stopWithoutSaving(all[1])
		restartAll(t, all[1:2])
		saveAndStop(t, all[1])

		restartAll(t, all[:2])
		wantCounter(t, all[:2], 2)
		increment(t, all[:2])
		restartAll(t, all[2:])
		eventually(t, time.Minute, "all nodes are back", formed(3, all...))
		wantCounter(t, all, 3)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions were recreated: %+v", lost)
		}
	})
}

func TestSavedReplicasAreLoadedOnlyOnce(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		saveAndStop(t, all...)
		copies := t.TempDir()
		for _, n := range all {
			if err := os.CopyFS(filepath.Join(copies, n.ID()), os.DirFS(n.replicas.savedPath(""))); err != nil {
				t.Fatal(err)
			}
		}
		restartAll(t, all)
		eventually(t, time.Minute, "all nodes are back", formed(3, all...))
		increment(t, all)
		wantCounter(t, all, 2)
		stopWithoutSaving(all...)
		for _, n := range all { // CopyFS fails if the files still exist
			if err := os.CopyFS(n.replicas.savedPath(""), os.DirFS(filepath.Join(copies, n.ID()))); err != nil {
				t.Fatal(err)
			}
		}
		restartAll(t, all)
		wantCounter(t, all, 0)
	})
}

func TestOutdatedSaveWaitsForTheOperatorAfterTheOthersCrash(t *testing.T) {
	for keep, want := range map[bool]int{true: 1, false: 0} {
		t.Run(fmt.Sprint("keep=", keep), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				all := savingTrio(t, Options{})
				time.Sleep(time.Second) // every follower receives the write
				if err := all[0].RecoverSaved(t.Context(), keep); err == nil {
					t.Error("RecoverSaved succeeded in a healthy cluster")
				}
				saveAndStop(t, all[0])
				increment(t, all[1:])
				stopWithoutSaving(all[1:]...)
				restartAll(t, all)
				time.Sleep(5 * time.Second)
				saveAndStop(t, all[0]) // the copy survives another restart
				restartAll(t, all[:1])
				time.Sleep(5 * time.Second)
				if index := all[0].Applied(0); index != 0 {
					t.Errorf("Applied = %d, which allows follower reads of the outdated replica", index)
				}
				if st := all[1].Status(t.Context()); st.Led != 0 || st.Problems[0].Remedy != savedRemedy {
					t.Fatal(describeStatus(st))
				}
				if err := all[1].RecoverSaved(t.Context(), keep); err != nil {
					t.Fatal(err)
				}
				eventually(t, time.Minute, "all replicas are back", formed(3, all...))
				wantCounter(t, all, want)
			})
		})
	}
}

func TestOperatorCanRecoverFromOneSavedNode(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		time.Sleep(time.Second) // every follower receives the write
		saveAndStop(t, all[0])
		stopWithoutSaving(all[1:]...)
		restartAll(t, all[:2])
		eventually(t, time.Minute, "the saved replica is open", hasReplica(all[0]))
		stopWithoutSaving(all[1])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := all[0].Recover(ctx, []NodeID{"b", "c"}); err != nil {
			t.Fatal(err)
		}
		wantCounter(t, all[:1], 1)
	})
}

func TestCorruptSavedReplicaResyncs(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		saveAndStop(t, all...)
		was := all[0].Meta().Partitions[0].Find("a").Generation
		m := savedManifest{SavedBy: all[0].Incarnation()}
		if err := errors.Join(os.Truncate(all[0].replicas.savedPath(m.fileName(0)), 100), os.Remove(all[0].replicas.savedPath(m.fileName(1)))); err != nil {
			t.Fatal(err)
		}
		restartAll(t, all)
		eventually(t, time.Minute, "all nodes are back", formed(3, all...))
		wantCounter(t, all, 1)
		if all[0].Meta().Partitions[0].Find("a").Generation == was {
			t.Error("the replica lost its state but kept its generation")
		}
	})
}

func TestSavedReplicasMoveIntoANewWAL(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		saveAndStop(t, all...)
		for _, n := range all {
			n.opts.Durable = true
		}
		restartAll(t, all[:1]) // creates the WAL, but has no majority
		stopWithoutSaving(all[0])
		for want := 1; want <= 2; want++ {
			restartAll(t, all)
			eventually(t, time.Minute, "all nodes are back", formed(3, all...))
			wantCounter(t, all, want)
			increment(t, all)
			stopWithoutSaving(all...)
		}
	})
}

func TestSaveIsRetriedAndEncrypted(t *testing.T) {
	virtual(t, func(t *testing.T) {
		keys := &atrest.Ring{}
		keys.Use(keysOf(t, newKey))
		all := []*peer{start(t, Options{NodeID: "a", Dir: t.TempDir(), Partitions: savedPartitions, Keys: keys})}
		a := all[0]
		increment(t, all)
		if err := os.WriteFile(a.replicas.savedPath(""), nil, 0o600); err != nil { // blocks the directory
			t.Fatal(err)
		}
		time.AfterFunc(time.Minute, func() { os.Remove(a.replicas.savedPath("")) })
		if err := a.SaveAndClose(true); err != nil {
			t.Fatal(err)
		}
		m := savedManifest{SavedBy: a.Incarnation()}
		if b, err := os.ReadFile(a.replicas.savedPath(m.fileName(0))); err != nil || bytes.Contains(b, []byte("counter")) {
			t.Fatalf("the file is unreadable or unencrypted: %v", err)
		}
		keyless := a.opts
		keyless.Keys = nil
		if _, err := New(keyless); !errors.Is(err, atrest.ErrKey) {
			t.Fatalf("start without the key: %v", err)
		}
		restartAll(t, all)
		wantCounter(t, all, 1)
	})
}

func TestRecoverSavedWorksAsSoonAsStatusAdvisesIt(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := savingTrio(t, Options{})
		time.Sleep(time.Second) // every follower receives the write
		saveAndStop(t, all[0])
		stopWithoutSaving(all[1:]...)
		restartAll(t, all)
		last := all[2] // reaches the others before it has rejoined
		advised := func(p Problem) bool { return p.Remedy == savedRemedy }
		for begun := time.Now(); !slices.ContainsFunc(last.Status(t.Context()).Problems, advised); time.Sleep(time.Millisecond) {
			if time.Since(begun) > 5*time.Second {
				t.Fatal(describeStatus(last.Status(t.Context())))
			}
		}
		if err := last.RecoverSaved(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Minute, "all replicas are back", formed(3, all...))
		wantCounter(t, all, 1)
	})
}

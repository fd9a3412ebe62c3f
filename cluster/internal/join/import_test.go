package join_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
)

// loadCounter returns a load function for Import that sets the counter name to 1 in every partition.
func loadCounter(n *nodetest.Peer, name string) func() error {
	return func() error {
		for p := range n.Opts.Partitions {
			n.Toy.Apply(p, 0, 0, []byte(name+"\x00"))
		}
		return nil
	}
}

// interruptImport runs an import that stops after it has loaded the counter "stale".
func interruptImport(t *testing.T, n *nodetest.Peer) {
	t.Helper()
	interrupted := errors.New("interrupted")
	_, err := n.Import(t.Context(), func() error { return errors.Join(loadCounter(n, "stale")(), interrupted) })
	if !errors.Is(err, interrupted) {
		t.Fatalf("Import returned %v, want the error of its load function", err)
	}
}

func TestInterruptedImportStartsOverAndFinishesOnce(t *testing.T) {
	for _, tt := range []struct{ durable, seeded bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := []*nodetest.Peer{nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a", Dir: t.TempDir(), Partitions: 2, HasData: true, Durable: tt.durable}))}
				n := all[0]
				restart := func(want cluster.ImportState) {
					n.Close()
					if m, _ := cluster.MemberIn(n.Opts.Dir); m.Import != want {
						t.Errorf("the directory reports import state %q, want %q", m.Import, want)
					}
					nodetest.RestartAll(t, all)
					n = all[0]
				}
				interruptImport(t, n)
				if tt.seeded {
					if err := n.Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.SeedPartitions, ID: n.ID(), Generation: n.Incarnation()}); err != nil {
						t.Fatal(err)
					}
					nodetest.Read(t, all, 0, "stale")
				}

				restart(cluster.ImportPending)
				time.Sleep(5 * time.Second) // long enough for the planner to recreate partitions, if it were allowed to
				if imported, err := n.Import(t.Context(), loadCounter(n, "fresh")); !imported || err != nil {
					t.Fatalf("Import returned %v, %v", imported, err)
				}
				for p := range n.Opts.Partitions {
					if stale, fresh := nodetest.Read(t, all, p, "stale"), nodetest.Read(t, all, p, "fresh"); stale != 0 || fresh != 1 {
						t.Errorf("partition %d has stale=%d and fresh=%d, want 0 and 1", p, stale, fresh)
					}
				}
				nodetest.Add(t, all, 0, "fresh")

				restart(cluster.ImportDone)
				if imported, err := n.Import(t.Context(), func() error { return errors.New("loaded twice") }); !imported || err != nil {
					t.Fatalf("Import returned %v, %v", imported, err)
				}
				if tt.durable && nodetest.Read(t, all, 0, "fresh") != 2 {
					t.Error("the restart lost the imported value or the write after it")
				}
			})
		})
	}
}

func TestRemovingTheImporterCancelsTheImport(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a", Partitions: 2, HasData: true}))
		interruptImport(t, a)
		b := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "b", Partitions: 2, Join: []string{a.Addr()}}))
		c := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "c", Partitions: 2, Join: []string{a.Addr()}}))
		time.Sleep(10 * time.Second)
		a.Close()
		time.Sleep(10 * time.Second)
		if state := b.Status(t.Context()).State; state != "down" || !b.Meta().Importing() {
			t.Fatalf("the cluster is %s and does not wait for the importer", state)
		}
		if err := b.Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: "a"}); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, time.Minute, "the cluster starts empty", nodetest.Formed(2, b, c))
	})
}

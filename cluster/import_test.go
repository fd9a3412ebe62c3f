package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// loadCounter returns a load function for Import that sets the counter name to 1 in every partition.
func loadCounter(n *peer, name string) func() error {
	return func() error {
		for p := range n.opts.Partitions {
			n.toy.Apply(p, 0, 0, []byte(name+"\x00"))
		}
		return nil
	}
}

// interruptImport runs an import that stops after it has loaded the counter "stale".
func interruptImport(t *testing.T, n *peer) {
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
			virtual(t, func(t *testing.T) {
				all := []*peer{start(t, fast(Options{NodeID: "a", Dir: t.TempDir(), Partitions: 2, HasData: true, Durable: tt.durable}))}
				n := all[0]
				restart := func(want ImportState) {
					n.Close()
					if m, _ := MemberIn(n.opts.Dir); m.Import != want {
						t.Errorf("the directory reports import state %q, want %q", m.Import, want)
					}
					restartAll(t, all)
					n = all[0]
				}
				interruptImport(t, n)
				if tt.seeded {
					if err := n.metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.SeedPartitions, ID: n.ID(), Generation: n.Incarnation()}); err != nil {
						t.Fatal(err)
					}
					read(t, all, 0, "stale")
				}

				restart(ImportPending)
				time.Sleep(5 * time.Second) // long enough for the planner to recreate partitions, if it were allowed to
				if imported, err := n.Import(t.Context(), loadCounter(n, "fresh")); !imported || err != nil {
					t.Fatalf("Import returned %v, %v", imported, err)
				}
				for p := range n.opts.Partitions {
					if stale, fresh := read(t, all, p, "stale"), read(t, all, p, "fresh"); stale != 0 || fresh != 1 {
						t.Errorf("partition %d has stale=%d and fresh=%d, want 0 and 1", p, stale, fresh)
					}
				}
				add(t, all, 0, "fresh")

				restart(ImportDone)
				if imported, err := n.Import(t.Context(), func() error { return errors.New("loaded twice") }); !imported || err != nil {
					t.Fatalf("Import returned %v, %v", imported, err)
				}
				if tt.durable && read(t, all, 0, "fresh") != 2 {
					t.Error("the restart lost the imported value or the write after it")
				}
			})
		})
	}
}

func TestRemovingTheImporterCancelsTheImport(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, fast(Options{NodeID: "a", Partitions: 2, HasData: true}))
		interruptImport(t, a)
		b := start(t, fast(Options{NodeID: "b", Partitions: 2, Join: []string{a.Addr()}}))
		c := start(t, fast(Options{NodeID: "c", Partitions: 2, Join: []string{a.Addr()}}))
		time.Sleep(10 * time.Second)
		a.Close()
		time.Sleep(10 * time.Second)
		if state := b.Status(t.Context()).State; state != statusDown || !b.Meta().Importing() {
			t.Fatalf("the cluster is %s and does not wait for the importer", state)
		}
		if err := b.metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: "a"}); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Minute, "the cluster starts empty", formed(2, b, c))
	})
}

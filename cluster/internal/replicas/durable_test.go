package replicas_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAllRestartDurable: with a disk all that was acknowledged is there again.
func TestAllRestartDurable(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, Sync: "always"}))
		nodetest.Fill(t, all)
		for _, n := range all {
			n.Close()
		}
		nodetest.RestartAll(t, all)
		nodetest.Eventually(t, 30*time.Second, "all are back", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions are told to be lost: %+v", lost)
		}
	})
}

// TestDiskGoneIsNoDisk: a node whose logs are gone is a new lineage: it counts
// for nothing until it is filled.
func TestDiskGoneIsNoDisk(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		all[2].Close()
		if err := os.RemoveAll(filepath.Join(all[2].Opts.Dir, datadir.WALDir)); err != nil {
			t.Fatal(err)
		}
		was := all[2].Proc.Lineage()
		all[2] = nodetest.Again(t, all[2], all[0])
		if all[2].Proc.Lineage() == was {
			t.Error("the lineage goes on without its data")
		}
		nodetest.Eventually(t, 20*time.Second, "c is back", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

// TestALogIsTrustedAsItWasWritten: after a restart of the machine it counts how the log was
// synced, not how it is going to be.
func TestALogIsTrustedAsItWasWritten(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		for _, x := range []struct {
			was, live, now string
			old, kept      bool
		}{
			{was: "everysec", now: "always"},
			{was: "always", now: "everysec", kept: true},
			{was: "no", live: "always", now: "no", kept: true},
			{was: "always", live: "everysec", now: "always"},
			{was: "always", now: "always", old: true}, // it does not say how it was written
		} {
			a := nodetest.Start(t, cluster.Options{Durable: true, Sync: x.was, Dir: t.TempDir(), NodeID: "a", BootID: "one"})
			if x.live != "" {
				if err := a.SetSync(x.live); err != nil {
					t.Fatal(err)
				}
			}
			a.Close()
			if x.old {
				if err := a.Replicas.Mark(false); err != nil {
					t.Fatal(err)
				}
			}
			o := a.Opts
			o.Sync, o.BootID = x.now, "two"
			b := nodetest.Start(t, o)
			if kept := b.Proc.Lineage() == a.Proc.Lineage(); kept != x.kept {
				t.Errorf("%+v: trusted %v", x, kept)
			}
			b.Close()
		}
	})
}

func TestStartOverLogsWhatHappenedToTheWAL(t *testing.T) {
	var out bytes.Buffer
	n := nodetest.Assemble(t, cluster.Options{Machine: nodetest.NewToy(), Durable: true, Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&out, nil))})
	if strings.Contains(out.String(), "WAL is") {
		t.Fatalf("first start: log: %s", &out)
	}
	if err := n.Replicas.StartOver("corrupt", true); err != nil || !strings.Contains(out.String(), "moved aside") {
		t.Fatalf("corrupt WAL: %v, log: %s", err, &out)
	}
	out.Reset()
	if err := os.RemoveAll(filepath.Join(n.Proc.Identity().Dir(), datadir.WALDir)); err != nil {
		t.Fatal(err)
	}
	err := n.Replicas.StartOver("deleted", true)
	if log := out.String(); err != nil || !strings.Contains(log, "WAL is missing") || strings.Contains(log, "moved") {
		t.Errorf("missing WAL: %v, log: %s", err, log)
	}
}

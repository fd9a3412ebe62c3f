package cluster

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/internal/test/suite"
)

// restartAll starts closed nodes again at their ports.
func restartAll(t *testing.T, all []*peer) {
	t.Helper()
	for i, n := range all {
		o := n.opts
		o.Join = nil
		_, port, _ := net.SplitHostPort(n.Addr())
		o.BusPort, _ = strconv.Atoi(port)
		all[i] = start(t, o)
	}
}

// TestAllRestartDurable: with a disk all that was acknowledged is there again.
func TestAllRestartDurable(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, Sync: "always"}))
		fill(t, all)
		for _, n := range all {
			n.Close()
		}
		restartAll(t, all)
		eventually(t, 30*time.Second, "all are back", formed(3, all...))
		checkKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions are told to be lost: %+v", lost)
		}
	})
}

// TestDiskGoneIsNoDisk: a node whose logs are gone is a new lineage: it counts
// for nothing until it is filled.
func TestDiskGoneIsNoDisk(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, DeadAfter: time.Minute}))
		fill(t, all)
		all[2].Close()
		if err := os.RemoveAll(filepath.Join(all[2].opts.Dir, datadir.WALDir)); err != nil {
			t.Fatal(err)
		}
		was := all[2].proc.Lineage()
		all[2] = again(t, all[2], all[0])
		if all[2].proc.Lineage() == was {
			t.Error("the lineage goes on without its data")
		}
		eventually(t, 20*time.Second, "c is back", formed(3, all...))
		checkKept(t, all, 1)
	})
}

// TestALogIsTrustedAsItWasWritten: after a restart of the machine it counts how the log was
// synced, not how it is going to be.
func TestALogIsTrustedAsItWasWritten(t *testing.T) {
	virtual(t, func(t *testing.T) {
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
			a := start(t, Options{Durable: true, Sync: x.was, Dir: t.TempDir(), NodeID: "a", BootID: "one"})
			if x.live != "" {
				if err := a.SetSync(x.live); err != nil {
					t.Fatal(err)
				}
			}
			a.Close()
			if x.old {
				if err := a.replicas.mark(false); err != nil {
					t.Fatal(err)
				}
			}
			o := a.opts
			o.Sync, o.BootID = x.now, "two"
			b := start(t, o)
			if kept := b.proc.Lineage() == a.proc.Lineage(); kept != x.kept {
				t.Errorf("%+v: trusted %v", x, kept)
			}
			b.Close()
		}
	})
}

package cluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// rebooted starts closed nodes again, on machines that were restarted meanwhile.
func rebooted(t *testing.T, all []*peer, boot string) {
	t.Helper()
	for _, n := range all {
		n.opts.BootID = boot
	}
	restartAll(t, all)
}

// TestAllMachinesRestarted: not all that was answered was synced, so all replicas come
// back as new ones; the most complete of the old logs is continued from, and that is told.
func TestAllMachinesRestarted(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, BootID: "one", DeadAfter: time.Minute}))
		fill(t, all)
		all[2].Close()
		fill(t, all[:2]) // c's log ends before that
		for _, n := range all {
			n.Close()
		}
		rebooted(t, all, "two")
		eventually(t, 60*time.Second, "all are back", formed(3, all...))
		checkKept(t, all, 2)
		lost := all[0].Meta().Lost
		if len(lost) != 16 {
			t.Errorf("%d partitions are told to be recreated", len(lost))
		}
		for _, l := range lost {
			if l.Epoch != 2 || l.From == "" || l.From == "c" {
				t.Errorf("partition %d goes on from %q in epoch %d", l.Partition, l.From, l.Epoch)
			}
		}
		eventually(t, 10*time.Second, "nothing is left of the recoverable logs", func() string {
			for _, n := range all {
				if _, err := os.Stat(filepath.Join(n.opts.Dir, recoverableDir)); err == nil {
					return "node " + n.ID() + " has some"
				}
			}
			return ""
		})
		fill(t, all)
		for _, n := range all {
			n.Close()
		}
		restartAll(t, all) // the processes alone
		eventually(t, 60*time.Second, "all are back again", formed(3, all...))
		checkKept(t, all, 3)
		if got := len(all[0].Meta().Lost); got != 16 {
			t.Errorf("%d partitions are told to be recreated after a restart of the processes", got)
		}
	})
}

// TestOneMachineRestarted: others have the data, so what is on its disk counts for nothing.
func TestOneMachineRestarted(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, BootID: "one", DeadAfter: time.Minute}))
		fill(t, all)
		was := all[2].proc.Lineage()
		all[2].Close()
		all[2].opts.BootID = "two"
		all[2] = again(t, all[2], all[0])
		if all[2].proc.Lineage() == was {
			t.Error("the lineage goes on")
		}
		eventually(t, 30*time.Second, "c is back", formed(3, all...))
		checkKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions were recreated: %+v", lost)
		}
	})
}

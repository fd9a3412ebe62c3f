package replicas_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/internal/test/suite"
)

// rebooted starts closed nodes again, on machines that were restarted meanwhile.
func rebooted(t *testing.T, all []*nodetest.Peer, boot string) {
	t.Helper()
	for _, n := range all {
		n.Opts.BootID = boot
	}
	nodetest.RestartAll(t, all)
}

// TestAllMachinesRestarted: not all that was answered was synced, so all replicas come
// back as new ones; the most complete of the old logs is continued from, and that is told.
func TestAllMachinesRestarted(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "one", DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		all[2].Close()
		nodetest.Fill(t, all[:2]) // c's log ends before that
		for _, n := range all {
			n.Close()
		}
		rebooted(t, all, "two")
		nodetest.Eventually(t, 60*time.Second, "all are back", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 2)
		lost := all[0].Meta().Lost
		if len(lost) != 16 {
			t.Errorf("%d partitions are told to be recreated", len(lost))
		}
		for _, l := range lost {
			if l.Epoch != 2 || l.From == "" || l.From == "c" {
				t.Errorf("partition %d goes on from %q in epoch %d", l.Partition, l.From, l.Epoch)
			}
		}
		nodetest.Eventually(t, 10*time.Second, "nothing is left of the recoverable logs", func() string {
			for _, n := range all {
				if _, err := os.Stat(filepath.Join(n.Opts.Dir, replicas.RecoverableDir)); err == nil {
					return "node " + n.ID() + " has some"
				}
			}
			return ""
		})
		nodetest.Fill(t, all)
		for _, n := range all {
			n.Close()
		}
		nodetest.RestartAll(t, all) // the processes alone
		nodetest.Eventually(t, 60*time.Second, "all are back again", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 3)
		if got := len(all[0].Meta().Lost); got != 16 {
			t.Errorf("%d partitions are told to be recreated after a restart of the processes", got)
		}
	})
}

// TestOneMachineRestarted: others have the data, so what is on its disk counts for nothing.
func TestOneMachineRestarted(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "one", DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		was := all[2].Proc.Lineage()
		all[2].Close()
		all[2].Opts.BootID = "two"
		all[2] = nodetest.Again(t, all[2], all[0])
		if all[2].Proc.Lineage() == was {
			t.Error("the lineage goes on")
		}
		nodetest.Eventually(t, 30*time.Second, "c is back", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
		if lost := all[0].Meta().Lost; len(lost) > 0 {
			t.Errorf("partitions were recreated: %+v", lost)
		}
	})
}

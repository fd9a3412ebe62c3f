package group_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

const resyncTime = 3300 * time.Millisecond

// timedMachine's snapshots report their progress.
type timedMachine struct{ group.Machine }

type timedSnapshot struct {
	group.Snapshot
	began time.Time
}

func (m timedMachine) Snapshot() (group.Snapshot, error) {
	s, err := m.Machine.Snapshot()
	return timedSnapshot{s, time.Now()}, err
}

func (s timedSnapshot) Progress() float64 {
	return min(time.Since(s.began).Seconds()/resyncTime.Seconds(), 1)
}

func TestWritesContinueDuringAResync(t *testing.T) {
	t.Run("Disk", func(t *testing.T) { writeDuringResync(t, group.SpillDir(t), 20*time.Millisecond) })
	t.Run("NoDisk", func(t *testing.T) { writeDuringResync(t, filepath.Join(t.TempDir(), "missing"), 500*time.Millisecond) })
}

func writeDuringResync(t *testing.T, dir string, longestWait time.Duration) {
	bubble(t, func(t *testing.T, l *lab) {
		const writes = 1000 // eight times what the log holds
		l.budget = 256 << 10
		for _, n := range abc {
			r := l.open(n, 1, ids(abc...), func(o *group.Options) { o.SpillDir, o.Machine = dir, timedMachine{o.Machine} })
			r.machine.slow = resyncTime / 33 // for each 32 KiB
		}
		lead := l.leader(l.all)
		l.must(l.all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		l.write(lead, 0, 20, 10)
		time.Sleep(time.Second)
		d := l.open("d", 1, nil)
		if _, err := lead.AddLearner(context.Background(), d.id, 0); err != nil {
			t.Fatal(err)
		}
		for i := range writes {
			if took := l.write(lead, i, i+1, 1000); took > longestWait || lead.LogBytes() > l.budget/2 {
				t.Fatalf("write %d took %v, and the log has %d bytes", i, took, lead.LogBytes())
			}
			time.Sleep(4 * time.Millisecond)
		}
		l.eventually("the replica has every write", 5*time.Second, func() bool { return d.hasAll(writes) })
		if n := lead.machine.taken.Load(); n != 1 {
			t.Errorf("the resync took %d snapshots", n)
		}
	})
}

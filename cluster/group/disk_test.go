package group_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/test/suite"
)

// disks are the WALs of nodes, which outlive their processes.
type disks struct {
	t    *testing.T
	dirs map[string]string
	open map[string]*wal.WAL
}

func newDisks(t *testing.T) *disks {
	d := &disks{t: t, dirs: map[string]string{}, open: map[string]*wal.WAL{}}
	for _, n := range []string{"a", "b", "c", "d"} {
		d.dirs[n] = t.TempDir()
	}
	return d
}

// on gives a replica its node's disk, opened anew.
func (d *disks) on(node string) func(*group.Options) {
	if w := d.open[node]; w != nil {
		_ = w.Close()
	}
	w, err := wal.Open(wal.Options{Dir: d.dirs[node], Segment: 256 << 10})
	if err != nil {
		d.t.Fatal(err)
	}
	d.open[node] = w
	k := wal.Key{Group: 1, Generation: 1}
	return func(o *group.Options) {
		o.Disk = &group.Disk{Log: w.Store(k), Stable: w.Store(k), Snapshots: w.Snapshots(k), SnapshotBytes: 64 << 10}
	}
}

func (d *disks) close() {
	for _, w := range d.open {
		_ = w.Close()
	}
}

// TestAllNodesLosePower stops every node at once, again and again: what was
// acknowledged is there. Real time, since files are real.
func TestAllNodesLosePower(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	l, d := newLab(t, sim.Options{}), newDisks(t)
	l.timings = group.Timings{Heartbeat: 150 * time.Millisecond}
	defer d.close()
	defer l.close()
	written := 0
	for range 3 {
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), d.on(n)))
		}
		lead := l.leader(all)
		for i := range written {
			if got, err := lead.read(fmt.Sprint("w", i), true); err != nil || got == "" {
				t.Fatalf("write %d of %d is gone: %v", i, written, err)
			}
		}
		for range 300 {
			l.must(all, op{Kind: "set", Key: fmt.Sprint("w", written), Value: strings.Repeat("x", 500)})
			written++
		}
		for _, r := range all {
			r.machine.check(t)
			r.kill()
		}
	}
	if size := d.open["a"].Size(); size > 1<<20 {
		t.Errorf("%d bytes of log for %d of data", size, written*500)
	}
}

// TestADurableReplicaIsFilled: a new node gets a snapshot into a file, and comes back with it.
func TestADurableReplicaIsFilled(t *testing.T) {
	suite.Extended(t)
	l, d := newLab(t, sim.Options{}), newDisks(t)
	l.timings = group.Timings{Heartbeat: 150 * time.Millisecond}
	defer d.close()
	defer l.close()
	var all []*replica
	for _, n := range abc {
		all = append(all, l.open(n, 1, ids(abc...), d.on(n)))
	}
	for i := range 500 {
		l.must(all, op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", 500)})
	}
	lead := l.leader(all)
	l.eventually("the log is cut", 5*time.Second, func() bool {
		first, _ := d.open[lead.node].Store(wal.Key{Group: 1, Generation: 1}).FirstIndex()
		return first > 1
	})
	r := l.open("d", 1, nil, d.on("d"))
	l.join(lead, r)
	l.eventually("filled", 5*time.Second, func() bool { return r.hasAll(500) })
	r.kill()
	r = l.open("d", 1, nil, d.on("d"))
	l.eventually("filled from its own disk", 5*time.Second, func() bool { return r.hasAll(500) })
}

func TestForceConfigurationKeepsTheSurvivorsData(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b")
		lead := l.leader(all)
		for i := range 100 {
			l.must(all, op{Kind: "set", Key: fmt.Sprint("w", i), Value: "x"})
		}
		survivor := others(all, lead)[0]
		lead.kill()
		time.Sleep(3 * time.Second)
		if survivor.Readable() {
			t.Fatal("one of two leads")
		}
		if term, index := survivor.End(); term != survivor.Term() || index != survivor.Last() {
			t.Fatalf("the end is %d in %d", index, term)
		}
		if err := survivor.ForceConfiguration([]group.ServerID{"x"}); !errors.Is(err, group.ErrStep) {
			t.Fatal(err)
		}
		if err := survivor.ForceConfiguration([]group.ServerID{survivor.id}); err != nil {
			t.Fatal(err)
		}
		l.leader([]*replica{survivor})
		if !survivor.hasAll(100) {
			t.Fatal("something is lost")
		}
		if c := survivor.Configuration(); len(c.Servers) != 1 {
			t.Fatalf("%+v", c)
		}
		next := l.open(lead.node, 2, nil)
		l.join(survivor, next)
		l.must([]*replica{survivor}, op{Kind: "set", Key: "w100", Value: "y"})
		l.eventually("the new one has all", 5*time.Second, func() bool { return next.hasAll(101) })
		if c := next.Latest(); len(c.Servers) != 2 || c.Index == 0 {
			t.Fatalf("%+v", c)
		}
	})
}

func TestNewDurableReplicaGetsASnapshotInsteadOfTheWholeLog(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 32 << 10
		onDisk := func(o *group.Options) {
			store := raft.NewInmemStore()
			o.Disk = &group.Disk{Log: store, Stable: store, Snapshots: raft.NewInmemSnapshotStore(), SnapshotBytes: 1 << 30}
		}
		all := []*replica{l.open("a", 1, ids("a"), onDisk)}
		for i := range 100 {
			l.must(all, op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", 1000)})
		}
		learner := l.open("b", 1, nil, onDisk)
		if _, err := all[0].AddLearner(within(t, time.Minute), learner.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the resync", time.Minute, func() bool { return learner.hasAll(100) })
		if all[0].machine.taken.Load() == 0 {
			t.Error("the learner replayed the log from its first entry")
		}
	})
}

func TestLeaderAppliesALargeEntryBeforeItsSnapshot(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		var all []*replica
		for _, node := range abc {
			all = append(all, l.open(node, 1, ids(abc...), func(o *group.Options) {
				store := raft.NewInmemStore()
				o.Disk = &group.Disk{Log: store, Stable: store, Snapshots: raft.NewInmemSnapshotStore(), SnapshotBytes: 64 << 10}
			}))
		}
		lead := l.leader(all)
		l.expressed(lead)
		before := lead.machine.taken.Load()
		for _, r := range others(all, lead) {
			l.sim.Pause(r.node)
		}
		large := op{ID: l.operations.Add(1), Kind: "set", Key: "k", Value: strings.Repeat("x", 128<<10)}
		if err := lead.Propose(large.encode(), func(error) {}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Millisecond)
		if lead.machine.taken.Load() != before {
			t.Error("the snapshot did not wait for the commit")
		}
		for _, r := range others(all, lead) {
			l.sim.Resume(r.node)
		}
		l.eventually("the snapshot", 500*time.Millisecond, func() bool { return lead.machine.taken.Load() > before })
	})
}

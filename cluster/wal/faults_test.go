package wal_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

// replica is what a log was told to keep for one replica, and said that it keeps.
type replica struct {
	key      wal.Key
	first    uint64            // entries before it may be gone
	last     uint64            // acknowledged
	data     map[uint64]string // by index, with the term
	values   map[string]string // acknowledged
	tried    map[string]string // the last that was not
	snapshot uint64            // acknowledged
}

// keeper runs a history on a log, on a disk that fails once.
type keeper struct {
	t        *testing.T
	disk     *simdisk.Disk
	sync     wal.Sync
	keys     *atrest.Ring
	wal      *wal.WAL
	replicas []*replica
}

func (k *keeper) open() {
	w, err := wal.Open(wal.Options{Dir: "log", FS: k.disk, Sync: k.sync, Keys: k.keys, Segment: 2 << 10, AfterPowerLoss: k.sync == wal.EverySecond})
	if err != nil {
		k.t.Fatalf("the log does not open: %v\n%s", err, k.disk)
	}
	k.wal = w
}

func (k *keeper) close() {
	if k.wal != nil {
		_ = k.wal.Close() // it may have no disk any more
		k.wal = nil
	}
}

func (r *replica) text(index, term uint64) string {
	return fmt.Sprintf("%d in %d: %s", index, term, strings.Repeat("x", int(index%7)*20))
}

func (k *keeper) store(r *replica, index, term uint64, n int) error {
	var entries []*raft.Log
	for i := range uint64(n) {
		entries = append(entries, &raft.Log{Index: index + i, Term: term, Data: []byte(r.text(index+i, term))})
	}
	if err := k.wal.Store(r.key).StoreLogs(entries); err != nil {
		return err
	}
	if k.sync == wal.EverySecond { // only a sync acknowledges the entries
		synctest.Wait() // for a rotation
		if err := k.wal.Flush(); err != nil {
			return err
		}
	}
	for _, e := range entries {
		r.data[e.Index] = string(e.Data)
	}
	r.last = index + uint64(n) - 1
	if last, _ := k.wal.Store(r.key).LastIndex(); last != r.last {
		k.t.Fatalf("entries up to %d were stored; the log ends at %d", r.last, last)
	}
	return nil
}

func (k *keeper) set(r *replica, name, value string) error {
	r.tried[name] = value
	if err := k.wal.Store(r.key).Set([]byte(name), []byte(value)); err != nil {
		return err
	}
	r.values[name] = value
	return nil
}

// cut deletes the end of the log.
func (k *keeper) cut(r *replica, from uint64) error {
	r.last = min(r.last, from-1) // from here on they may be gone
	return k.wal.Store(r.key).DeleteRange(from, from+100)
}

// snapshot writes one of all entries, and drops them but for two.
func (k *keeper) snapshot(r *replica) error {
	last := r.last
	sink, err := k.wal.Snapshots(r.key).Create(1, last, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(sink, "state of %d", last); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	r.snapshot, r.first = last, last-1
	return k.wal.Store(r.key).DeleteRange(1, last-2)
}

// history is what is done, step by step; each step may be done again if it fails.
func (k *keeper) history() (steps []func() error) {
	do := func(f func() error) { steps = append(steps, f) }
	for round := range uint64(5) {
		for _, r := range k.replicas {
			at, term := round*10+1, round+1
			do(func() error { return k.set(r, "CurrentTerm", fmt.Sprintf("%04d", term)) })
			do(func() error { return k.set(r, "vote", fmt.Sprintf("%04d", term)) })
			n := 13
			do(func() error { n--; return k.store(r, at, term, n) }) // one less if it is done again
			do(func() error { return k.cut(r, at+10) })
			if round%2 == 1 {
				do(func() error { return k.snapshot(r) })
			}
		}
	}
	return steps
}

// check compares what the log has with what it promised.
func (k *keeper) check(what string) {
	k.t.Helper()
	for _, r := range k.replicas {
		s := k.wal.Store(r.key)
		for i := r.first; i <= r.last && r.last > 0; i++ {
			var e raft.Log
			if err := s.GetLog(i, &e); err != nil || string(e.Data) != r.data[i] {
				k.t.Fatalf("%s: entry %d of %v is %q, %v; it was acknowledged as %q\n%s", what, i, r.key, e.Data, err, r.data[i], k.disk)
			}
		}
		for _, name := range []string{"CurrentTerm", "vote"} {
			got, err := s.Get([]byte(name))
			if string(got) != r.values[name] && string(got) != r.tried[name] || string(got) < r.values[name] {
				k.t.Fatalf("%s: %s of %v is %q, %v; acknowledged was %q", what, name, r.key, got, err, r.values[name])
			}
			if err == nil {
				r.values[name] = string(got) // who was told of it may count on it
			}
		}
		k.checkSnapshot(what, r)
	}
}

func (k *keeper) checkSnapshot(what string, r *replica) {
	k.t.Helper()
	all := k.wal.Snapshots(r.key)
	metas, err := all.List()
	if err != nil || len(metas) == 0 && r.snapshot > 0 || len(metas) > 0 && metas[0].Index < r.snapshot {
		k.t.Fatalf("%s: snapshots of %v are %+v, %v; acknowledged was one of %d", what, r.key, metas, err, r.snapshot)
	}
	if len(metas) == 0 {
		return
	}
	_, f, err := all.Open(metas[0].ID)
	if err != nil {
		k.t.Fatalf("%s: %v", what, err)
	}
	defer f.Close()
	if b, err := io.ReadAll(f); err != nil || string(b) != fmt.Sprintf("state of %d", metas[0].Index) {
		k.t.Fatalf("%s: the snapshot of %d holds %q, %v", what, metas[0].Index, b, err)
	}
}

// crash has the process end, and the next one find what it left.
func (k *keeper) crash(machine bool, some *rand.Rand) {
	left := k.disk.Crash(machine, some) // before Close, which syncs
	k.close()
	k.disk = left
	k.open()
}

// end of a process or a machine, and what it does to the disk.
type end struct {
	name    string
	sync    wal.Sync
	fault   simdisk.Fault
	machine bool
	torn    bool
	keys    *atrest.Ring
}

// TestEachChangeOfTheDiskMayFail runs a history as often as it changes the disk, and has
// another change fail each time, in each way. Nothing that was acknowledged is lost, a step
// that failed succeeds when it is done again, and the log always opens.
func TestEachChangeOfTheDiskMayFail(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, e := range []end{
		{name: "an error, then power is lost", fault: simdisk.Error, machine: true},
		{name: "the disk is full, then power is lost", fault: simdisk.Full, machine: true},
		{name: "the process ends", sync: wal.Never, fault: simdisk.Stop},
		{name: "everysec, an error, then power is lost", sync: wal.EverySecond, fault: simdisk.Error, machine: true},
		{name: "everysec, the disk is full", sync: wal.EverySecond, fault: simdisk.Full, machine: true},
		{name: "everysec, power is lost", sync: wal.EverySecond, fault: simdisk.Stop, machine: true, torn: true},
		{name: "power is lost", fault: simdisk.Stop, machine: true},
		{name: "power is lost in the middle of writes", fault: simdisk.Stop, machine: true, torn: true},
		{name: "power is lost in the middle of encrypted writes", fault: simdisk.Stop, machine: true, torn: true, keys: someKeys(t)},
		{name: "an error in encrypted writes, then power is lost", fault: simdisk.Error, machine: true, keys: someKeys(t)},
	} {
		if e.keys != nil && !e.torn && !suite.IsLong() {
			continue
		}
		t.Run(e.name, func(t *testing.T) {
			n := 1
			for failed := true; failed && !t.Failed(); n += suite.Rounds(3, 1) { // odd: every other one crashes as well
				synctest.Test(t, func(t *testing.T) { failed = runWithFault(t, e, n) })
			}
			if n < 100 {
				t.Errorf("the history changed the disk %d times", n)
			}
		})
	}
}

func someKeys(t *testing.T) *atrest.Ring {
	k, err := atrest.ParseKeys(strings.Repeat("1", 64))
	if err != nil {
		t.Fatal(err)
	}
	r := &atrest.Ring{}
	r.Use(k)
	return r
}

func runWithFault(t *testing.T, e end, n int) (failed bool) {
	k := &keeper{t: t, disk: simdisk.New(), sync: e.sync, keys: e.keys}
	for g := range uint64(2) {
		k.replicas = append(k.replicas, &replica{key: wal.Key{Group: g, Generation: 1}, first: 1, data: map[uint64]string{}, values: map[string]string{}, tried: map[string]string{}})
	}
	k.open()
	defer k.close()
	k.disk.FailAt(n, e.fault)
	var some *rand.Rand
	if e.torn {
		some = rand.New(rand.NewPCG(uint64(n), 1))
	}
	for i, step := range k.history() {
		err := step()
		synctest.Wait() // for the compaction
		if err != nil {
			failed = true
			k.recoverFrom(e, err, some)
			k.check(fmt.Sprintf("change %d failed in step %d (%v)", n, i, err))
			if n%2 == 0 {
				k.crash(e.machine, some)
				k.check(fmt.Sprintf("after a crash, change %d having failed in step %d", n, i))
			}
			if err := step(); err != nil {
				t.Fatalf("change %d failed in step %d; done again: %v", n, i, err)
			}
		}
	}
	failed = failed || k.disk.Failed()
	k.check(fmt.Sprintf("change %d failed, at the end", n))
	k.crash(e.machine, some)
	k.check(fmt.Sprintf("change %d failed, after the end", n))
	return failed
}

func (k *keeper) recoverFrom(e end, err error, some *rand.Rand) {
	k.t.Helper()
	want := map[simdisk.Fault]error{simdisk.Error: syscall.EIO, simdisk.Full: syscall.ENOSPC, simdisk.Stop: simdisk.ErrStopped}[e.fault]
	if !errors.Is(err, want) {
		k.t.Fatalf("a step failed with %v, not with %v", err, want)
	}
	switch e.fault {
	case simdisk.Full:
		k.disk.MakeRoom()
	case simdisk.Stop:
		k.crash(e.machine, some)
	}
}

// TestADiskThatIsFullAtTheEndOfASegment has the disk be full where the next segment is due.
// A term is kept in the reserve's place, entries wait for room, and then all goes on.
func TestADiskThatIsFullAtTheEndOfASegment(t *testing.T) {
	disk := simdisk.New()
	w, err := wal.Open(wal.Options{Dir: "log", FS: disk, Segment: 1 << 10, Spare: func() bool { disk.MakeRoom(); return true }})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close() //nolint:errcheck // nothing is asked of it any more
	s := w.Store(wal.Key{Group: 1, Generation: 1})
	index := uint64(0)
	for w.Size() < 1<<10 {
		index++
		if err := s.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, 100)}); err != nil {
			t.Fatal(err)
		}
	}
	next := &raft.Log{Index: index + 1, Term: 1, Data: []byte("x")}
	disk.Fill()
	if err := s.StoreLog(next); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("an entry on the full disk: %v", err)
	}
	if err := s.SetUint64([]byte("CurrentTerm"), 7); err != nil {
		t.Errorf("a term on the full disk, with a reserve: %v", err)
	}
	if err := s.StoreLog(next); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("an entry that would take the room of votes: %v", err)
	}
	w.Mend()
	if err := s.StoreLog(next); err != nil {
		t.Errorf("an entry when there is room again: %v", err)
	}
	if err := s.SetUint64([]byte("CurrentTerm"), 8); err != nil {
		t.Errorf("a term when there is room again: %v", err)
	}
}

// TestASnapshotReplacesOnlyAnOlderOne has one come late.
func TestASnapshotReplacesOnlyAnOlderOne(t *testing.T) {
	w, err := wal.Open(wal.Options{Dir: "log", FS: simdisk.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close() //nolint:errcheck // nothing is asked of it any more
	all := w.Snapshots(wal.Key{Group: 1, Generation: 1})
	for _, s := range []struct {
		index uint64
		want  error
	}{{9, nil}, {10, nil}, {9, wal.ErrOlder}} {
		sink, err := all.Create(1, s.index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); !errors.Is(err, s.want) {
			t.Errorf("the snapshot of %d ended with %v, not with %v", s.index, err, s.want)
		}
	}
	if metas, err := all.List(); err != nil || len(metas) != 1 || metas[0].Index != 10 {
		t.Errorf("%+v, %v", metas, err)
	}
}

package group_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

// simulatedDisk is where a node of a story keeps its replica.
type simulatedDisk struct {
	*simdisk.Disk
	life int // of the replica
	log  *wal.WAL
}

func newSimulatedDisk(life int) *simulatedDisk {
	return &simulatedDisk{Disk: simdisk.New(), life: life}
}

// onDisk has a replica use its node's disk, if the story has any.
func (s *story) onDisk(node string) func(*group.Options) {
	d := s.disks[node]
	if d == nil {
		return func(*group.Options) {}
	}
	w, err := wal.Open(wal.Options{Dir: "log", FS: d.Disk, Segment: 4 << 10, Keys: s.keys()})
	if err != nil {
		s.t.Fatalf("the log of %s does not open: %v\n%s", node, err, d)
	}
	d.log = w
	k := wal.Key{Group: 1, Generation: uint64(d.life)}
	return func(o *group.Options) {
		o.Disk = &group.Disk{Log: w.Store(k), Stable: w.Store(k), Snapshots: w.Snapshots(k), SnapshotBytes: 4 << 10}
	}
}

// keys has every second story with disks encrypt them.
func (s *story) keys() *atrest.Ring {
	if s.seed%8 != 5 {
		return nil
	}
	k, err := atrest.ParseKeys(strings.Repeat("1", 64))
	if err != nil {
		s.t.Fatal(err)
	}
	r := &atrest.Ring{}
	r.Use(k)
	return r
}

func (s *story) closeDisks() {
	for _, d := range s.disks {
		_ = d.log.Close() // it may have failed for good
	}
}

// diskTroubles is how many kinds diskTrouble knows.
const diskTroubles = 6

// diskTrouble has disks fail, and mends them.
func (s *story) diskTrouble(kind int, r *replica, last time.Duration) {
	d, soon := s.disks[r.node], 1+s.rnd.IntN(20)
	switch kind {
	case 0:
		s.restart(last, r)
	case 1:
		s.restart(last, s.members()...)
	case 2:
		d.FailAt(soon, simdisk.Error)
	case 3:
		d.FailAt(soon, simdisk.Full)
		time.Sleep(last)
		d.MakeRoom()
	default:
		d.FailAt(soon, simdisk.Stop)
		time.Sleep(last)
		s.restart(last, r)
	}
}

// restart has machines lose power, and start again with what is on their disks.
func (s *story) restart(after time.Duration, all ...*replica) {
	for _, r := range all {
		d := s.disks[r.node]
		d.End()
		var torn *rand.Rand
		if s.rnd.IntN(2) == 0 {
			torn = s.rnd
		}
		left := &simulatedDisk{Disk: d.Crash(true, torn), life: d.life}
		r.kill()
		_ = d.log.Close()
		s.mu.Lock()
		delete(s.alive, r.node)
		s.mu.Unlock()
		s.disks[r.node] = left
	}
	time.Sleep(after / 2)
	for _, r := range all {
		next := s.open(r.node, s.disks[r.node].life, nil, patient(r.node, s.seed), s.onDisk(r.node))
		s.mu.Lock()
		s.alive[r.node] = next
		s.mu.Unlock()
	}
}

// replaceBroken does what a replica's owner does when it says that it is broken.
func (s *story) replaceBroken(life int) {
	if s.disks == nil {
		return
	}
	for _, r := range s.members() {
		if r.brokenBy() != nil {
			s.replace(r, life)
		}
	}
}

// durables opens replicas in a bubble, each on a simulated disk of its own.
func durables(l *lab, change ...func(*group.Options)) (*story, []*replica) {
	s := &story{lab: l, disks: map[string]*simulatedDisk{}, alive: map[string]*replica{}}
	var all []*replica
	for _, n := range abc {
		s.disks[n] = newSimulatedDisk(1)
		s.alive[n] = l.open(n, 1, ids(abc...), append([]func(*group.Options){s.onDisk(n)}, change...)...)
		all = append(all, s.alive[n])
	}
	return s, all
}

// TestAReplicaIsSilentUntilItsDiskTakesTheTerm fills a disk and has the others elect a
// leader. Raft would end the process.
func TestAReplicaIsSilentUntilItsDiskTakesTheTerm(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		s, all := durables(l)
		defer s.closeDisks()
		defer l.close()
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "k", Value: "before"})
		full := others(all, lead)[0]
		l.eventually("it has the write", time.Second, func() bool { return full.machine.get("k") == "before" })
		rest := others(all, full)
		s.disks[full.node].Fill()
		for range 100 { // the log has reserved place
			l.must(rest, op{Kind: "set", Key: "k", Value: "before"})
		}
		if err := lead.TransferLeadership(within(t, 10*time.Second), others(rest, lead)[0].id); err != nil {
			t.Fatal(err)
		}
		l.must(rest, op{Kind: "set", Key: "k", Value: "while it is full"})
		time.Sleep(10 * time.Second)
		if full.Leads() != 0 || full.machine.get("k") != "before" {
			t.Errorf("it took part: leads %d, %q", full.Leads(), full.machine.get("k"))
		}
		if got, _ := s.disks[full.node].log.Store(wal.Key{Group: 1, Generation: 1}).GetUint64([]byte("CurrentTerm")); got >= lead.Term() {
			t.Errorf("the full disk has term %d", got)
		}
		s.disks[full.node].MakeRoom()
		l.eventually("it goes on", 5*time.Second, func() bool { return full.machine.get("k") == "while it is full" })
		if full.brokenBy() != nil {
			t.Error(full.brokenBy())
		}
	})
}

// TestAnOldSnapshotDoesNotReplaceTheOneThatWasInstalled has a replica begin one of its own
// while it is filled by the leader: Raft marks the old state, waits for the install, and
// only then writes.
func TestAnOldSnapshotDoesNotReplaceTheOneThatWasInstalled(t *testing.T) {
	suite.Extended(t)
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 64 << 10
		budgets := map[group.ServerID]*group.Budget{}
		s, all := durables(l, func(o *group.Options) { budgets[o.Local] = o.Budget })
		defer s.closeDisks()
		defer l.close()
		lead := l.leader(all)
		late := others(all, lead)[0]
		written := 0
		write := func(among []*replica, n int) {
			for range n {
				l.must(among, op{Kind: "set", Key: fmt.Sprint("w", written), Value: strings.Repeat("x", 500)})
				written++
			}
		}
		done := budgets[late.id].TakeSnapshotTurn() // another group of its node writes one
		write(all, 100)
		l.eventually("it has all", time.Second, func() bool { return late.hasAll(written) })
		for _, r := range all {
			r.machine.mu.Lock()
			r.machine.slow = 20 * time.Millisecond // for each 32 KiB
			r.machine.mu.Unlock()
		}
		l.sim.Partition([]string{late.node}, nodesOf(others(all, late)))
		l.eventually("the others' logs begin behind its end", time.Minute, func() bool {
			write(others(all, late), 50)
			behind := 0
			for _, r := range others(all, late) {
				if first, _ := s.disks[r.node].log.Store(wal.Key{Group: 1, Generation: 1}).FirstIndex(); first > late.Last()+200 {
					behind++
				}
			}
			return behind == 2
		})
		l.sim.ResetConnections() // the cut link may hold all missing entries, which would make a snapshot unnecessary
		l.sim.HealAll()
		disk := s.disks[late.node]
		l.eventually("it is being filled", time.Minute, func() bool {
			names, _ := disk.ReadDir("log/snapshots-1.1")
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "new-") })
		})
		done()
		newest := uint64(0)
		for end := l.now() + 10*time.Second; l.now() < end; time.Sleep(5 * time.Millisecond) {
			metas, err := disk.log.Snapshots(wal.Key{Group: 1, Generation: 1}).List()
			if err != nil || len(metas) > 0 && metas[0].Index < newest {
				t.Fatalf("the snapshot on disk was of entry %d and is %+v, %v", newest, metas, err)
			}
			if len(metas) > 0 {
				newest = metas[0].Index
			}
		}
		if newest == 0 || !late.hasAll(written) {
			t.Errorf("it was not filled: its snapshot is of entry %d", newest)
		}
	})
}

// TestADurableLogIsNotHeldForAReplicaThatWasFilledAndIsGone cuts a replica off as soon as it is
// filled. A log on disk refuses no write, so the leader must let go by itself.
func TestADurableLogIsNotHeldForAReplicaThatWasFilledAndIsGone(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 64 << 10
		s, all := durables(l)
		defer s.closeDisks()
		defer l.close()
		lead := l.leader(all)
		late := others(all, lead)[0]
		rest := others(all, late)
		first := func() uint64 {
			index, _ := s.disks[lead.node].log.Store(wal.Key{Group: 1, Generation: 1}).FirstIndex()
			return index
		}
		write := func() {
			for range 200 {
				l.must(rest, op{Kind: "set", Key: "k", Value: strings.Repeat("x", 500)})
			}
		}
		l.sim.Partition([]string{late.node}, nodesOf(rest))
		write()
		var filledAt uint64
		for try := 0; first() > filledAt; try++ { // the answer to a heartbeat may end the hold before the cut
			if try == 10 {
				t.Fatal("the log was never held")
			}
			time.Sleep(5*time.Second + time.Duration(try)*17*time.Millisecond) // a snapshot that is on its way fails
			write()
			mark := fmt.Sprint("try ", try)
			l.must(rest, op{Kind: "set", Key: "k", Value: mark})
			l.sim.HealAll()
			l.eventually("it is filled", time.Minute, func() bool { return late.machine.get("k") == mark })
			time.Sleep(time.Millisecond) // for its answer
			l.sim.Partition([]string{late.node}, nodesOf(rest))
			filledAt = late.Applied()
			write()
		}
		if filledAt == 0 {
			t.Fatal("the log was not cut, and the replica needed no snapshot")
		}
		if bytes := lead.LogBytes(); bytes > l.budget {
			t.Errorf("the log has %d bytes in memory, and a budget of %d", bytes, l.budget)
		}
		time.Sleep(11 * time.Second)
		write()
		if first() <= filledAt {
			t.Errorf("the log still begins at %d", first())
		}
	})
}

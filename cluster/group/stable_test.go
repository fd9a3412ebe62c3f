package group

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

var errDisk = errors.New("the disk fails")

// failing is a store of log, term and vote that takes some writes and then no more.
type failing struct {
	*raft.InmemStore
	writes int
	broken bool // nothing can be read
}

func (f *failing) write() error {
	if f.writes--; f.writes < 0 {
		return errDisk
	}
	return nil
}

func (f *failing) Set(key, val []byte) error {
	if err := f.write(); err != nil {
		return err
	}
	return f.InmemStore.Set(key, val)
}

func (f *failing) SetUint64(key []byte, val uint64) error {
	if err := f.write(); err != nil {
		return err
	}
	return f.InmemStore.SetUint64(key, val)
}

func (f *failing) StoreLogs(entries []*raft.Log) error {
	if err := f.write(); err != nil {
		return err
	}
	return f.InmemStore.StoreLogs(entries)
}

func (f *failing) GetLog(index uint64, e *raft.Log) error {
	if f.broken {
		return errDisk
	}
	return f.InmemStore.GetLog(index, e)
}

// TestAVoteIsNeverGivenToAnEarlierCandidate ends the process before, between and after the
// writes of a vote. Raft would grant a vote that it finds again, whatever the candidate's
// log lacks.
func TestAVoteIsNeverGivenToAnEarlierCandidate(t *testing.T) {
	for writes := range 3 {
		disk := &failing{InmemStore: raft.NewInmemStore(), writes: 2}
		vote := func(term uint64, candidate string) error { // as Raft's persistVote
			s := &stable{StableStore: disk, group: &Group{}}
			return errors.Join(s.SetUint64(keyLastVoteTerm, term), s.Set(keyLastVoteCand, []byte(candidate)))
		}
		if err := vote(4, "earlier"); err != nil {
			t.Fatal(err)
		}
		disk.writes = writes
		err := vote(5, "later")
		term, _ := disk.GetUint64(keyLastVoteTerm)
		candidate, _ := disk.Get(keyLastVoteCand)
		if (err == nil) != (writes == 2) || term == 5 && string(candidate) != "later" {
			t.Errorf("after %d writes (%v) the vote of term %d is %s's", writes, err, term, candidate)
		}
	}
}

// TestAnEndThatWasCutOffForNothingIsMissed has the disk refuse what was to follow. Raft
// believes in the old end; the log must not take what comes behind it, nor lose what is before.
func TestAnEndThatWasCutOffForNothingIsMissed(t *testing.T) {
	disk := &failing{InmemStore: raft.NewInmemStore(), writes: 100}
	l := newLog(NewBudget(64<<10), disk)
	fill(t, l, 1, 10, 1, 100)
	disk.writes = 0
	if err := l.DeleteRange(5, 10); err != nil {
		t.Fatal(err)
	}
	next := []*raft.Log{{Index: 5, Term: 2, Data: []byte("x")}}
	if err := l.StoreLogs(next); !errors.Is(err, errDisk) {
		t.Fatal(err)
	}
	if !l.hasPhantoms() {
		t.Error("the replica would campaign")
	}
	for i := uint64(1); i <= 10; i++ {
		var e raft.Log
		if err := l.GetLog(i, &e); err != nil || (e.Type == phantomType) != (i >= 5) {
			t.Errorf("entry %d is of type %d, %v", i, e.Type, err)
		}
	}
	disk.writes = 1
	if err := errors.Join(l.DeleteRange(5, 10), l.StoreLogs(next)); err != nil {
		t.Fatal(err)
	}
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	if l.hasPhantoms() || first != 1 || last != 5 || l.termAt(5) != 2 || l.termAt(4) != 1 {
		t.Errorf("the log is %d-%d, phantoms: %v", first, last, l.hasPhantoms())
	}
}

// TestAnEntryThatCannotBeReadEndsTheReplica and not the process, as Raft would have it.
func TestAnEntryThatCannotBeReadEndsTheReplica(t *testing.T) {
	disk := &failing{InmemStore: raft.NewInmemStore(), writes: 100}
	l := newLog(NewBudget(64<<10), disk)
	fill(t, l, 1, 100, 1, 1000)
	disk.broken = true
	var told []error
	running := false
	l.unreadable = func(err error) bool { told = append(told, err); return running }
	var e raft.Log
	if err := l.GetLog(1, &e); !errors.Is(err, errDisk) {
		t.Errorf("while Raft is started: %v", err)
	}
	running = true
	if err := l.GetLog(1, &e); err != nil || e.Type != raft.LogNoop {
		t.Errorf("while Raft runs: type %d, %v", e.Type, err)
	}
	if len(told) != 2 || slices.Contains(told, nil) {
		t.Errorf("told: %v", told)
	}
}

// Raft panics if it cannot store term 0 when a new replica starts.
func TestTheInitialTermNeedsNoDisk(t *testing.T) {
	s := &stable{StableStore: fullStore{}, group: &Group{}}
	if err := s.SetUint64(keyCurrentTerm, 0); err != nil {
		t.Errorf("storing term 0: %v", err)
	}
	if err := s.SetUint64(keyCurrentTerm, 1); !errors.Is(err, errDisk) {
		t.Errorf("storing term 1 returned %v, want %v", err, errDisk)
	}
}

// fullStore is empty and accepts no number.
type fullStore struct{ raft.StableStore }

func (fullStore) GetUint64([]byte) (uint64, error) { return 0, errors.New("not found") }
func (fullStore) SetUint64([]byte, uint64) error   { return errDisk }

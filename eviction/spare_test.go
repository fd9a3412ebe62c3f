package eviction

import "testing"

type testSparer struct {
	limit int64
	spare func(slot uint32) (Spared, bool)
}

func (s testSparer) Limit() int64                     { return s.limit }
func (s testSparer) Spare(slot uint32) (Spared, bool) { return s.spare(slot) }

// withLocks returns a policy with n entries, of which the first locks can be spared.
func withLocks(n, locks uint32) *Adaptive {
	p := NewAdaptive()
	p.SetSparer(testSparer{1 << 30, func(slot uint32) (Spared, bool) {
		return Spared{Hash: uint64(slot), Size: 100}, slot < locks
	}})
	for slot := range n {
		p.Add(slot, Entry{Hash: uint64(slot), Size: 100, Tick: 1<<40 + uint64(slot)})
	}
	return p
}

func TestSparedEntriesAreEvictedLast(t *testing.T) {
	p := withLocks(100, 10)
	for p.Len() > 0 {
		slot, _ := p.Victim()
		if (slot < 10) != (p.Len() <= 10) {
			t.Fatalf("the victim of %d entries is %d", p.Len(), slot)
		}
		p.Evict(slot, uint64(slot))
	}
}

func TestSearchThroughManyLocksPausesAndResumes(t *testing.T) {
	const locks = 5000
	p, other := withLocks(4*locks, locks), withLocks(1, 0)
	for range 10 {
		before := p.Requeued()
		p.Advance(1 << 41)
		if slot, _ := p.Victim(); slot >= locks {
			return
		}
		if p.Coldness() >= other.Coldness() {
			t.Fatal("a lock is colder than the newest entry of another instance")
		}
		if work := p.Requeued() - before; work > spareWork+2*patience+spareCost {
			t.Fatalf("one search made %d moves", work)
		}
	}
	t.Fatal("the search did not get past the locks")
}

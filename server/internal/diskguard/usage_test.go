package diskguard

import (
	"testing"

	"github.com/cachedserver/cached/internal/diskspace"
)

const mib = 1 << 20

func TestLimitIsTheInverseOfTheNeededSpace(t *testing.T) {
	var l limit
	if got := l.update(diskspace.Needed(500*mib), 0, false); got != 500*mib {
		t.Errorf("limit = %d MiB, want 500", got/mib)
	}
}

func TestAnotherProgramStopsGrowthButEvictsNothing(t *testing.T) {
	var l limit
	space := diskspace.Needed(1000 * mib)
	l.update(space, 300*mib, false)
	recoverable := l.recoverable()

	for range 100 {
		if got := l.update(400*mib, 300*mib, false); got < 300*mib || got > 320*mib {
			t.Fatalf("limit = %d MiB, want a little more than the 300 MiB of data", got/mib)
		}
	}
	if l.recoverable() != recoverable {
		t.Errorf("protected keys are refused above %d MiB instead of %d", l.recoverable()/mib, recoverable/mib)
	}
	if got := l.update(space, 300*mib, false); got != 1000*mib {
		t.Errorf("limit = %d MiB after the space has returned, want 1000", got/mib)
	}
}

func TestReclaimIsDueOnlyOnANearlyFullDisk(t *testing.T) {
	for _, c := range []struct {
		name string
		u    usage
		kept int64
		want bool
	}{
		{"plenty of space", usage{free: 1000 * mib, own: 400 * mib, data: 100 * mib}, 0, false},
		{"the next snapshot barely fits", usage{free: 150 * mib, own: 400 * mib, data: 100 * mib}, 0, true},
		{"nothing to gain", usage{free: 150 * mib, own: 110 * mib, data: 100 * mib}, 0, false},
		{"the last reclaim freed nothing", usage{free: 150 * mib, own: 400 * mib, data: 100 * mib}, 300 * mib, false},
	} {
		if got := c.u.reclaimDue(c.kept, false); got != c.want {
			t.Errorf("%s: reclaimDue = %v", c.name, got)
		}
	}
}

func TestFlushDuringAReclaimMakesAnotherOneDue(t *testing.T) {
	u := usage{own: 20 * mib, ballast: 2 * mib}
	if !u.reclaimDue(u.keptBy(5*mib), true) {
		t.Error("the space of the flushed keys is never freed")
	}
	if u.reclaimDue(u.keptBy(0), true) {
		t.Error("a reclaim that has freed nothing is repeated")
	}
}

func TestNodesOnOneDiskDivideIt(t *testing.T) {
	const disk = 3000 * mib
	var l limit
	l.update(usage{free: disk}.available(), 0, false) // the first node starts alone

	shared := usage{free: disk - 3*100*mib, own: 100 * mib, others: 2}
	l.shareWith(shared.others)
	if got, want := l.update(shared.available(), 50*mib, false), diskspace.Holds(disk/3); got != want {
		t.Errorf("limit = %d MiB, want %d", got/mib, want/mib)
	}
	if got := l.recoverable(); got != 400*mib {
		t.Errorf("protected keys may fill %d MiB, want 40 %% of a third of the disk", got/mib)
	}
}

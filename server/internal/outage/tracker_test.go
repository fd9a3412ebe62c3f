package outage

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
)

// stoppedLog is a Log with that many partitions.
type stoppedLog int

func (n stoppedLog) Layout() *layout.Cluster { return layout.NewCluster(layout.New(int(n))) }
func (stoppedLog) Up() bool                  { return false }

func led(ids ...cluster.NodeID) *cluster.Topology {
	topology := new(cluster.Topology)
	for _, id := range ids {
		topology.Partitions = append(topology.Partitions, cluster.Partition{Leader: id})
	}
	return topology
}

func TestOutagesLastUntilALeaderIsReached(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(1000 + ms)) }
	reached := map[cluster.NodeID]bool{"n1": true, "n2": true}
	linked := func(id cluster.NodeID) (linked, known bool) { return reached[id], true }
	l := New(stoppedLog(3), nil)
	expect := func(ms int, total time.Duration, present int, ended Ended) {
		t.Helper()
		if sum, n := l.Total(at(ms)); sum != total*time.Millisecond || n != present {
			t.Errorf("after %d ms: %s in all, %d now; want %d ms, %d", ms, sum, n, total, present)
		}
		if got := l.TakeEnded(); got != ended {
			t.Errorf("after %d ms: ended %v, want %v", ms, got, ended)
		}
	}
	l.observe(led("", "", ""), at(0))
	l.observe(led("n1", "n1", "n2"), at(500))
	expect(600, 0, 0, Ended{}) // unknown leaders at startup are not an outage
	reached["n1"] = false
	l.checkLeaders(at(1000), linked)
	expect(1100, 200, 2, Ended{})
	l.observe(led("n2", "n1", "n2"), at(1500))
	expect(2000, 1500, 1, Ended{1, 500 * time.Millisecond})
	reached["n1"] = true
	l.checkLeaders(at(2000), linked)
	expect(3000, 1500, 0, Ended{1, time.Second})
	l.observe(led("n2", "", "n2"), at(3000))
	l.checkLeaders(at(3100), linked)
	expect(3200, 1700, 1, Ended{})
}

func TestAHandoverIsAFailureOnlyIfItLasts(t *testing.T) {
	for took, want := range map[time.Duration]int{300 * time.Millisecond: 0, 2 * time.Second: 1} {
		tracker, now := New(stoppedLog(1), nil), time.Now()
		tracker.observe(led("n1"), now)
		tracker.observe(led(""), now)
		failing := tracker.Failing(now.Add(took))
		tracker.observe(led("n2"), now.Add(took))
		if ended := tracker.TakeEnded().Partitions; failing != want || ended != want {
			t.Errorf("a handover of %s: %d failures began and %d ended, want %d", took, failing, ended, want)
		}
	}
}

func TestLossAndFailoverAreEachCountedOnce(t *testing.T) {
	tracker, now := New(stoppedLog(2), nil), time.Now()
	check := func(n1Known bool, want uint32) {
		t.Helper()
		tracker.checkLeaders(now, func(id cluster.NodeID) (linked, known bool) { return id == "n2", id == "n2" || n1Known })
		if got := tracker.Losses(); got != want {
			t.Errorf("%d losses, want %d", got, want)
		}
	}
	tracker.observe(led("n1", "n2"), now)
	check(false, 0)
	check(true, 1)
	check(true, 1)
	tracker.observe(led("n2", "n2"), now)
	check(true, 2)
	check(true, 2)
}

func TestLeaderlessSlots(t *testing.T) {
	tracker := New(stoppedLog(4), nil)
	tracker.observe(led("n1", "", "n1", "n1"), time.Now().Add(-time.Minute))
	if short, long := tracker.LeaderlessSlots(0, time.Second), tracker.LeaderlessSlots(0, time.Hour); short != cluster.Slots/4 || long != 0 {
		t.Errorf("%d slots for a second, %d for an hour", short, long)
	}
}

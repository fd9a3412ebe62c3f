package group_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// lastFollower is the one that no majority needs: the second by name behind the leader.
func lastFollower(all []*replica, lead *replica) *replica {
	return all[(slices.Index(all, lead)+2)%3]
}

// write sets the keys w<from> to w<to-1>, and returns how long the slowest write took.
func (l *lab) write(lead *replica, from, to, size int) (slowest time.Duration) {
	for i := from; i < to; i++ {
		begun := time.Now()
		l.must([]*replica{lead}, op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", size)})
		slowest = max(slowest, time.Since(begun))
	}
	return slowest
}

// warm founds a group whose logs keep 64 KB when nobody needs them, and 128 KB at most.
func (l *lab) warm() (lead, last *replica) {
	l.budget = 256 << 10
	all := l.found(abc...)
	lead = l.leader(all)
	l.write(lead, 0, 20, 10)
	time.Sleep(time.Second) // heartbeats choose the quorum follower
	return lead, lastFollower(all, lead)
}

func (l *lab) wantNoFill(lead, last *replica, writes int) {
	l.eventually("it has all", 5*time.Second, func() bool { return last.hasAll(writes) })
	if n := lead.machine.taken.Load(); n > 0 {
		l.t.Errorf("a follower was filled %d times", n)
	}
	l.eventually("the log shrinks", time.Second, func() bool { return lead.LogBytes() <= l.budget/4 })
}

func TestLongEntriesCostNoFollowerItsState(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, last := l.warm()
		for i := 20; i < 120; i += 5 {
			l.write(lead, i, i+1, 10) // the lazy follower is held after it
			l.write(lead, i+1, i+5, 100<<10)
		}
		l.wantNoFill(lead, last, 120)
	})
}

func TestAFollowerThatPausesBrieflyCatchesUpFromTheLog(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, last := l.warm()
		l.sim.Pause(last.node)
		time.AfterFunc(150*time.Millisecond, func() { l.sim.Resume(last.node) })
		l.write(lead, 20, 500, 4000)
		l.wantNoFill(lead, last, 500)
	})
}

func TestWritesWaitOnceAndBrieflyForAFollowerThatHangs(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, last := l.warm()
		l.sim.Pause(last.node)
		var waited time.Duration
		for i := 20; i < 1000; i++ {
			if took := l.write(lead, i, i+1, 4000); took > 25*time.Millisecond {
				waited += took
			}
		}
		if waited > 250*time.Millisecond {
			t.Errorf("writes waited for %s", waited)
		}
		if held := lead.LogBytes(); held > l.budget {
			t.Errorf("the log holds %d bytes", held)
		}
		l.sim.Resume(last.node)
		l.eventually("it is filled", 20*time.Second, func() bool { return last.hasAll(1000) })
	})
}

func TestWritesDoNotWaitForADemotedFollower(t *testing.T) {
	waited := func(demoted bool) (total time.Duration) {
		bubble(t, func(t *testing.T, l *lab) {
			lead, last := l.warm()
			if demoted {
				l.avoided.Store(last.id)
			}
			time.Sleep(time.Second)
			var throttle sync.WaitGroup
			defer throttle.Wait()
			throttle.Go(func() {
				for range 40 {
					l.sim.Pause(last.node)
					time.Sleep(150 * time.Millisecond)
					l.sim.Resume(last.node)
					time.Sleep(2 * time.Millisecond)
				}
			})
			for i := 20; i < 1000; i++ {
				time.Sleep(time.Millisecond)
				if took := l.write(lead, i, i+1, 16000); took > 25*time.Millisecond {
					total += took
				}
			}
			throttle.Wait()
			if demoted && last.hasAll(1000) {
				t.Error("the follower was resynced while it was slow")
			}
			l.avoided.Store(lead.id[:0])
			l.eventually("it catches up", 30*time.Second, func() bool { return last.hasAll(1000) })
		})
		return total
	}
	if healthy, demoted := waited(false), waited(true); healthy == 0 || demoted > 0 {
		t.Errorf("writes waited for %s for a healthy follower, and for %s for a demoted one", healthy, demoted)
	}
}

func TestKeptReplicaGetsTheLogOfAStalledFollower(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget, l.sharers = 1<<20, 15 // a log keeps 16 KB when nobody needs it
		all := l.found("a", "b")
		fenced := l.leader(all)
		rest := others(all, fenced)
		l.write(fenced, 0, 20, 10)
		l.sim.Pause(fenced.node)
		time.Sleep(3 * time.Second)

		term, index := rest[0].End()
		if _, err := rest[0].TakeOverAndKeep(t.Context(), fenced.id, []group.ServerID{rest[0].id}, term, index); err != nil {
			t.Fatal(err)
		}

		lead := l.leader(rest)
		l.write(lead, 20, 50, 4000)
		l.sim.Resume(fenced.node)
		l.wantNoFill(lead, fenced, 50)
	})
}

package group_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/test/suite"
)

// writer writes one key after another until it is told to stop.
func (l *lab) writer(among []*replica, size int) (stop func() int) {
	var halt atomic.Bool
	done := make(chan int)
	go func() {
		n := 0
		for !halt.Load() {
			for _, r := range among {
				if !r.Readable() {
					continue
				}
				if _, err := r.do(op{Kind: "set", Key: fmt.Sprint("w", n), Value: strings.Repeat("x", size)}); err == nil {
					n++
				}
			}
			time.Sleep(time.Millisecond)
		}
		done <- n
	}()
	return func() int { halt.Store(true); return <-done }
}

func (r *replica) hasAll(n int) bool {
	r.machine.mu.Lock()
	defer r.machine.mu.Unlock()
	for i := range n {
		if r.machine.data[fmt.Sprint("w", i)] == "" {
			return false
		}
	}
	return true
}

// TestAReplicaIsFilledWhileWritesRun fills one with more state than the log may
// hold, slowly, while writes outrun the log.
func TestAReplicaIsFilledWhileWritesRun(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		big := strings.Repeat("y", 1<<20)
		l.must(all, op{Kind: "set", Key: "big", Value: big})
		for _, r := range all {
			r.machine.slow = 20 * time.Millisecond // 32 pieces: 0.7 s
		}
		stop := l.writer(all, 1000)
		time.Sleep(500 * time.Millisecond)
		d := l.open("d", 1, nil)
		most := int64(0)
		watch := make(chan struct{})
		go func() {
			defer close(watch)
			for range 2000 {
				most = max(most, lead.LogBytes())
				time.Sleep(time.Millisecond)
			}
		}()
		l.join(lead, d)
		<-watch
		n := stop()
		if most > l.budget+2<<10 {
			t.Errorf("the log held %d bytes of %d", most, l.budget)
		}
		if n < 200 {
			t.Errorf("only %d writes", n)
		}
		for _, r := range append(all, d) {
			l.eventually("everybody has every write", 5*time.Second, func() bool { return r.hasAll(n) })
			if r.machine.get("big") != big {
				t.Error("the large value is not there")
			}
		}
		l.eventually("the log lets go", 5*time.Second, func() bool { return lead.LogBytes() <= l.budget/2 })
	})
}

// TestAFillThatOutlastsItsTermLetsTheLogGo: who fills a replica loses its majority meanwhile.
// When it leads again, its log must have room as ever.
func TestAFillThatOutlastsItsTermLetsTheLogGo(t *testing.T) {
	suite.Extended(t)
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		l.eventually("all have it", time.Minute, func() bool { // else another one is filled first, and d waits for it
			return !slices.ContainsFunc(all, func(r *replica) bool { return len(r.machine.get("big")) != 1<<20 })
		})
		lead.machine.slow = 50 * time.Millisecond // 32 pieces: 1.6 s
		d := l.open("d", 1, nil)
		if _, err := lead.AddLearner(within(t, time.Minute), d.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the filling", time.Second, func() bool {
			return slices.ContainsFunc(lead.Progress(), func(p group.Peer) bool { return p.Filling })
		})
		l.sim.Partition([]string{"a"}, []string{"b"}, []string{"c"})
		l.eventually("the end of the term", 2*time.Second, func() bool { return lead.Leads() == 0 })
		if d.machine.get("big") != "" {
			t.Fatal("the filling has ended too early for this test")
		}
		l.eventually("the end of the filling", 5*time.Second, func() bool { return len(d.machine.get("big")) == 1<<20 })
		l.sim.HealAll()
		l.eventually("the old leader leads again", time.Minute, func() bool {
			if now := l.leader(all); now != lead {
				_ = now.TransferLeadership(within(t, time.Second), lead.id)
			}
			return lead.Readable()
		})
		stop := l.writer([]*replica{lead}, 1000)
		time.Sleep(10 * time.Second)
		if !lead.hasAll(1000) {
			t.Errorf("it takes no writes: the log holds %d bytes of %d", lead.LogBytes(), l.budget)
		}
		lead.stop()
		stop()
	})
}

// TestReplicasAreFilledOneByOne: a node fills one at a time, and all in the end.
func TestReplicasAreFilledOneByOne(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		big := strings.Repeat("y", 1<<20)
		l.must(all, op{Kind: "set", Key: "big", Value: big})
		for _, r := range all {
			r.machine.slow = 20 * time.Millisecond
		}
		fresh := []*replica{l.open("d", 1, nil), l.open("e", 1, nil), l.open("f", 1, nil)}
		for _, r := range fresh {
			if _, err := lead.AddLearner(within(t, time.Minute), r.id, 0); err != nil {
				t.Fatal(err)
			}
		}
		most, waited := 0, false
		l.eventually("all are filled", time.Minute, func() bool {
			filling, waiting, done := 0, 0, 0
			for _, p := range lead.Progress() {
				switch {
				case p.Filling:
					filling++
				case p.Waits:
					waiting++
				case p.CaughtUp:
					done++
				}
			}
			most = max(most, filling)
			waited = waited || filling == 1 && waiting == 2
			return done == len(all)-1+len(fresh)
		})
		if most != 1 || !waited {
			t.Errorf("%d replicas were filled at the same time; the others waited: %v", most, waited)
		}
		for _, r := range fresh {
			if r.machine.get("big") != big {
				t.Errorf("%s was not filled", r.id)
			}
		}
	})
}

// TestAFillThatTheLogCannotOutlastThrottlesWrites has a fill last longer than
// the log has room for: writes wait, none is lost, and the fill ends.
func TestAFillThatTheLogCannotOutlastThrottlesWrites(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 64 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		for _, r := range all {
			r.machine.slow = 100 * time.Millisecond // 3.3 s
		}
		stop := l.writer(all, 1000)
		time.Sleep(100 * time.Millisecond)
		d := l.open("d", 1, nil)
		l.join(lead, d)
		n := stop()
		if r := lead.LogBytes(); r > l.budget {
			t.Errorf("the log holds %d bytes of %d", r, l.budget)
		}
		for _, r := range append(all, d) {
			l.eventually("everybody has every write", 5*time.Second, func() bool { return r.hasAll(n) })
		}
	})
}

// TestAReplicaThatDiesWhileItIsFilled kills one in the middle, twice, and fills
// its next lives.
func TestAReplicaThatDiesWhileItIsFilled(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		for _, r := range all {
			r.machine.slow = 20 * time.Millisecond
		}
		stop := l.writer(all, 100)
		ctx := within(t, time.Minute)
		for life := 1; life <= 2; life++ {
			d := l.open("d", life, nil)
			if _, err := lead.AddLearner(ctx, d.id, 0); err != nil {
				t.Fatal(err)
			}
			l.eventually("a fill is on its way", 5*time.Second, func() bool {
				for _, p := range lead.Progress() {
					if p.ID == d.id && p.Filling && p.Filled > 100<<10 {
						return true
					}
				}
				return false
			})
			d.kill()
			if _, err := lead.Remove(ctx, d.id, 0); err != nil {
				t.Fatal(err)
			}
		}
		d := l.open("d", 3, nil)
		l.join(lead, d)
		n := stop()
		l.eventually("the third life has every write", 5*time.Second, func() bool { return d.hasAll(n) })
	})
}

// TestALeaderThatDiesWhileItFills: the next leader fills again.
func TestALeaderThatDiesWhileItFills(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		for _, r := range all {
			r.machine.slow = 20 * time.Millisecond
		}
		d := l.open("d", 1, nil)
		if _, err := lead.AddLearner(within(t, time.Minute), d.id, 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond)
		lead.kill()
		next := l.leader(others(all, lead))
		l.eventually("the learner has caught up", 30*time.Second, func() bool {
			_, err := next.Promote(within(t, time.Minute), d.id, 0)
			return err == nil
		})
		if len(d.machine.get("big")) != 1<<20 || d.brokenBy() != nil {
			t.Fatalf("it was not filled, or is broken: %v", d.brokenBy())
		}
	})
}

func TestAFailedRestoreBreaksTheReplica(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 32 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		victim := others(all, lead)[0]
		victim.machine.failing = true
		l.sim.Pause(victim.node)
		for i := range 100 {
			l.must(all, op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", 1000)})
		}
		l.sim.Resume(victim.node)
		l.eventually("it is broken", 20*time.Second, func() bool { return victim.brokenBy() != nil })
		if !strings.Contains(victim.brokenBy().Error(), "the toy gives up") {
			t.Error(victim.brokenBy())
		}
		l.sim.Pause(others(others(all, lead), victim)[0].node)
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "v"}); !errors.Is(err, group.ErrUnknown) && !errors.Is(err, group.ErrNotLeader) {
			t.Fatalf("a broken replica helped to commit: %v", err)
		}
	})
}

// TestAFollowerThatFellBehindIsFilled: its log is gone at the leader.
func TestAFollowerThatFellBehindIsFilled(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 32 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		late := others(all, lead)[0]
		l.sim.Pause(late.node)
		for i := range 200 {
			l.must(others(all, late), op{Kind: "set", Key: fmt.Sprint("w", i), Value: strings.Repeat("x", 1000)})
		}
		l.sim.Resume(late.node)
		l.eventually("it has all", 20*time.Second, func() bool { return late.hasAll(200) })
		if late.brokenBy() != nil {
			t.Fatal(late.brokenBy())
		}
	})
}

// TestAnIdleFollowerLearnsTheLastWrite: without load, by the heartbeats' pace.
func TestAnIdleFollowerLearnsTheLastWrite(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.timings.Commit = time.Minute
		all := l.found(abc...)
		lead := l.leader(all)
		time.Sleep(time.Second)
		l.must(all, op{Kind: "set", Key: "k", Value: "v"})
		for _, r := range others(all, lead) {
			l.eventually("a follower has it", 300*time.Millisecond, func() bool { return r.machine.get("k") == "v" })
		}
		time.Sleep(time.Second)
		for _, r := range all {
			if age, ok := r.Fresh(); !ok || age > 300*time.Millisecond {
				t.Errorf("%s: fresh %s %v", r.id, age, ok)
			}
		}
		follower := others(all, lead)[0]
		l.sim.Pause(follower.node)
		time.Sleep(time.Second)
		if age, ok := follower.Fresh(); ok && age < 900*time.Millisecond {
			t.Errorf("a cut-off follower thinks it is fresh to %s", age)
		}
	})
}

// TestNoSnapshotIsKeptOpenForAReplicaThatIsCutOff: while a snapshot is open, the node fills
// no other replica, and the partition cannot be backed up.
func TestNoSnapshotIsKeptOpenForAReplicaThatIsCutOff(t *testing.T) {
	suite.Extended(t)
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 64 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		away := slices.IndexFunc(all, func(r *replica) bool { return r != lead })
		l.sim.Partition(slices.Delete(slices.Clone(abc), away, away+1), abc[away:away+1])
		time.Sleep(time.Second) // a heartbeat fails
		stop := l.writer([]*replica{lead}, 1000)
		open := 0
		for range 1000 {
			time.Sleep(5 * time.Millisecond)
			open += int(lead.machine.open.Load())
		}
		n := stop()
		if open > 10 { // a look may fall on the instant between Raft's Open and the install
			t.Errorf("a snapshot was open at %d looks of 1000", open)
		}
		if n*1000 < 4*int(l.budget) {
			t.Fatalf("%d writes do not outrun the log", n)
		}
		l.sim.HealAll()
		l.eventually("it is filled", 3*time.Second, func() bool { return all[away].hasAll(n) })
		l.eventually("each snapshot is closed once", time.Second, func() bool { return lead.machine.open.Load() == 0 })
	})
}

package host

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func roundsOf(t *testing.T) (*Rounds, chan struct{}) {
	t.Helper()
	rang := make(chan struct{}, 8)
	r := &Rounds{alarm: time.AfterFunc(farFuture, func() { rang <- struct{}{} })}
	t.Cleanup(func() { r.alarm.Stop() })
	return r, rang
}

func TestGroupCommitWaitsForTheRoundBefore(t *testing.T) {
	r, rang := roundsOf(t)
	now := time.Now()
	r.began, r.openProposals = now, 1
	if !r.hold(now) {
		t.Error("a round begins beside one that has just begun")
	}
	select {
	case <-rang:
	case <-time.After(time.Minute):
		t.Error("no alarm tells that patience is at its end")
	}
	if r.hold(now.Add(nearPatience)) {
		t.Error("a round that lasts holds up the next for ever")
	}
	r.longTermMin, r.usual = 3*time.Millisecond, 4*time.Millisecond
	if r.hold(now.Add(time.Millisecond)) {
		t.Error("where the way is long only one round is under way")
	}
}

func TestGroupCommitWaitsForReturningClients(t *testing.T) {
	r, _ := roundsOf(t)
	now := time.Now()
	r.began, r.openProposals, r.size = now.Add(-4*time.Millisecond), 1, 10
	r.usual, r.recentMin = 400*time.Microsecond, 100*time.Microsecond
	pt := new(fakeQueue)
	r.Enlist(pt)
	pt.queuedBatches.Store(6)
	r.roundDone(now)
	if r.openProposals = 0; r.want != 14 {
		t.Errorf("the next round wants %d batches, of 10 that were answered and 6 that wait", r.want)
	}
	if !r.hold(now) {
		t.Error("a round begins with those that were there already")
	}
	pt.queuedBatches.Store(14)
	if r.hold(now) {
		t.Error("a round waits though nearly all have come")
	}
	pt.queuedBatches.Store(7)
	if r.recentMin = r.usual; r.hold(now) {
		t.Error("a round waits where rounds take no longer than they need")
	}
	r.recentMin, r.longTermMin, r.usual = farAway, farAway, 9*farAway
	if r.hold(now.Add(r.usual / 16)) {
		t.Error("a round waits for company for longer than a small part of the way")
	}
	r.longTermMin = 0
	if r.hold(now.Add(mostGathering)) {
		t.Error("a round waits for those that do not come")
	}
}

func TestGroupCommitNeverWaitsWithoutATimer(t *testing.T) {
	r := &Rounds{openProposals: 1, began: time.Now()}
	if r.hold(r.began) {
		t.Error("a round is held back and nobody will begin it")
	}
}

// TestGroupCommitLearnsFromOverlappingRounds: where the way is longer than patience every round
// has a younger one beside it before it is through.
func TestGroupCommitLearnsFromOverlappingRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Rounds{} // without an alarm nothing is held back
		const long = 3 * time.Millisecond
		for range 100 {
			r.Enlist(new(fakeQueue))
			_, n := r.next()
			r.starting = false
			r.Join(1)
			r.Leave(n)
			time.AfterFunc(long, func() { r.Leave(n) })
			time.Sleep(long / 3)
		}
		synctest.Sleep(long)
		if r.recentMin != long || r.usual != long {
			t.Errorf("rounds of %v have shown that they take %v, and %v at least", long, r.usual, r.recentMin)
		}
		if p := r.maxWait(); p >= nearPatience {
			t.Errorf("a round is waited for as long as where the way is short: %v", p)
		}
		r.addRoundTime(time.Hour)
		if r.usual > longest/4 {
			t.Errorf("one round without end makes all that follow wait: %v", r.usual)
		}
	})
}

type fakeQueue struct{ queuedBatches atomic.Int64 }

func (q *fakeQueue) Queued() int { return int(q.queuedBatches.Load()) }
func (*fakeQueue) JoinRound()    {}

package admit

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// resource is a semaphore that records the weights that it grants.
type resource struct {
	sync.Mutex
	queue   Queue
	free    int64
	granted []int64
}

func newResource(standing time.Duration) *resource {
	r := new(resource)
	r.queue = Queue{Lock: r, Standing: standing, Fits: func(weight int64) bool { return weight <= r.free }}
	return r
}

func (r *resource) request(weights ...int64) (tickets []*Ticket) {
	r.Lock()
	defer r.Unlock()
	for _, weight := range weights {
		tickets = append(tickets, r.queue.Add(weight, func(s State) {
			if s == Granted {
				r.free, r.granted = r.free-weight, append(r.granted, weight)
			}
		}))
	}
	return tickets
}

func (r *resource) release(t *testing.T, weight int64, want ...int64) {
	t.Helper()
	r.Lock()
	defer r.Unlock()
	r.free += weight
	if r.queue.Dispatch(); !slices.Equal(r.granted, want) {
		t.Errorf("granted %v, want %v", r.granted, want)
	}
}

func TestAHeavyTicketHoldsUpLighterOnesUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResource(0)
		tickets := r.request(9, 1, 8, 2)
		tickets[2].WithTimeout(time.Second)
		r.release(t, 3)
		if tickets[0].Cancel(); tickets[1].State() != Granted {
			t.Error("a cancellation did not admit the next ticket")
		}
		time.Sleep(2 * time.Second)
		if r.release(t, 0, 1, 2); tickets[0].State() != Cancelled || tickets[2].State() != TimedOut {
			t.Errorf("the states are %d and %d", tickets[0].State(), tickets[2].State())
		}
	})
}

func TestAStandingQueueAlternatesAndServesDemotedTicketsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResource(time.Second)
		tickets := r.request(1, 2, 3, 4, 5)
		if !r.queue.Demote(tickets[0], 1) || r.queue.Demote(tickets[1], 1) {
			t.Error("want room for exactly one demoted ticket")
		}
		time.Sleep(time.Second)
		r.release(t, 15, 5, 2, 4, 3, 1)
	})
}

func TestABarrierStaysClosedAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Barrier
		ignore := func(State) {}
		early := b.Wait(ignore)
		b.Close(time.Second)
		timed, patient := b.Wait(ignore), b.WaitUntilOpen(ignore)
		time.Sleep(2 * time.Second)
		got := []State{early.State(), timed.State(), b.Wait(ignore).State(), patient.State()}
		b.Open()
		if want := []State{Granted, TimedOut, TimedOut, Waiting, Granted}; !slices.Equal(append(got, patient.State()), want) {
			t.Errorf("got %v and then %v, want %v", got, patient.State(), want)
		}
	})
}

func TestEveryTicketWakesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Barrier
		var woken atomic.Int64
		for range 1000 {
			b.Close(0)
			go b.Wait(func(State) { woken.Add(1) }).WithTimeout(0).Cancel()
			go b.Open()
		}
		if synctest.Wait(); woken.Load() != 1000 || b.Len() != 0 {
			t.Errorf("%d of 1000 woke, and %d wait", woken.Load(), b.Len())
		}
	})
}

func TestAMeterCountsWaitsInProgress(t *testing.T) {
	var m Meter
	m.Begin(time.Second)
	m.Begin(2 * time.Second)
	m.End(3 * time.Second)
	if got, want := m.Read(5*time.Second), (Reading{Waiting: 1, Total: 2, Seconds: 5}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

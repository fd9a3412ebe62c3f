package reserve

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testMemory = 128 * mib

// fakeNode is a full node that evicts only when the test says so, like a member of a cluster.
type fakeNode struct {
	noReclaimer
	Ledger
	*Pool
	data, protected atomic.Int64
}

func (n *fakeNode) MaxMemory() int64 { return testMemory }
func (n *fakeNode) Resident() int64  { return n.data.Load() + n.Total() }
func (n *fakeNode) Over() int64      { return n.data.Load() + n.Total() - testMemory }
func (n *fakeNode) Evictable() int64 { return n.data.Load() - n.protected.Load() }

func (n *fakeNode) evict(bytes int64) {
	n.data.Add(-bytes)
	n.Wake()
	synctest.Wait()
}

func (n *fakeNode) request(t *testing.T, need Need) *Reservation {
	r := new(Reservation).Init(n.Pool)
	t.Cleanup(r.Release)
	need.Deadline = time.Now().Add(3 * time.Second)
	r.Request(need, func() {})
	synctest.Wait()
	return r
}

func withFullNode(t *testing.T, f func(*testing.T, *fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := new(fakeNode)
		n.Pool = NewPool(n)
		n.SetReclaimer(n)
		n.data.Store(testMemory)
		t.Cleanup(func() {
			if s := n.Stats(); s.Reservations != 0 || n.Total() != 0 || n.Pending() != 0 {
				t.Errorf("after all releases: %+v, %d bytes charged, %d pending", s, n.Total(), n.Pending())
			}
		})
		f(t, n)
	})
}

func TestEvictionWakesTheQueueAndTheMemoryStaysCharged(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		r := n.request(t, Need{Bytes: 16 * mib})
		if n.evict(8 * mib); !r.Waiting() {
			t.Fatal("granted after half of the eviction")
		}
		if n.evict(8 * mib); r.Waiting() {
			t.Fatal("still waiting after the eviction")
		}
		if time.Sleep(time.Minute); n.Over() != 0 || n.Granted() != 16*mib {
			t.Errorf("%d bytes are free for other writes, and %d are granted", -n.Over(), n.Granted())
		}
		if r.Spend(6 * mib); n.Total() != 10*mib {
			t.Errorf("%d bytes are charged after 6 of 16 MiB were stored", n.Total())
		}
	})
}

func TestLargeRequestsTakeTurnsAndSmallOnesPass(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		first, second := n.request(t, Need{Bytes: 16 * mib}), n.request(t, Need{Bytes: 16 * mib})
		third := n.request(t, Need{Bytes: 4 * mib})
		if n.request(t, Need{Peak: 100 * kib}).Waiting() {
			t.Error("a small request waits behind large ones")
		}
		if n.Over() != 16*mib {
			t.Errorf("%d bytes must be evicted, want only those of the oldest request", n.Over())
		}
		n.evict(16 * mib)
		first.Release()
		if synctest.Wait(); second.Waiting() || !third.Waiting() {
			t.Errorf("waiting: second %v, third %v; want only the third", second.Waiting(), third.Waiting())
		}
	})
}

func TestSmallRequestsShareTheWindowInOrder(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		first := n.request(t, Need{Peak: 600 * kib})
		second, third := n.request(t, Need{Peak: 600 * kib}), n.request(t, Need{Peak: 100 * kib})
		if first.Waiting() || !second.Waiting() || !third.Waiting() {
			t.Fatalf("waiting: %v, %v, %v", first.Waiting(), second.Waiting(), third.Waiting())
		}
		if first.Release(); second.Waiting() || third.Waiting() {
			t.Error("the release did not admit both requests")
		}
	})
}

func TestSlowClientLosesItsTurnButKeepsItsMemory(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		slow := n.request(t, Need{Bytes: 8 * mib})
		n.evict(8 * mib)
		next := n.request(t, Need{Peak: 8 * mib})
		if n.request(t, Need{Peak: 8 * mib, Expedited: true}).Waiting() || !next.Waiting() {
			t.Error("only the expedited request should pass")
		}
		time.Sleep(maxTurn)
		if synctest.Wait(); next.Waiting() || slow.Charged() != 8*mib {
			t.Errorf("next waits: %v; the slow client has %d bytes", next.Waiting(), slow.Charged())
		}
	})
}

func TestMissingMemoryBecomesAnOverdraftAtTheDeadline(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		r := n.request(t, Need{Bytes: 16 * mib})
		n.evict(6 * mib)
		time.Sleep(3 * time.Second)
		if synctest.Wait(); n.Stats() != (Stats{Reservations: 1, Overdraft: 10 * mib, Waits: 1, Timeouts: 1}) {
			t.Errorf("%+v", n.Stats())
		}
		if missing, ok := r.TryGrow(20*mib, 0); missing != 14*mib || !ok {
			t.Errorf("TryGrow = %d, %v; the request must not wait again", missing, ok)
		}
	})
}

func TestGrowChargesOnlyFreeMemory(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		n.evict(3 * mib)
		r := n.request(t, Need{})
		if missing, ok := r.TryGrow(8*mib, 0); ok {
			t.Errorf("TryGrow succeeded although %d bytes are missing", missing)
		}
		if missing := r.Grow(8*mib, 0); missing != 5*mib || n.Over() != 0 {
			t.Errorf("%d bytes are missing, and the node is over by %d", missing, n.Over())
		}
	})
}

func TestReservationNeverFillsANodeThatCannotEvict(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		n.evict(10 * mib)
		n.protected.Store(n.data.Load())
		if r := n.request(t, Need{Bytes: 16 * mib}); r.Waiting() || n.Over() >= 0 {
			t.Errorf("waiting: %v; over by %d bytes", r.Waiting(), n.Over())
		}
	})
}

func TestStalledClientsCannotEmptyTheCache(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		for range 20 {
			n.request(t, Need{Bytes: 16 * mib})
			n.evict(n.Over())
			time.Sleep(time.Second)
		}
		if left := n.data.Load(); left < testMemory/2-16*mib {
			t.Errorf("%d bytes of data are left", left)
		}
	})
}

func TestLeaseExpires(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		n.evict(64 * mib)
		NewLeases(n.Pool).Request(1, Need{Bytes: 8 * mib}, time.Second, func() {})
		if time.Sleep(time.Second - 1); n.Total() != 8*mib {
			t.Errorf("%d bytes are charged before the expiry", n.Total())
		}
		if time.Sleep(2 * time.Nanosecond); n.Total() != 0 {
			t.Errorf("%d bytes are charged after the expiry", n.Total())
		}
	})
}

// Requests that grow while they hold memory could deadlock, which a timeout would reveal.
func TestRandomRequestsFinishWithoutTimeouts(t *testing.T) {
	for seed := range uint64(20) {
		withFullNode(t, func(t *testing.T, n *fakeNode) {
			var running atomic.Int32
			for client := range uint64(12) {
				running.Add(1)
				go func() {
					defer running.Add(-1)
					random, r := rand.New(rand.NewPCG(seed, client)), new(Reservation).Init(n.Pool)
					for range 20 {
						size := int64(64*kib) << random.IntN(7)
						r.Acquire(Need{Bytes: size, Deadline: time.Now().Add(maxTurn / 2), Expedited: random.IntN(4) == 0})
						time.Sleep(time.Millisecond)
						if _, ok := r.TryGrow(3*size, 0); !ok {
							r.Acquire(Need{Bytes: 3 * size, Deadline: time.Now().Add(maxTurn / 2)})
						}
						r.Spend(size)
						n.data.Add(size)
						r.Release()
					}
				}()
			}
			for running.Load() > 0 {
				n.evict(max(n.Over(), 0))
				time.Sleep(time.Millisecond)
			}
			if s := n.Stats(); s.Timeouts > 0 || s.Waits == 0 {
				t.Errorf("seed %d: %+v", seed, s)
			}
		})
	}
}

func TestPatientRequestsDoNotOverdrawWhileTheQueueMoves(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		var queue []*Reservation
		for range 20 {
			queue = append(queue, n.request(t, Need{Bytes: 6 * mib, Patient: true}))
		}
		for _, r := range queue {
			for range 10 { // each request outlasts its turn
				n.evict(max(n.Over(), 0))
				time.Sleep(maxTurn / 4)
			}
			r.Release()
		}
		if lost := testMemory - n.data.Load(); lost > testMemory/8 || n.Stats().Timeouts > 0 {
			t.Errorf("%d MiB were evicted: %+v", lost/mib, n.Stats())
		}
	})
}

func TestStalledReservationDelaysAnotherOnlyUntilItsDeadline(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		n.request(t, Need{Bytes: 20 * mib, Patient: true})
		n.evict(20 * mib)
		next := n.request(t, Need{Bytes: 20 * mib, Patient: true})
		if time.Sleep(2 * time.Second); n.Over() != 0 {
			t.Errorf("%d bytes are evicted for a second oversized request", n.Over())
		}
		time.Sleep(2 * time.Second)
		if n.evict(n.Over()); next.Waiting() || next.Charged() != 20*mib {
			t.Errorf("after the deadline: %+v", n.Stats())
		}
	})
}

func TestStalledRepliesDoNotDelayMuchSmallerOnes(t *testing.T) {
	for _, size := range []int64{400 * kib, 4 * mib} {
		withFullNode(t, func(t *testing.T, n *fakeNode) {
			for range 10 {
				stalled := n.NewReplyTurn(size)
				stalled.Take()
				t.Cleanup(stalled.Release)
			}
			small := n.NewReplyTurn(size / 10)
			defer small.Release()
			if n.NewReplyTurn(size).TryTake() || !small.TryTake() {
				t.Errorf("behind replies of %d bytes, only the small reply should get a turn", size)
			}
		})
	}
}

package sdk

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	lockKey = "job:{lock:1}"
	lockTTL = 6 * time.Second
)

// scriptFault is a hook through which a test decides the fate of each script call.
type scriptFault struct {
	atomic.Pointer[func(ctx context.Context, send func(context.Context) error) error]
}

func (f *scriptFault) set(fault func(context.Context, func(context.Context) error) error) {
	f.Store(&fault)
}

func (f *scriptFault) Command(ctx context.Context, name string, _ int, next func(context.Context) error) error {
	if fault := f.Load(); fault != nil && strings.HasPrefix(name, "EVAL") {
		return (*fault)(ctx, next)
	}
	return next(ctx)
}

// lockClient connects to a virtual cluster, starting at node i.
func lockClient(t *testing.T, cl *testcluster.InProcess, i int) (*client.Client, *client.Locks, *scriptFault) {
	fault := new(scriptFault)
	c, err := client.Dial(t.Context(), "redis://"+cl.Nodes[i].Addr(), client.WithHook(fault),
		client.WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) { return testcluster.Dial(addr) }))
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c, client.NewLocks(c, "job", client.LockPolicy{TTL: lockTTL}), fault
}

func acquireWithin(locks *client.Locks, d time.Duration) (*client.Lock, error) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return locks.Acquire(ctx, "1")
}

func TestLockRenewalAndAmbiguousReplies(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, cl *testcluster.InProcess) {
		cl.Start(1, "--partitions", "1")
		c, locks, fault := lockClient(t, cl, 0)
		_, rival, _ := lockClient(t, cl, 0)
		acquire := func(locks *client.Locks) *client.Lock {
			t.Helper()
			lock, err := acquireWithin(locks, time.Second)
			must(t, err)
			return lock
		}
		expect := func(what string, err, want error) {
			t.Helper()
			if !errors.Is(err, want) {
				t.Fatalf("%s: got %v, want %v", what, err, want)
			}
		}
		unavailable := func(context.Context, func(context.Context) error) error { return client.ErrUnavailable }

		lock := acquire(locks)
		fault.set(unavailable)
		time.Sleep(lockTTL / 2)
		fault.Store(nil)
		_, err := acquireWithin(rival, 2*lockTTL)
		expect("waiting for a held lock", err, context.DeadlineExceeded)
		expect("the holder after a brief outage", lock.Context().Err(), nil)
		_, err = c.Do(t.Context(), "FLUSHALL")
		must(t, err)
		time.Sleep(lockTTL / 5)
		expect("the holder after a flush", context.Cause(lock.Context()), client.ErrLockLost)
		next := acquire(rival)
		expect("releasing a lost lock", lock.Release(t.Context()), client.ErrLockLost)
		expect("the next holder's release", next.Release(t.Context()), nil)

		// The reply is slow, and no renewal succeeds. The time must count from the request.
		start := time.Now()
		fault.set(func(ctx context.Context, send func(context.Context) error) error {
			defer time.Sleep(lockTTL / 4)
			fault.set(unavailable)
			return send(ctx)
		})
		lock = acquire(locks)
		<-lock.Context().Done()
		if held := time.Since(start); held > lockTTL*2/3 {
			t.Fatalf("the context ended %v after the request", held)
		}
		fault.Store(nil)
		expect("releasing after a long outage", lock.Release(t.Context()), client.ErrLockLost)

		loseReplies := func(n int32) {
			var calls atomic.Int32
			fault.set(func(ctx context.Context, send func(context.Context) error) error {
				if err := send(ctx); err != nil || calls.Add(1) > n {
					return err
				}
				return client.ErrAmbiguous
			})
		}
		loseReplies(2)
		lock = acquire(locks)
		loseReplies(2)
		expect("a release with lost replies", lock.Release(t.Context()), nil)
		loseReplies(1000)
		_, err = acquireWithin(locks, time.Second)
		expect("acquiring without replies", err, context.DeadlineExceeded)
		must(t, acquire(rival).Release(t.Context()))
		fault.Store(nil)
		time.Sleep(time.Second)

		// The request arrives after its sender has given up and released.
		var delayed func(context.Context) error
		fault.set(func(ctx context.Context, send func(context.Context) error) error {
			fault.Store(nil)
			delayed = send
			<-ctx.Done()
			return client.ErrAmbiguous
		})
		_, err = acquireWithin(locks, time.Second)
		expect("acquiring with a delayed request", err, context.DeadlineExceeded)
		time.Sleep(time.Second)
		must(t, delayed(t.Context()))
		lock = acquire(locks)

		// A leader with a fast clock issued the last token, and then every key was lost.
		ahead := time.Now().Add(500 * time.Millisecond).UnixMicro()
		must(t, lock.Release(t.Context()))
		_, err = c.Do(t.Context(), "FLUSHALL")
		must(t, err)
		if lock = acquire(locks); lock.Token() <= ahead {
			t.Fatalf("got token %d after %d", lock.Token(), ahead)
		}

		c.Close()
		expect("the holder after Close", context.Cause(lock.Context()), client.ErrLockLost)
	})
}

func TestReleasedLocksAreForgottenWhileTokensRise(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, cl *testcluster.InProcess) {
		cl.Start(1, "--partitions", "1")
		c, locks, _ := lockClient(t, cl, 0)
		keys := func() int64 {
			t.Helper()
			reply, err := c.Do(t.Context(), "EXISTS", "job:{lock:1}:token")
			must(t, err)
			n, err := reply.Int()
			must(t, err)
			return n
		}
		var last int64
		useLock := func() {
			t.Helper()
			lock, err := acquireWithin(locks, time.Second)
			must(t, err)
			if lock.Token() <= last {
				t.Fatalf("got token %d after %d", lock.Token(), last)
			}
			last = lock.Token()
			must(t, lock.Release(t.Context()))
		}

		for pause := time.Duration(0); pause < 8*time.Second; pause += 500 * time.Millisecond {
			useLock()
			time.Sleep(pause)
		}
		if keys() != 0 {
			t.Fatal("the token of a released lock is still stored after 7 s")
		}

		// After the clock was set back by a minute, the last token must stay until the clock has passed it.
		last = time.Now().Add(time.Minute).UnixMicro()
		_, err := c.Do(t.Context(), "SET", "job:{lock:1}:token", last)
		must(t, err)
		useLock()
		time.Sleep(30 * time.Second)
		if keys() != 1 {
			t.Fatal("a token that is ahead of the clock was forgotten")
		}
		useLock()
	})
}

// lockEvent is an operation of the model: an acquisition, the end of a holder's context, or a flush.
type lockEvent struct {
	kind  string
	token int64
}

type lockState struct{ holder, highest int64 }

// lockModel allows one holder at a time and only rising tokens. A flush frees the lock.
var lockModel = porcupine.Model{
	Init: func() any { return lockState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, e := state.(lockState), input.(lockEvent)
		if e.kind == "acquire" {
			return s.holder == 0 && e.token > s.highest, lockState{e.token, e.token}
		}
		if e.kind == "flush" || e.token == s.holder {
			s.holder = 0
		}
		return true, s
	},
}

type lockHistory struct {
	clock atomic.Int64
	mu    sync.Mutex
	ops   []porcupine.Operation
}

func (h *lockHistory) add(call int64, e lockEvent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{Call: call, Return: h.clock.Add(1), Input: e})
}

// contend acquires and releases the lock until ctx ends. Some holders stay until they lose the lock.
func (h *lockHistory) contend(ctx context.Context, locks *client.Locks, acquired *atomic.Int64) {
	for ctx.Err() == nil {
		call := h.clock.Add(1)
		lock, err := acquireWithin(locks, rand.N(2*time.Second))
		if err != nil {
			continue
		}
		h.add(call, lockEvent{"acquire", lock.Token()})
		acquired.Add(1)
		hold := rand.N(200 * time.Millisecond)
		if rand.N(15) == 0 {
			hold = lockTTL * 3 / 2
		}
		select {
		case <-lock.Context().Done():
		case <-time.After(hold):
		}
		h.add(h.clock.Add(1), lockEvent{"end", lock.Token()})
		_ = lock.Release(ctx) // the fault may outlast the release
		time.Sleep(rand.N(100 * time.Millisecond))
	}
}

func TestLockIsLinearizableUnderFaults(t *testing.T) { checkLockUnderFaults(t, 1) }

func TestLockIsLinearizableUnderRepeatedFaults(t *testing.T) {
	suite.Long(t)
	checkLockUnderFaults(t, 6)
}

func checkLockUnderFaults(t *testing.T, rounds int) {
	testcluster.RunVirtual(t, func(t *testing.T, cl *testcluster.InProcess) {
		cl.Start(3, "--partitions", "1")
		var h lockHistory
		var acquired atomic.Int64
		var workers sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer workers.Wait()
		defer stop()
		admin, _, _ := lockClient(t, cl, 0)
		for i := range 4 {
			_, locks, fault := lockClient(t, cl, i%3)
			fault.set(func(ctx context.Context, send func(context.Context) error) error {
				if err := send(ctx); err != nil || rand.N(10) > 0 {
					return err
				}
				return client.ErrAmbiguous
			})
			workers.Go(func() { h.contend(ctx, locks, &acquired) })
		}
		progress := func(after string) {
			want := acquired.Load() + 5
			for deadline := time.Now().Add(30 * lockTTL); acquired.Load() < want; time.Sleep(50 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("the lock is stuck after %s", after)
				}
			}
		}
		leader := func() (i int) {
			cl.Await("a healthy cluster", func() bool { i = cl.Leader(lockKey); return i >= 0 && cl.Healthy(3) })
			return i
		}
		for range rounds {
			progress("the start of a round")
			call := h.clock.Add(1)
			_, err := admin.Do(ctx, "FLUSHALL")
			must(t, err)
			h.add(call, lockEvent{kind: "flush"})
			progress("a flush")
			for _, all := range []bool{false, true} { // isolate the leader, then every node
				first := leader()
				id := func(i int) []bus.NodeID { return []bus.NodeID{cl.Nodes[(first+i)%3].Node().ID()} }
				if all {
					cl.Network.Partition(id(0), id(1), id(2))
				} else {
					cl.Network.Partition(id(0), append(id(1), id(2)...))
				}
				time.Sleep(lockTTL + time.Second)
				cl.Network.HealAll()
				progress("an isolation")
			}
			leader()
		}
		i := leader()
		cl.Network.Crash(cl.Nodes[i].Node().ID())
		testcluster.CloseServers(0, cl.Nodes[i])
		cl.Nodes = slices.Delete(cl.Nodes, i, i+1)
		progress("the leader's death")
		stop()
		workers.Wait()
		t.Logf("%d acquisitions", acquired.Load())
		if !porcupine.CheckOperations(lockModel, h.ops) {
			t.Fatalf("the history is not linearizable: %v", h.ops)
		}
	})
}

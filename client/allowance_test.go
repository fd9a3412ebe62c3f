package client

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	callerTime = 300 * time.Millisecond
	loadTime   = callerTime * 55 / 100
)

// stallingServer gives every read the same answer. Once it has sent a number of replies, it hangs
// until thaw is called. Reads also end with their context.
type stallingServer struct {
	leaser
	answer   answer
	replies  atomic.Int64 // left before it hangs
	refusals atomic.Int64 // fills and releases that still fail
	thawed   chan struct{}
	thaw     func()

	loads, filled, released, invalidated atomic.Int64
}

func stallingCache(t *testing.T, s state, replies int64, p Policy) (*Cache[int], *stallingServer) {
	srv := &stallingServer{answer: answer{state: s, value: []byte("7")}, thawed: make(chan struct{})}
	srv.thaw = sync.OnceFunc(func() { close(srv.thawed) })
	srv.replies.Store(replies)
	c := &Client{opts: defaults(), chain: newChain(nil)}
	c.life, c.end = context.WithCancel(context.Background())
	c.link.Store(&link{leases: srv})
	t.Cleanup(func() {
		c.end()
		srv.thaw()
		c.workers.Wait()
	})
	return NewCache(c, "n", JSON[int](), p), srv
}

func (s *stallingServer) stall(ctx context.Context) error {
	if s.replies.Add(-1) >= 0 {
		return nil
	}
	select {
	case <-s.thawed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *stallingServer) write(count *atomic.Int64) error {
	if s.stall(context.Background()); s.refusals.Add(-1) >= 0 {
		return ErrUnavailable
	}
	count.Add(1)
	return nil
}

func (s *stallingServer) peek(ctx context.Context, _ string) (answer, error) {
	return s.answer, s.stall(ctx)
}

func (s *stallingServer) one(ctx context.Context, key string, _ time.Duration) (answer, error) {
	return s.peek(ctx, key)
}

func (s *stallingServer) read(ctx context.Context, keys []string, _ time.Duration) (all []answer, _ error) {
	if err := s.stall(ctx); err != nil {
		return nil, err
	}
	for range keys {
		all = append(all, s.answer)
	}
	return all, nil
}

func (s *stallingServer) wait(context.Context, string, time.Duration) (answer, error) {
	<-s.thawed
	return answer{value: []byte("7")}, nil
}

func (s *stallingServer) fill(context.Context, string, token, *fill) (bool, error) {
	return true, s.write(&s.filled)
}

func (s *stallingServer) giveUp(context.Context, string, token, time.Duration) error {
	return s.write(&s.released)
}

func (s *stallingServer) invalidate(context.Context, []string) error { return s.write(&s.invalidated) }

func (s *stallingServer) hold(context.Context, string, time.Duration) error {
	return s.stall(context.Background())
}

// load takes more than half of the caller's time.
func (s *stallingServer) load(context.Context) (Loaded[int], error) {
	s.loads.Add(1)
	time.Sleep(loadTime)
	return Loaded[int]{Value: 7}, nil
}

func limitedTo(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func (s *stallingServer) expect(t *testing.T, k *Cache[int], want Source) {
	t.Helper()
	if v, meta, err := k.GetOrLoad(limitedTo(t, callerTime), "1", s.load); v != 7 || meta.Source != want || err != nil {
		t.Errorf("got %d from %v, %v; want 7 from %v", v, meta.Source, err, want)
	}
}

func (s *stallingServer) expectMany(t *testing.T, k *Cache[int], n int) {
	t.Helper()
	var ids []string
	rows := map[string]Loaded[int]{}
	for i := range n {
		ids = append(ids, strconv.Itoa(i))
		rows[ids[i]] = Loaded[int]{Value: 7}
	}
	got, err := k.GetOrLoadMany(limitedTo(t, callerTime), ids, func(ctx context.Context, _ []string) (map[string]Loaded[int], error) {
		_, err := s.load(ctx)
		return rows, err
	})
	if len(got) != n || err != nil {
		t.Errorf("got %d of %d values, %v", len(got), n, err)
	}
}

func expectCount(t *testing.T, what string, count *atomic.Int64, want int64) {
	t.Helper()
	if got := count.Load(); got != want {
		t.Errorf("got %d %s, want %d", got, what, want)
	}
}

func TestReadsMeetTheirDeadlineWhereverTheCacheHangs(t *testing.T) {
	for _, step := range []struct {
		name    string
		state   state
		replies int64
		source  Source
	}{
		{"lease", isLoad, 0, FromDirect},
		{"fill", isLoad, 1, FromLoad},
		{"wait", isWait, 1, FromDirect},
		{"discard", isHit, 1, FromDirect},
	} {
		t.Run(step.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k, srv := stallingCache(t, step.state, step.replies, Policy{})
				srv.answer.value = []byte("not JSON")
				srv.expect(t, k, step.source)
				k, srv = stallingCache(t, step.state, step.replies, Policy{})
				srv.answer.value = []byte("not JSON")
				srv.expectMany(t, k, 3*abreast)
			})
		})
	}
}

func TestOverdueRepliesOpenTheBreakerUntilTheCacheReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isHit, 0, Policy{})
		for i := range sickAfter + 1 {
			began, want := time.Now(), loadTime
			if i < sickAfter {
				want += callerTime / allowanceShare
			}
			if srv.expect(t, k, FromDirect); time.Since(began) != want {
				t.Errorf("read %d took %v, want %v", i, time.Since(began), want)
			}
		}
		srv.thaw()
		time.Sleep(time.Millisecond)
		srv.expect(t, k, FromServer)
	})
}

func TestAnOverdueRequestEndsAtTheCallersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, _ := stallingCache(t, isHit, 0, Policy{})
		ctx, cancel := context.WithTimeout(t.Context(), callerTime)
		began, ran := time.Now(), make(chan time.Duration)
		err := k.c.within(ctx, k.allowance(ctx), "LEASE", func(ctx context.Context) error {
			sleep(ctx, time.Hour)
			ran <- time.Since(began)
			return ctx.Err()
		})
		cancel()
		if took := <-ran; !errors.Is(err, ErrTimeout) || took != callerTime {
			t.Errorf("got %v, and the request ran for %v; want ErrTimeout and %v", err, took, callerTime)
		}
	})
}

func TestSkippedBatchesDoNotKeepTheBreakerOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isHit, 100, Policy{})
		for range sickAfter {
			k.c.health.saw(true)
		}
		for range 5 {
			srv.expectMany(t, k, 1)
		}
		expectCount(t, "loads", &srv.loads, 2)
	})
}

func TestPolicyFailGivesTheCacheTheWholeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isHit, 0, Policy{OnDown: Fail()})
		time.AfterFunc(callerTime*9/10, srv.thaw)
		srv.expect(t, k, FromServer)
	})
}

func TestWaitersBypassALeaseOnlyAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isWait, 100, Policy{})
		time.AfterFunc(callerTime*9/10, srv.thaw)
		srv.expect(t, k, FromServer)
		expectCount(t, "loads", &srv.loads, 0)

		k, srv = stallingCache(t, isWait, 100, Policy{})
		k.c.health.saw(true)
		srv.expect(t, k, FromDirect)
	})
}

func TestUnusedLeasesAreReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isLoad, 0, Policy{})
		k.c.health.noteIncident() // only then do requests outlast their allowance
		srv.expectMany(t, k, 3)
		srv.thaw()
		time.Sleep(time.Second)
		expectCount(t, "releases of late leases", &srv.released, 3)
		expectCount(t, "fills with directly loaded values", &srv.filled, 0)

		srv.refusals.Store(3)
		srv.expect(t, k, FromLoad)
		time.Sleep(time.Second)
		expectCount(t, "releases after a failed fill", &srv.released, 4)
	})
}

func TestUpdateCommitsInTimeWhileTheCacheHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, srv := stallingCache(t, isHit, 0, Policy{})
		for _, want := range []time.Duration{callerTime / 4, callerTime / 4, 0} {
			ctx, began := limitedTo(t, callerTime), time.Now()
			err := k.Update(ctx, "1", func(ctx context.Context) error {
				if waited := time.Since(began); waited != want {
					t.Errorf("the commit started after %v, want %v", waited, want)
				}
				_, err := srv.load(ctx)
				return err
			})
			if !errors.Is(err, ErrInvalidate) || ctx.Err() != nil {
				t.Errorf("got %v after %v, want ErrInvalidate before the deadline", err, time.Since(began))
			}
		}
		srv.thaw()
		time.Sleep(time.Second)
		expectCount(t, "invalidations", &srv.invalidated, 3)
	})
}

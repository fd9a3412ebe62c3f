package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/protocol"
)

// pausableCluster is a mockCluster in which every key holds "cached", and whose nodes can all be paused.
type pausableCluster struct {
	mockCluster
	resumed atomic.Pointer[chan struct{}]
}

func newPausableCluster() *pausableCluster {
	m := new(pausableCluster)
	m.override = func(command []protocol.Reply) string {
		if resumed := m.resumed.Load(); resumed != nil {
			<-*resumed
		}
		const value, hit = "$6\r\ncached\r\n", "*5\r\n+hit\r\n$6\r\ncached\r\n_\r\n:-1\r\n:0\r\n"
		array := func(n int, element string) string { return fmt.Sprintf("*%d\r\n%s", n, strings.Repeat(element, n)) }
		job := "*2\r\n+1-1\r\n" + string(wire("id", "1", "failed", "0", "at", "0", "job", "cached"))
		switch string(command[0].Str) {
		case "COMMAND":
			return array(len(family), "*0\r\n")
		case "GET":
			if strings.HasPrefix(string(command[1].Str), "sessions:") {
				return "_\r\n"
			}
			return value
		case "MGET":
			if strings.HasPrefix(string(command[1].Str), "sessions:") {
				return array(2, "_\r\n")
			}
			return array(len(command)-1, value)
		case "LEASE":
			return "$14\r\ncached\x00\x00\x00\x00\x00\x00\x00\x00\r\n"
		case "MLEASE":
			return array(len(command)-2, hit)
		case "DEL", "DELEX", "XDEL", "PUBLISH", "LEASEFILL":
			return ":1\r\n"
		case "SUBSCRIBE":
			channel := fmt.Sprintf("$%d\r\n%s\r\n", len(command[1].Str), command[1].Str)
			return ">3\r\n$9\r\nsubscribe\r\n" + channel + ":1\r\n>3\r\n$7\r\nmessage\r\n" + channel + value
		case "XRANGE":
			return array(1, job)
		case "XREADGROUP":
			return "%1\r\n+" + string(command[len(command)-2].Str) + "\r\n" + array(1, job)
		case "INCREX":
			return array(2, ":1\r\n")
		case "SCAN":
			return "*2\r\n$1\r\n0\r\n" + array(1, value)
		case "EVAL", "EVALSHA", "EVALSHA_RO":
			if len(command) > 3 && string(command[3].Str) == "quota" {
				return array(3, ":1\r\n")
			}
			switch string(command[1].Str) {
			case queueStats.sha:
				return array(5, ":1\r\n")
			case takeOver.sha, keepJobs.sha:
				return "*0\r\n"
			case endSession.sha:
				return "+\r\n"
			}
			return ":1\r\n"
		}
		return ""
	}
	return m
}

// pause stops all nodes for d.
func (m *pausableCluster) pause(d time.Duration) {
	resumed := make(chan struct{})
	m.resumed.Store(&resumed)
	time.AfterFunc(d, func() { close(resumed) })
}

// slowDatabase runs five loads at a time, each for 100 ms.
type slowDatabase struct {
	conns  chan struct{}
	served atomic.Int64
}

func newDatabase() *slowDatabase { return &slowDatabase{conns: make(chan struct{}, 5)} }

func (db *slowDatabase) load(ctx context.Context) (Loaded[string], error) {
	select {
	case db.conns <- struct{}{}:
	case <-ctx.Done():
		return Loaded[string]{}, ctx.Err()
	}
	db.served.Add(1)
	time.Sleep(100 * time.Millisecond)
	<-db.conns
	return Loaded[string]{Value: "loaded"}, nil
}

func (db *slowDatabase) loadMany(ctx context.Context, ids []string) (map[string]Loaded[string], error) {
	row, err := db.load(ctx)
	rows := map[string]Loaded[string]{}
	for _, id := range ids {
		rows[id] = row
	}
	return rows, err
}

// application makes calls.
type application struct {
	*Client
	cache *Cache[string]
	db    *slowDatabase
}

type callKind int

const (
	repeatableCall  callKind = iota // the client may send it again
	writingCall                     // may end as ambiguous
	loadingCall                     // falls back to the database
	updatingCall                    // may end with ErrInvalidate
	subscribingCall                 // reconnects until its context ends
	workingCall                     // like subscribingCall, and then waits up to queueStop for the server
)

// overrun returns how long a call may continue after its context ends.
func (k callKind) overrun() time.Duration {
	if k == workingCall {
		return queueStop
	}
	return 0
}

func errorOf[T any](_ T, err error) error { return err }

func expectValue(v string, err error) error {
	if err == nil && v != "cached" && v != "loaded" {
		return fmt.Errorf("wrong value %q", v)
	}
	return err
}

func expectTrue(ok bool, err error) error {
	if err == nil && !ok {
		return errors.New("wrong result")
	}
	return err
}

func (a application) sessions() *Sessions[string] {
	return NewSessions(a.Client, "sessions", Text(), SessionPolicy{})
}

func (a application) token(user string) string {
	s := a.sessions()
	return s.newToken(s.hash(user))
}

func expectNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return expectTrue(false, err)
}

func (a application) jobs() *Queue[string] {
	return NewQueue(a.Client, "{jobs}", Text(), QueuePolicy{Workers: 1})
}

// workOnce runs a worker until it has handled a job.
func workOnce(ctx context.Context, a application, _ string) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	var got string
	err := a.jobs().Work(working, func(_ context.Context, j Job[string]) error {
		got = j.Value
		stop()
		return nil
	})
	if err == nil && got == "" {
		err = ctx.Err()
	}
	return expectValue(got, err)
}

var everyCall = map[string]struct {
	kind callKind
	call func(ctx context.Context, a application, id string) error
}{
	"Get": {repeatableCall, func(ctx context.Context, a application, id string) error {
		v, err := a.Get(ctx, id)
		return expectValue(string(v), err)
	}},
	"MGet": {repeatableCall, func(ctx context.Context, a application, id string) error {
		vs, err := a.MGet(ctx, id, "other")
		return expectValue(string(vs[id]), err)
	}},
	"Set": {writingCall, func(ctx context.Context, a application, id string) error { return a.Set(ctx, id, nil, 0) }},
	"MSet": {writingCall, func(ctx context.Context, a application, id string) error {
		return a.MSet(ctx, map[string][]byte{id: nil, "other": nil}, 0)
	}},
	"Del":     {writingCall, func(ctx context.Context, a application, id string) error { return errorOf(a.Del(ctx, id)) }},
	"Do":      {writingCall, func(ctx context.Context, a application, _ string) error { return incr(ctx, a.Client) }},
	"BLPOP":   {writingCall, func(ctx context.Context, a application, id string) error { return errorOf(a.Do(ctx, "BLPOP", id, 0)) }},
	"Publish": {writingCall, func(ctx context.Context, a application, id string) error { return errorOf(a.Publish(ctx, id, nil)) }},
	"Script": {writingCall, func(ctx context.Context, a application, id string) error {
		return errorOf(a.Script("return 1").Run(ctx, []string{id}))
	}},
	"Pipeline": {writingCall, func(ctx context.Context, a application, id string) error {
		p := a.Pipeline()
		p.Do("INCR", id)
		return errorOf(p.Exec(ctx))
	}},
	"Tx": {writingCall, func(ctx context.Context, a application, id string) error {
		return a.Tx(ctx, []string{id}, func(tx *Tx) error { tx.Queue("INCR", id); return nil })
	}},
	"Scan": {repeatableCall, func(ctx context.Context, a application, _ string) error {
		for key, err := range a.Scan(ctx, "*") {
			return expectValue(key, err)
		}
		return errors.New("no key")
	}},
	"Allow": {writingCall, func(ctx context.Context, a application, id string) error {
		return expectTrue(a.Allow(ctx, id, 5, time.Minute))
	}},
	"AllowQuota": {writingCall, func(ctx context.Context, a application, _ string) error {
		q, err := a.AllowQuota(ctx, "quota", 5, time.Minute)
		return expectTrue(q.Allowed && q.Remaining == 4, err)
	}},
	"Queue.Put": {writingCall, func(ctx context.Context, a application, id string) error {
		return errorOf(a.jobs().Put(ctx, id))
	}},
	"Queue.Work": {workingCall, workOnce},
	"Queue.Stats": {repeatableCall, func(ctx context.Context, a application, _ string) error {
		s, err := a.jobs().Stats(ctx)
		return expectTrue(s.Running == 1, err)
	}},
	"Queue.Dead": {repeatableCall, func(ctx context.Context, a application, _ string) error {
		for j, err := range a.jobs().Dead(ctx) {
			return expectValue(j.Value, err)
		}
		return errors.New("no job")
	}},
	"Queue.Requeue": {writingCall, func(ctx context.Context, a application, id string) error {
		return a.jobs().Requeue(ctx, DeadJob[string]{entry: id})
	}},
	"Queue.Discard": {writingCall, func(ctx context.Context, a application, id string) error {
		return a.jobs().Discard(ctx, DeadJob[string]{entry: id})
	}},
	"Subscribe": {subscribingCall, func(ctx context.Context, a application, id string) error {
		for m, err := range a.Subscribe(ctx, id) {
			if !errors.Is(err, ErrGap) {
				return expectValue(string(m.Payload), err)
			}
		}
		return errors.New("no message")
	}},
	"DelIfEqual": {writingCall, func(ctx context.Context, a application, id string) error {
		return expectTrue(a.DelIfEqual(ctx, id, nil))
	}},
	"Topology": {repeatableCall, func(ctx context.Context, a application, _ string) error {
		top, err := a.Topology(ctx)
		return expectTrue(len(top.Shards) == 1, err)
	}},
	"Cache.InvalidateTags": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return a.cache.InvalidateTags(ctx, id)
	}},
	"Sessions.Update": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return expectNotFound(a.sessions().Update(ctx, a.token(id), func(*string) error { return nil }))
	}},
	"Sessions.Rotate": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return expectNotFound(errorOf(a.sessions().Rotate(ctx, a.token(id))))
	}},
	"Sessions.End": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return a.sessions().End(ctx, a.token(id))
	}},
	"Sessions.Start": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return errorOf(a.sessions().Start(ctx, id, "v"))
	}},
	"Sessions.Get": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return expectNotFound(errorOf(a.sessions().Get(ctx, a.token(id))))
	}},
	"Sessions.EndAll": {repeatableCall, func(ctx context.Context, a application, id string) error { return a.sessions().EndAll(ctx, id) }},
	"Lock": {repeatableCall, func(ctx context.Context, a application, id string) error {
		l, err := NewLocks(a.Client, "locks", LockPolicy{}).Acquire(ctx, id)
		if err != nil {
			return err
		}
		return l.Release(ctx)
	}},
	"Cache.Get":  {repeatableCall, func(ctx context.Context, a application, id string) error { return expectValue(a.cache.Get(ctx, id)) }},
	"Put":        {repeatableCall, func(ctx context.Context, a application, id string) error { return a.cache.Put(ctx, id, "v") }},
	"Invalidate": {repeatableCall, func(ctx context.Context, a application, id string) error { return a.cache.Invalidate(ctx, id) }},
	"InvalidateTags": {repeatableCall, func(ctx context.Context, a application, id string) error {
		return a.InvalidateTags(ctx, id)
	}},
	"Update": {updatingCall, func(ctx context.Context, a application, id string) error {
		return a.cache.Update(ctx, id, func(ctx context.Context) error { return ctx.Err() })
	}},
	"GetOrLoad": {loadingCall, func(ctx context.Context, a application, id string) error {
		v, _, err := a.cache.GetOrLoad(ctx, id, a.db.load)
		return expectValue(v, err)
	}},
	"GetOrLoadMany": {loadingCall, func(ctx context.Context, a application, id string) error {
		vs, err := a.cache.GetOrLoadMany(ctx, []string{id, "other"}, a.db.loadMany)
		return errors.Join(expectValue(vs[id], err), expectValue(vs["other"], err))
	}},
}

// start connects an application, and opens its connections by making calls.
func (m *pausableCluster) start(t *testing.T, call func(context.Context, application, string) error, opts ...Option) application {
	c := m.dial(t, "b:1", opts...)
	a := application{c, NewCache(c, "n", Text(), Policy{}), newDatabase()}
	for range 20 {
		if err := call(limitedTo(t, time.Minute), a, "warm"); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// callsEvery starts n calls at an interval, and waits for them.
func callsEvery(interval time.Duration, n int, call func(id string)) {
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { call(strconv.Itoa(i)) })
		time.Sleep(interval)
	}
	calls.Wait()
}

func TestEveryCallUnderEveryFault(t *testing.T) {
	const deadline = time.Second
	for _, fault := range []struct {
		name     string
		begin    func(*pausableCluster)
		interval time.Duration // between calls; the database serves one load per 20 ms
		calls    int
		maxLoads int64
		accepts  func(callKind, error) bool
	}{
		{"brief pause", func(m *pausableCluster) { m.pause(deadline / 2) }, 4 * time.Millisecond, 200, 20,
			func(k callKind, err error) bool {
				return err == nil || k == updatingCall && errors.Is(err, ErrInvalidate)
			}},
		{"long hang", func(m *pausableCluster) { m.pause(time.Minute) }, 200 * time.Millisecond, 40, 40,
			func(k callKind, err error) bool {
				if k == loadingCall {
					return err == nil
				}
				return IsDown(err) || errors.Is(err, context.DeadlineExceeded) || k == updatingCall && errors.Is(err, ErrInvalidate)
			}},
		{"failover", func(m *pausableCluster) { m.fault.Store(&leaderFault{closes: true}); m.failed.Store(true) }, 50 * time.Millisecond, 20, 0,
			func(k callKind, err error) bool {
				return err == nil || k == writingCall && errors.Is(err, ErrAmbiguous)
			}},
	} {
		for name, c := range everyCall {
			t.Run(fault.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := newPausableCluster()
					a := m.start(t, c.call)
					m.writes.Store(0)
					fault.begin(m)
					callsEvery(fault.interval, fault.calls, func(id string) {
						began := time.Now()
						err := c.call(limitedTo(t, deadline), a, id)
						if took := time.Since(began); !fault.accepts(c.kind, err) || took > deadline+c.kind.overrun() {
							t.Errorf("call %s returned %v after %v", id, err, took)
						}
					})
					loads := a.db.served.Load()
					time.Sleep(2 * time.Minute)
					expectCount(t, "loads once no caller is left", &a.db.served, loads)
					if loads > fault.maxLoads || m.writes.Load() > int64(fault.calls) {
						t.Errorf("%d calls caused %d loads and %d writes", fault.calls, loads, m.writes.Load())
					}
					if err := c.call(limitedTo(t, deadline), a, "later"); err != nil {
						t.Errorf("after the fault: %v", err)
					}
				})
			})
		}
	}
}

func TestCallsToAHungServerEndAtCancelOrCommandTimeout(t *testing.T) {
	const limit = 100 * time.Millisecond
	for name, c := range everyCall {
		if c.kind == loadingCall || c.kind == updatingCall {
			continue
		}
		for _, canceled := range []bool{true, false} {
			if !canceled && (name == "BLPOP" || name == "Lock" || c.kind == subscribingCall || c.kind == workingCall) { // they wait for as long as their context allows
				continue
			}
			t.Run(fmt.Sprintf("%s/canceled=%v", name, canceled), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m, timeout := newPausableCluster(), limit
					if canceled {
						timeout = time.Minute
					}
					a := m.start(t, c.call, WithTimeouts(0, timeout))
					m.pause(time.Minute)
					callsEvery(limit/3, 5, func(id string) {
						ctx, began := context.Background(), time.Now()
						if canceled {
							var cancel func()
							ctx, cancel = context.WithTimeout(ctx, time.Hour)
							time.AfterFunc(limit, cancel)
						}
						if err := c.call(ctx, a, id); err == nil || time.Since(began) > limit+c.kind.overrun() {
							t.Errorf("call %s returned %v after %v", id, err, time.Since(began))
						}
					})
				})
			})
		}
	}
}

func TestCallsKeepTheirDeadlineWhenTheQueueIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPausableCluster()
		a := m.start(t, everyCall["Set"].call, WithRouting(Single), func(o *options) { o.conns = -1 })
		m.pause(time.Second)
		callsEvery(100*time.Microsecond, 3*maxQueued, func(id string) {
			began := time.Now()
			if _, err := a.Get(limitedTo(t, 100*time.Millisecond), id); err == nil || time.Since(began) > 100*time.Millisecond {
				t.Errorf("call %s returned %v after %v", id, err, time.Since(began))
			}
		})
		if _, err := a.Get(limitedTo(t, time.Second), "k"); err != nil {
			t.Errorf("after the pause: %v", err)
		}
	})
}

func TestClientConnectsIfConnectingOutlastsEveryCall(t *testing.T) {
	for _, timeout := range []time.Duration{100 * time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := newPausableCluster()
			c := m.dial(t, "b:1", WithTimeouts(0, timeout), WithCredentials(func(context.Context) (_, _ string, _ error) {
				time.Sleep(300 * time.Millisecond)
				return
			}))
			time.Sleep(time.Second)
			var succeeded, unsent int64
			for range 30 {
				if err := incr(limitedTo(t, 200*time.Millisecond), c); err == nil {
					succeeded++
				} else if errors.Is(err, ErrUnavailable) {
					unsent++
				}
			}
			// A timeout moves the next call to another node. Each of the three takes up to three calls to connect.
			if succeeded < 30-3*3 {
				t.Errorf("only %d of 30 calls succeeded", succeeded)
			}
			if writes := m.writes.Load(); writes > 30-unsent {
				t.Errorf("the server received %d of 30 writes, although %d were reported as not sent", writes, unsent)
			}
		})
	}
}

func TestPooledCallsConnectIfConnectingOutlastsEveryCall(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{
		"blocking": func(ctx context.Context, c *Client) error { return errorOf(c.Do(ctx, "BLPOP", "k", 0)) },
		"long pipeline": func(ctx context.Context, c *Client) error {
			p := c.Pipeline()
			for range rueidis.DefaultBlockingPipeline {
				p.Do("SET", "k", "v")
			}
			return errorOf(p.Exec(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newPausableCluster().dial(t, "b:1", WithCredentials(func(ctx context.Context) (_, _ string, _ error) {
					sleep(ctx, 300*time.Millisecond)
					return "", "", ctx.Err()
				}))
				time.Sleep(time.Second)
				for i := range 15 {
					if err := call(limitedTo(t, 200*time.Millisecond), c); err != nil && i >= 12 {
						t.Errorf("call %d: %v", i, err)
					}
				}
			})
		})
	}
}

func TestSingleRoutingLeavesOnlyAHungAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPausableCluster()
		c := m.dial(t, "a:1,b:1", WithRouting(Single))
		m.pause(time.Second)
		if err := incr(t.Context(), c); err != nil {
			t.Error(err)
		}
		expectCount(t, "writes to the first address after a pause", &m.direct, 1)

		m.fault.Store(&leaderFault{})
		for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(callerTime) {
			c.Get(limitedTo(t, callerTime), "k")
		}
		for _, c := range []*Client{c, m.dial(t, "a:1,b:1", WithRouting(Single))} {
			for range 10 {
				if err := incr(limitedTo(t, callerTime), c); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

func TestConnectionsOfABurstAreReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPausableCluster()
		a := m.start(t, everyCall["Set"].call)
		time.Sleep(5 * time.Second) // the connections of Dial close in the background
		before := m.conns.Load()
		m.pause(100 * time.Millisecond)
		callsEvery(0, 50, func(id string) { a.Do(t.Context(), "BLPOP", id, 0) })
		expectCount(t, "connections after the burst", &m.conns, before+50)
		synctest.Sleep(trimPoolEvery)
		expectCount(t, "connections when idle", &m.conns, before+idleConns)
	})
}

func TestDirectLoadEndsWithItsLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, _ := stallingCache(t, isHit, 0, Policy{OnDown: LoadDirect(1)})
		var loads atomic.Int64
		var ran time.Duration
		var callers sync.WaitGroup
		call := func(id string, deadline time.Duration) {
			callers.Go(func() {
				k.loadDirect(limitedTo(t, deadline), id, func(ctx context.Context) (Loaded[int], error) {
					loads.Add(1)
					began := time.Now()
					<-ctx.Done()
					if id == "shared" {
						ran = time.Since(began)
					}
					return Loaded[int]{}, ctx.Err()
				}, errSick)
			})
			synctest.Wait()
		}
		call("first", 2*time.Second)
		call("dropped", time.Second)
		call("shared", 3*time.Second)
		call("shared", 5*time.Second)
		callers.Wait()
		synctest.Wait()
		expectCount(t, "loads", &loads, 2)
		if ran != 3*time.Second {
			t.Errorf("the shared load ran for %v, want 3s", ran)
		}
	})
}

func TestWorkRecordsResultsThroughAPauseButNotBeyondGrace(t *testing.T) {
	const grace = 5 * time.Second
	for pause, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Minute: grace + 2*queueStop} {
		synctest.Test(t, func(t *testing.T) {
			m := newPausableCluster()
			a := m.start(t, workOnce)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			began := time.Now()
			err := NewQueue(a.Client, "{jobs}", Text(), QueuePolicy{Workers: 1, Grace: grace}).Work(ctx, func(context.Context, Job[string]) error {
				m.pause(pause)
				stop()
				return nil
			})
			if took := time.Since(began); err != nil || took < min(pause, grace) || took > want {
				t.Errorf("with a pause of %v, Work returned %v after %v; want at most %v", pause, err, took, want)
			}
		})
	}
}

func TestRunningSubscriptionReportsAGapOnlyAfterAHang(t *testing.T) {
	for pause, wantGap := range map[time.Duration]bool{500 * time.Millisecond: false, 20 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			m := newPausableCluster()
			messages, gap := 0, false // the server sends one message per SUBSCRIBE
			for _, err := range m.dial(t, "b:1").Subscribe(limitedTo(t, 30*time.Second), "news") {
				if gap = gap || errors.Is(err, ErrGap); err == nil {
					if messages++; messages == 1 {
						time.AfterFunc(time.Second, func() { m.pause(pause) })
					}
				}
			}
			if gap != wantGap || (messages > 1) != wantGap {
				t.Errorf("a pause of %v caused %d subscriptions; gap reported: %v", pause, messages, gap)
			}
		})
	}
}

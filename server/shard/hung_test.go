package shard_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// keyOf is a key of partition p.
func keyOf(p int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("k", i); int(protocol.Slot([]byte(key)))*parts/16384 == p {
			return key
		}
	}
}

// hang plays calls at node 0 to a partition whose leader hangs, of which node 2 becomes the
// leader after a second, and returns their replies and when the last of them came.
func hang(t *testing.T, calls []string, after func(*fake)) (replies []string, took time.Duration) {
	t.Helper()
	const p = 1 // led by node 1
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		f.client(0).do("SET " + keyOf(p) + " 1")
		f.nodes[1].hung.Store(true)
		began := time.Now()
		var all sync.WaitGroup
		replies = make([]string, len(calls))
		for i, c := range calls {
			all.Go(func() { replies[i] = f.client(0).do(strings.ReplaceAll(c, "KEY", keyOf(p))) })
		}
		time.Sleep(time.Second)
		after(f)
		all.Wait()
		took = time.Since(began)
	})
	return replies, took
}

// TestCallsToAHungLeaderGoToTheNext: a node that hangs costs what one that has died
// costs, for reads and writes, and for those behind a full window of numbers.
func TestCallsToAHungLeaderGoToTheNext(t *testing.T) {
	calls := []string{"GET KEY", "EXISTS KEY", "MGET KEY other", "LPOS other x"}
	for range 600 { // more than the window has
		calls = append(calls, "INCR KEY")
	}
	replies, took := hang(t, calls, func(f *fake) { f.move(1, 2) })
	if took > 1200*time.Millisecond {
		t.Errorf("the last call was answered after %s, of which there was a leader that answers from 1s on", took)
	}
	seen := map[string]bool{}
	for i, r := range replies[4:] {
		if r[0] != ':' || seen[r] {
			t.Fatalf("INCR %d of 600: %q", i, r)
		}
		seen[r] = true
	}
}

// TestNextLeaderRepliesToTheUnrepeatableCallsOfAHungLeader: a leader hangs when it has done what it was asked, and
// not yet said so. Those who lead next know what it has replied.
func TestNextLeaderRepliesToTheUnrepeatableCallsOfAHungLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		key := keyOf(1)
		f.client(0).do("SET", "{"+key+"}long", strings.Repeat("x", 2000))
		f.nodes[1].mute.Store(true)
		began := time.Now()
		var all sync.WaitGroup
		var incr, long string
		all.Go(func() { incr = f.client(0).do("INCR " + key) })
		all.Go(func() { long = f.client(0).do("GETDEL {" + key + "}long") })
		time.Sleep(time.Second)
		f.move(1, 2)
		all.Wait()
		if took := time.Since(began); took > 1200*time.Millisecond {
			t.Errorf("the last reply came after %s, and another node led from 1s on", took)
		}
		if incr != ":1" {
			t.Errorf("INCR: %q", incr)
		}
		if long != "$2000 "+strings.Repeat("x", 2000) {
			t.Errorf("GETDEL with a long reply: %.60q", long)
		}
	})
}

// TestCallsToAHungLeaderEndSoon: while no other leader is known, calls end in the time that
// they are given, and say whether the write may have been done.
func TestCallsToAHungLeaderEndSoon(t *testing.T) {
	calls := []string{"GET KEY"}
	for range 600 {
		calls = append(calls, "INCR KEY")
	}
	replies, took := hang(t, calls, func(*fake) {})
	if took > 3500*time.Millisecond {
		t.Errorf("the last call was answered after %s, and they are given 3s", took)
	}
	if !strings.HasPrefix(replies[0], "-CLUSTERDOWN") {
		t.Errorf("GET: %q", replies[0])
	}
	unknown, down := 0, 0
	for _, r := range replies[1:] {
		switch {
		case strings.HasPrefix(r, "-UNKNOWNOUTCOME"):
			unknown++
		case strings.HasPrefix(r, "-CLUSTERDOWN") && strings.HasSuffix(r, "nothing was changed"):
			down++
		default:
			t.Fatalf("INCR: %q", r)
		}
	}
	if unknown != 256 || down != 344 {
		t.Errorf("%d calls were sent and %d were not; want as many as the window has, and the others", unknown, down)
	}
}

// TestNothingIsSentToAHungLeader: once it is known to hang, a write is surely not done.
func TestNothingIsSentToAHungLeader(t *testing.T) {
	var late string
	replies, _ := hang(t, []string{"INCR KEY"}, func(f *fake) { late = f.client(0).do("INCR " + keyOf(1)) })
	if !strings.HasPrefix(replies[0], "-UNKNOWNOUTCOME") || !strings.HasPrefix(late, "-CLUSTERDOWN") {
		t.Errorf("a write that was sent: %q; one a second later: %q", replies[0], late)
	}
}

func TestRequestsWaitForAMajorityOnlyAtTheStartOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		f.client(0).do("SET " + keyOf(1) + " 1")
		f.nodes[1].hung.Store(true)
		f.nodes[2].hung.Store(true)
		expect := func(want string, wait time.Duration) {
			t.Helper()
			began := time.Now()
			if got := f.client(0).do("INCR " + keyOf(1)); !strings.HasPrefix(got, want) || time.Since(began).Round(time.Second) != wait {
				t.Errorf("got %q after %s, want %s after %s", got, time.Since(began), want, wait)
			}
		}
		expect("-UNKNOWNOUTCOME", 3*time.Second) // it was sent
		expect("-CLUSTERDOWN", 3*time.Second)

		time.Sleep(time.Second)
		expect("-CLUSTERDOWN", 0)
	})
}

// TestASlowLeaderIsWaitedFor: a deadline ends nothing that a node is at work on.
func TestASlowLeaderIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 5*time.Second) // each entry takes so long
		if got := f.client(0).do("INCR " + keyOf(1)); got != ":1" {
			t.Errorf("INCR through a leader that takes its time: %q", got)
		}
	})
}

func TestRequestsWaitForSequenceNumbersWhileTheLeaderResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 300 // more than the reply cache holds
		f, key := newFake(t, 3, 0).servesExec(), keyOf(1)
		f.nodes[1].replyDelay.Store(int64(15 * time.Second)) // longer than the timeout
		var all sync.WaitGroup
		for range requests {
			all.Go(func() { f.exec(0, "INCR "+key) })
			all.Go(func() { f.client(0).do("INCR " + key) })
		}
		all.Wait()
		if got := f.client(1).do("INCRBY " + key + " 0"); got != fmt.Sprint(":", 2*requests) {
			t.Errorf("the counter is %s after %d requests", got, 2*requests)
		}
	})
}

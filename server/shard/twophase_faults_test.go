package shard_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestALeaderIsLostAtEachStep: whoever leads the transaction's home, or the other partition, is replaced at one
// step of the protocol, and hears of it at once or much later; a message is lost, or a replica is filled. The transaction counts as
// a whole or not at all, as its client is told, and holds up nobody afterwards.
func TestALeaderIsLostAtEachStep(t *testing.T) {
	suite.Extended(t)
	for _, step := range []string{"join", "calls", "prepare", "before prepared", "prepared", "before decided", "decided", "commit", "before finished", "finished"} {
		for _, fault := range []string{"home", "home, unheard", "other", "other, unheard", "both", "message", "fill"} {
			if fault == "fill" && !slices.Contains([]string{"prepared", "before decided", "decided", "commit", "before finished"}, step) {
				continue // nothing is prepared
			}
			if fault == "message" && strings.HasSuffix(step, "ed") {
				continue // it is an entry
			}
			t.Run(step+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { loseAt(t, step, fault, false) })
				if step != "calls" && step != "prepare" { // the first message has them
					synctest.Test(t, func(t *testing.T) { loseAt(t, step, fault, true) })
				}
			})
		}
	}
}

func loseAt(t *testing.T, step, fault string, ahead bool) {
	f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
	f.ahead.Store(ahead)
	keys := keysAmong(2, 2)
	a, b := keys[0], keys[1]
	f.exec(2, "SET "+a+" old", "SET "+b+" old")
	var struck atomic.Bool
	strike := func(at string) bool {
		if at != step || struck.Swap(true) {
			return true
		}
		switch fault {
		case "home":
			f.move(0, 2)
		case "home, unheard":
			told := f.overtake(0, 2)
			time.AfterFunc(time.Second, told)
		case "other":
			f.move(1, 2)
		case "other, unheard":
			told := f.overtake(1, 2)
			time.AfterFunc(time.Second, told)
		case "both":
			f.move(0, 1)
			f.move(1, 0)
		case "message":
			return false
		case "fill": // the state has a prepared transaction, or soon has not
			f.refill(t, 1, 2)
		}
		return true
	}
	f.steps.Store(&strike)
	commands, ok := []string{"SET " + a + " new", "SET " + b + " new"}, "*2 +OK +OK"
	if step == "calls" { // the first comes with the lock
		commands, ok = append(commands, commands[1]), "*3 +OK +OK +OK"
	}
	stop := f.audit(t, "MGET "+a+" "+b, func(got string) bool { return got == "*2 $3 new $3 new" || got == "*2 $3 old $3 old" })
	got := f.exec(2, commands...)
	now := f.exec(1, "GET "+a, "GET "+b)
	stop()
	committed, aborted := "*2 $3 new $3 new", "*2 $3 old $3 old"
	switch {
	case now != committed && now != aborted:
		t.Errorf("it counts in part: %s, and its client was told %s", now, got)
	case got == ok && now != committed, strings.HasPrefix(got, "-TRYAGAIN") && now != aborted:
		t.Errorf("its client was told %s: %s", got, now)
	case got != ok:
		t.Errorf("nothing stood in its way for long, and its client was told %s", got)
	}
	if got := f.exec(0, "SET "+a+" 1", "SET "+b+" 2"); got != "*2 +OK +OK" {
		t.Errorf("the next one: %s", got)
	}
	time.Sleep(2 * time.Second)
	if !struck.Load() {
		t.Error("there was no such step")
	}
	for p := range 2 {
		lead := f.leader(p)
		for _, n := range f.nodes {
			if n.broken.Load() > 0 {
				t.Errorf("a replica of node %s is broken", n.id)
			}
			if !slices.Equal(n.state(t), lead.state(t)) {
				t.Errorf("nodes %s and %s differ:\n%s\n%s", n.id, lead.id, n.state(t), lead.state(t))
			}
		}
	}
}

// TestNobodyWaitsForeverForAHome: it is gone when another partition has prepared. That answers in time, and goes on
// when the home has a leader again.
func TestNobodyWaitsForeverForAHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		keys := keysAmong(2, 2)
		f.exec(1, "SET "+keys[0]+" old", "SET "+keys[1]+" old")
		var gone atomic.Bool
		lose := func(at string) bool {
			if at == "prepared" && !gone.Swap(true) {
				f.orphan(0)
			}
			return !gone.Load() || at != "commit" && at != "abort" && at != "ask"
		}
		f.steps.Store(&lose)
		go f.exec(1, "SET "+keys[0]+" new", "SET "+keys[1]+" new")
		time.Sleep(time.Second)
		for _, words := range []string{"GET " + keys[1], "SET " + keys[1] + " x"} {
			if got := f.client(1).do(words); !strings.HasPrefix(got, "-CLUSTERDOWN") {
				t.Errorf("%s meanwhile: %s", words, got)
			}
		}
		f.steps.Store(nil)
		f.move(0, 2)
		time.Sleep(5 * time.Second)
		if got := f.exec(1, "GET "+keys[0], "GET "+keys[1]); got != "*2 $3 new $3 new" && got != "*2 $3 old $3 old" {
			t.Errorf("afterwards: %s", got)
		}
	})
}

// Partition 2 stays locked while the home of its transaction is gone. Later transactions must not lock partition 0 while they wait for it.
func TestALostHomeDoesNotStallOtherPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 4, time.Millisecond, 0).servesExec()
		keys := keysAmong(3, 4)
		var gone atomic.Bool
		lose := func(at string) bool {
			if at == "prepared" && !gone.Swap(true) {
				f.orphan(1)
			}
			return !gone.Load() || at != "commit" && at != "abort" && at != "ask"
		}
		f.steps.Store(&lose)
		var first, all sync.WaitGroup
		first.Go(func() { f.exec(1, "SET "+keys[1]+" 1", "SET "+keys[2]+" 1") })
		time.Sleep(4 * time.Second) // partition 2 notices that the home is silent

		for range 3 {
			all.Go(func() {
				if got := f.exec(0, "SET "+keys[0]+" 2", "SET "+keys[2]+" 2"); !strings.HasPrefix(got, "-TRYAGAIN") {
					t.Errorf("a transaction in the locked partition: %s", got)
				}
			})
		}
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			if got := f.client(0).do("SET " + keys[0] + " 3"); got != "+OK" || time.Since(began) > 100*time.Millisecond {
				t.Errorf("a write in a healthy partition: %s after %s", got, time.Since(began))
			}
		}
		all.Wait()
		f.steps.Store(nil)
		f.move(1, 2)
		first.Wait()
	})
}

// TestFollowersKnowOfUndecidedTransactions: one is acknowledged when its home has committed it. A read of bounded
// age must not miss it, where another partition's leader has not heard of that yet.
func TestFollowersKnowOfUndecidedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		keys := keysAmong(2, 2)
		f.exec(0, "SET "+keys[0]+" old", "SET "+keys[1]+" old")
		c := f.client(2)
		c.call.Age = 100 // ms
		for range 5 {
			if got := c.do("GET", keys[1]); got != "$3 old" {
				t.Fatalf("before: %s", got)
			}
			time.Sleep(20 * time.Millisecond)
		}
		slow := func(at string) bool {
			if at == "before finished" {
				time.Sleep(time.Second)
			}
			return true
		}
		f.steps.Store(&slow)
		if got := f.exec(0, "SET "+keys[0]+" new", "SET "+keys[1]+" new"); got != "*2 +OK +OK" {
			t.Fatal(got)
		}
		for range 40 {
			time.Sleep(5 * time.Millisecond)
			c.n.log.MayRead(1, 100) // it asks the leader
		}
		if got := c.do("GET", keys[1]); got != "$3 new" {
			t.Errorf("200 ms after it was acknowledged: %s", got)
		}
	})
}

// keysAmong are keys of different partitions of so many, in their order.
func keysAmong(n, parts int) (keys []string) {
	for p := range n {
		for i := 0; ; i++ {
			if key := fmt.Sprint("k", i); layout.New(parts).Of([]byte(key)) == p {
				keys = append(keys, key)
				break
			}
		}
	}
	return keys
}

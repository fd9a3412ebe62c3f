package shard_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestTransactionsRunTogether: while some are under way others gather, whatever their partitions, and then share the entries. They
// take no partition in vain, though the others finish those before for 5 ms.
func TestTransactionsRunTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 8, 5*time.Millisecond, 0).servesExec()
		f.ahead.Store(true)
		var entries, aborts atomic.Int32
		count := func(step string) bool {
			if step == "decided" || step == "prepared" {
				entries.Add(1)
			}
			if step == "abort" {
				aborts.Add(1)
			}
			return true
		}
		f.steps.Store(&count)
		const clients, each = 30, 2
		if done := increase(t, f, keysAmong(8, 8), clients, each); done != clients*each {
			t.Errorf("%d transactions of %d were done", done, clients*each)
		}
		if n := aborts.Load(); n > clients { // one try for seven partitions may meet another
			t.Errorf("%d partitions were locked in vain", n)
		}
		if n := entries.Load(); n > clients*each {
			t.Errorf("%d entries decide or prepare %d transactions over two partitions", n, clients*each)
		}
	})
}

// TestTransactionsTogetherCountOnce: a leader is lost, or a message, at each step of those that run together. Each counts once, as a whole.
func TestTransactionsTogetherCountOnce(t *testing.T) {
	for _, step := range []string{"join", "prepare", "before prepared", "prepared", "before decided", "decided", "commit", "before finished", "finished"} {
		for _, fault := range []string{"home", "home, unheard", "other", "message"} {
			if fault == "message" && strings.HasSuffix(step, "ed") {
				continue // it is an entry
			}
			t.Run(step+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { loseTogether(t, step, fault) })
			})
		}
	}
}

func loseTogether(t *testing.T, step, fault string) {
	f := newFakeOf(t, 3, 4, time.Millisecond, 0).servesExec()
	f.ahead.Store(true)
	nth := int32(4) // some run alone at first
	if step == "prepare" {
		nth = 1 // a separate message is rare, because most partitions prepare when they join
	}
	var seen atomic.Int32
	strike := func(at string) bool {
		if at != step || seen.Add(1) != nth {
			return true
		}
		switch fault {
		case "home":
			f.move(0, 2)
		case "home, unheard":
			time.AfterFunc(time.Second, f.overtake(0, 2))
		case "other":
			f.move(1, 2)
		case "message":
			return false
		}
		return true
	}
	f.steps.Store(&strike)
	const clients, each = 12, 3
	if done := increase(t, f, keysAmong(4, 4), clients, each); done != clients*each {
		t.Errorf("%d transactions of %d were done", done, clients*each)
	}
	if seen.Load() < nth {
		t.Errorf("there were %d such steps", seen.Load())
	}
}

// increase has clients increase two keys at once, again and again. It returns how many were told that they have, and checks that this is so.
func increase(t *testing.T, f *fake, keys []string, clients, each int) (done int) {
	var all sync.WaitGroup
	var told atomic.Int32
	for c := range clients {
		all.Go(func() {
			for i := range each {
				a := (c + i) % len(keys)
				b := (a + 1 + c%(len(keys)-1)) % len(keys)
				got := f.exec(c%3, "INCR "+keys[a], "INCR "+keys[b])
				if strings.HasPrefix(got, "*2 :") {
					told.Add(1)
				} else {
					t.Errorf("client %d: %s", c, got)
				}
			}
		})
	}
	all.Wait()
	if got := f.exec(0, "MGET "+strings.Join(keys, " ")); sum(got) != 2*int(told.Load()) {
		t.Errorf("%d transactions were done, and the sum is %d: %s", told.Load(), sum(got), got)
	}
	return int(told.Load())
}

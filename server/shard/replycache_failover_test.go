package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The leader commits a pop, and is replaced before its reply reaches the client's node.
func TestAPoppedJobSurvivesTheLossOfItsReply(t *testing.T) {
	job := strings.Repeat("j", 2000)
	for _, queued := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			f.nodes[0].mute.Store(true)
			if queued {
				f.client(0).do("RPUSH", "l", job)
			}
			reply := f.pop(2, "l", "0")
			if !queued {
				f.client(0).do("RPUSH", "l", job)
			}
			time.Sleep(100 * time.Millisecond)
			waits(t, reply)
			f.move(0, 1)
			if got := <-reply; got != "*2 $1 l $2000 "+job {
				t.Errorf("job queued before the call: %t; BLPOP returned %.60s", queued, got)
			}
		})
	}
}

// If the retry were told to wait, nobody would load the key until the lease expires.
func TestALeaseSurvivesTheLossOfItsReply(t *testing.T) {
	for _, successor := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			f.nodes[0].mute.Store(true)
			reply := make(chan string, 1)
			go func() { reply <- f.client(2).do("LEASE k") }()
			time.Sleep(100 * time.Millisecond)
			f.move(0, successor)
			if got := <-reply; !strings.HasPrefix(got, "*5 $4 load") {
				t.Errorf("new leader %d: the retry returned %s, want the lease", successor, got)
			}
			if got := f.client(2).do("LEASE k"); !strings.HasPrefix(got, "*5 $4 wait") {
				t.Errorf("new leader %d: another call returned %s, want wait", successor, got)
			}
		})
	}
}

func TestARetryNeverGetsAnIncompleteReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		long := strings.Repeat("j", 300_000)
		f.client(0).do("RPUSH", "l", "a", long, "b", long, "c")
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(64 << 20)
		}
		if got := f.client(2).do("LPOP l 2"); got != "*2 $1 a $300000 "+long {
			t.Errorf("LPOP returned %.60s", got)
		}
		f.nodes[0].mute.Store(true)
		reply := make(chan string, 1)
		go func() { reply <- f.client(2).do("LPOP l 2") }()
		time.Sleep(100 * time.Millisecond)
		f.move(0, 1)
		if got := <-reply; got != "*2 $1 b $300000 "+long {
			t.Errorf("the retry returned %.60s, want the complete reply", got)
		}
		if got := f.client(1).do("LRANGE l 0 -1"); got != "*1 $1 c" {
			t.Errorf("the new leader has %.60s", got)
		}
	})
}

package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/reserve"
)

// turnLog is a command.Claim that grants and records every turn.
type turnLog []int64

func (*turnLog) ExpectReply() int64 { return reserve.ShortReply }

func (l *turnLog) RequestReplyTurn(bytes int64, wake func(bool)) {
	*l = append(*l, bytes)
	wake(true)
}

func TestForwardedReadTakesOneTurnForAllItsParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(64 << 20)
		}
		var turns turnLog
		c, long := f.client(1), strings.Repeat("x", 100_000)
		c.call.Budget.Own.Claim = &turns
		if c.look("MGET", k[0], k[1]); len(turns) != 0 {
			t.Errorf("a short reply took the turns %v", turns)
		}
		f.client(0).do("MSET", k[0], long, k[1], long)
		if got := c.look("MGET", k[0], k[1]); got != "*2"+strings.Repeat(" $100000 "+long, 2) {
			t.Errorf("got %.80s", got)
		}
		if len(turns) != 1 || turns[0]/1000 != 200 {
			t.Errorf("the turns are %v, want one of 200 kB", turns)
		}
	})
}

func TestWriteWithLargeReplyRunsOnceInItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(64 << 20)
		}
		long := strings.Repeat("x", 100_000)
		for node := range 2 {
			for _, pop := range [][]string{{"LPOP", k[0]}, {"BLPOP", k[0], "0"}, {"LMPOP", "1", k[0], "LEFT"}} {
				var turns turnLog
				c := f.client(node)
				c.do("DEL", k[0])
				c.do("RPUSH", k[0], "first", long, "last")
				c.call.Budget.Own.Claim = &turns
				for i, want := range []string{"first", long, "last"} {
					if got := c.look(pop...); !strings.HasSuffix(got, want) || len(turns) != min(i, 1) {
						t.Fatalf("%s on node %d: got %.40s after the turns %v, want %.40s", pop[0], node, got, turns, want)
					}
				}
			}
		}
	})
}

// The first attempt pops a short element and loses its reply. A preview of the retry would see the long one.
func TestWriteThatMayBeLoggedRunsOnceWithoutATurn(t *testing.T) {
	for _, pop := range [][]string{{"LPOP", "l"}, {"BLPOP", "l", "0"}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			for _, n := range f.nodes {
				n.ks.SetMaxMemory(64 << 20)
			}
			f.client(0).do("RPUSH", "l", "first", strings.Repeat("x", 100_000))
			var turns turnLog
			c, reply := f.client(2), make(chan string, 1)
			c.call.Budget.Own.Claim = &turns
			f.nodes[0].mute.Store(true)
			go func() { reply <- c.look(pop...) }()
			time.Sleep(100 * time.Millisecond)
			waits(t, reply)
			f.move(0, 1)
			if got := <-reply; !strings.HasSuffix(got, "first") || len(turns) > 0 {
				t.Errorf("%s returned %.40s after the turns %v, want the first element and no turn", pop[0], got, turns)
			}
			if got := f.client(1).do("LLEN l"); got != ":1" {
				t.Errorf("LLEN after %s is %s, want 1", pop[0], got)
			}
		})
	}
}

// turnQueue is a command.Claim whose turns the test grants.
type turnQueue chan func(granted bool)

func (turnQueue) ExpectReply() int64 { return reserve.ShortReply }

func (q turnQueue) RequestReplyTurn(_ int64, wake func(bool)) { q <- wake }

func TestEqualDeferredReadsShareOneTurnAndSeeTheLatestWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(64 << 20)
		}
		turns, replies := make(turnQueue), make(chan string, 8)
		read := func(words ...string) (wake func(bool)) {
			c := f.client(1)
			c.call.Budget.Own.Claim = turns
			go func() { replies <- c.look(words...) }()
			defer synctest.Wait()
			select {
			case wake = <-turns:
			case got := <-replies:
				t.Fatalf("%s was not deferred: %.40s", words[0], got)
			}
			return wake
		}
		expect := func(suffix string) {
			t.Helper()
			if got := <-replies; !strings.HasSuffix(got, suffix) {
				t.Errorf("got %.40s, want %.40s", got, suffix)
			}
		}
		old, latest := strings.Repeat("x", 100_000), strings.Repeat("y", 100_000)
		f.client(0).do("SET", k[0], old)
		f.client(0).do("DEL", k[1])
		f.client(0).do("SADD", k[1], old)
		gone, first := read("GET", k[0]), read("GET", k[0])
		f.client(0).do("SET", k[0], latest)
		second := read("GET", k[0])
		random := []func(bool){read("SRANDMEMBER", k[1]), read("SRANDMEMBER", k[1])}
		gone(false)
		<-replies
		first(true)
		expect(latest)
		expect(latest)
		second(false)
		for _, wake := range random {
			if synctest.Wait(); len(replies) > 0 {
				t.Fatal("a random read was answered without its turn")
			}
			wake(true)
			expect(old)
		}
	})
}

func (*turnLog) Dismissed() bool  { return false }
func (turnQueue) Dismissed() bool { return false }

func (*turnLog) ReserveReplies(n int64, _ time.Time) (int64, func())  { return n, func() {} }
func (turnQueue) ReserveReplies(n int64, _ time.Time) (int64, func()) { return n, func() {} }

func (*turnLog) Blocked(wait func())  { wait() }
func (turnQueue) Blocked(wait func()) { wait() }

package shard_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// newSingleLeaderFake returns a cluster whose node 0 leads both partitions, and one key in each with the value 5.
func newSingleLeaderFake(t *testing.T) (*fake, []string) {
	f, keys := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec(), keysAmong(2, 2)
	f.move(1, 0)
	f.client(0).do("MSET", keys[0], "5", keys[1], "5")
	return f, keys
}

func TestLocalMGETIsImmediateUnlessItFollowsAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		c := f.client(0)
		calls := c.n.log.NewInflight()
		c.call.Inflight = calls
		if got := c.look("MGET", k[0], k[1]); got != "*2 $1 5 $1 5" {
			t.Errorf("the immediate reply is %q", got)
		}
		c.look("INCR", k[1])
		c.look("MGET", k[0], k[1])
		done := make(chan struct{})
		calls.Submit(func() { close(done) })
		c.n.log.Flush()
		<-done
		calls.Complete(&c.out, func(int, *protocol.Writer, int) {})
		if got, want := strings.Join(strings.Fields(string(c.out.Drain())), " "), ":6 *2 $1 5 $1 6"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestLocalMGETSeesWholeTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		defer f.auditSum(t, k, 10)()
		for _, step := range []string{"calls", "before decided", "before finished"} {
			f.delayStep(step, 20*time.Millisecond)
			for i := range 10 {
				f.exec(0, "DECR "+k[i%2], "INCR "+k[1-i%2])
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
}

func TestLocalMGETWaitsForAnUndecidedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		f.delayStep("before decided", time.Second)
		var all sync.WaitGroup
		defer all.Wait()
		began := time.Now()
		all.Go(func() { f.exec(0, "DECR "+k[0], "INCR "+k[1]) })
		time.Sleep(100 * time.Millisecond)
		if got := f.client(0).look("MGET", k[1], "{"+k[1]+"}x", k[0]); got != "*3 $1 6 $-1 $1 4" || time.Since(began) < time.Second {
			t.Errorf("got %s after %v, want the new values after the decision", got, time.Since(began))
		}
	})
}

package shard_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

func TestWritesThatChangeNothingAreNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		c, absent := f.client(0), []string{"{" + k[0] + "}x", "{" + k[1] + "}x"}
		for _, test := range []struct {
			line, want string
			entries    [2]uint64 // by partition
		}{
			{"DEL " + absent[0], ":0", [2]uint64{}},
			{"UNLINK " + absent[0] + " " + absent[1], ":0", [2]uint64{}},
			{"RPOPLPUSH " + absent[0] + " " + k[0], "$-1", [2]uint64{}},
			{"SET " + k[0] + " 6 NX PX 100", "$-1", [2]uint64{}},
			{"EXPIRE " + absent[1] + " soon", "-ERR value is not an integer or out of range", [2]uint64{}},
			{"DEL " + absent[0] + " " + absent[1] + " " + k[1], ":1", [2]uint64{0, 1}},
			{"SET " + k[1] + " 6 NX", "+OK", [2]uint64{0, 1}},
			{"DEL " + k[0] + " " + k[1], ":2", [2]uint64{1, 1}},
		} {
			applied := &c.n.applied
			before := [2]uint64{applied[0].Load(), applied[1].Load()}
			got := c.do(test.line)
			if entries := [2]uint64{applied[0].Load() - before[0], applied[1].Load() - before[1]}; got != test.want || entries != test.entries {
				t.Errorf("%s: got %q and %v entries, want %q and %v", test.line, got, entries, test.want, test.entries)
			}
		}
	})
}

func TestDeleteFollowsAPipelinedWriteOfItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		c, a, b := f.client(0), "{"+k[0]+"}x", "{"+k[1]+"}x"
		calls := c.n.log.NewInflight()
		c.call.Inflight = calls
		for _, line := range []string{"SET " + a + " v", "DEL " + a, "SET " + a + " v", "DEL " + a + " " + b} {
			c.look(line)
		}
		done := make(chan struct{})
		calls.Submit(func() { close(done) })
		c.n.log.Flush()
		<-done
		calls.Complete(&c.out, func(int, *protocol.Writer, int) {})
		if got, want := strings.Join(strings.Fields(string(c.out.Drain())), " "), "+OK :1 +OK :1"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestDeleteDoesNotSeeAnUndecidedDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		f.delayStep("before decided", time.Second)
		var all sync.WaitGroup
		defer all.Wait()
		began := time.Now()
		all.Go(func() { f.exec(0, "DEL "+k[0], "DEL "+k[1]) })
		time.Sleep(100 * time.Millisecond)
		if got := f.client(0).look("DEL", k[1]); got != ":0" || time.Since(began) < time.Second {
			t.Errorf("got %s after %v, want :0 after the decision", got, time.Since(began))
		}
	})
}

func TestDeposedLeaderForwardsADeleteOfAnAbsentKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		told := f.overtake(0, 1)
		time.AfterFunc(100*time.Millisecond, told)
		began := time.Now()
		if got := f.client(0).look("DEL", "{"+k[0]+"}x"); got != ":0" || time.Since(began) == 0 {
			t.Errorf("got %s after %v, want :0 from the new leader", got, time.Since(began))
		}
		time.Sleep(time.Second)
	})
}

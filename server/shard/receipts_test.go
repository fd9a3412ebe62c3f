package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
)

const receiptMemory = 128 << 20

// withReceipts runs a test on one partition that node 0 leads. Afterwards, no replica may hold a reply.
func withReceipts(t *testing.T, test func(*testing.T, *fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, time.Millisecond, 0)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(receiptMemory)
		}
		test(t, f)
		time.Sleep(2 * time.Second)
		f.allHold(t, 0)
	})
}

func (f *fake) allHold(t *testing.T, want int) {
	t.Helper()
	for _, n := range f.nodes {
		if got, _ := n.log.HeldReplies(0); got != want {
			t.Errorf("%s holds %d replies, want %d", n.id, got, want)
		}
	}
}

// pipeline submits commands from a node as one batch. The channel receives their replies.
func (f *fake) pipeline(node int, lines ...string) <-chan string {
	c, replies := f.client(node), make(chan string, 1)
	calls := c.n.log.NewInflight()
	c.call.Inflight = calls
	for _, line := range lines {
		c.look(line)
	}
	calls.Submit(func() {
		calls.Complete(&c.out, func(int, *protocol.Writer, int) {})
		replies <- shardtest.Text(c.out.Drain())
	})
	c.n.log.Flush()
	synctest.Wait()
	return replies
}

// failOver replaces node 0, whose replies are lost, with node 1.
func (f *fake) failOver() {
	time.Sleep(200 * time.Millisecond)
	f.move(0, 1)
	f.nodes[0].mute.Store(false)
}

func bulk(s string) string { return fmt.Sprintf("$%d %s", len(s), s) }

func receives(t *testing.T, reply <-chan string, want string) {
	t.Helper()
	if got := <-reply; got != want {
		t.Errorf("got %d bytes, %.70q; want %d bytes, %.70q", len(got), got, len(want), want)
	}
}

func TestEveryKindOfReplySurvivesAFailover(t *testing.T) {
	for _, size := range []int{100, 2000, 20_000, 1 << 20} {
		withReceipts(t, func(t *testing.T, f *fake) {
			job := strings.Repeat("j", size)
			f.client(0).do("RPUSH", "l", job, job, job, job)
			f.client(0).do("SADD", "s", job)
			f.client(0).do("SET", "k", job)
			f.nodes[0].mute.Store(true)
			plain := f.pipeline(2, "LPOP l", "GET k", "LPOP l", "LPOP l", "DEL k")
			random, busy, idle := f.pipeline(2, "SPOP s"), f.pipeline(2, "BLPOP l 0"), f.pipeline(2, "BLPOP w 0")
			f.client(0).do("RPUSH", "w", job)
			f.failOver()
			receives(t, plain, strings.Repeat(bulk(job)+" ", 4)+":1")
			receives(t, random, bulk(job))
			receives(t, busy, "*2 $1 l "+bulk(job))
			receives(t, idle, "*2 $1 w "+bulk(job))
		})
	}
}

func TestScriptReplyWithPinnedValuesSurvivesAFailover(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		job := strings.Repeat("j", 1<<20)
		f.client(0).do("SET", "k", job)
		f.runs = func(on *node, _ []byte, _ int, _, origin, seq uint64) ([]byte, error) {
			return []byte(on.runScript(engine.Batch{Origin: origin, Seq: seq}, func() {}, "GET k", "DEL k")), nil
		}
		f.nodes[0].mute.Store(true)
		reply := shardtest.Go(func() string {
			return f.nodes[2].runScript(engine.Batch{Encode: func() []byte { return nil }}, func() {})
		})
		f.failOver()
		receives(t, reply, bulk(job)+" :1")
	})
}

func TestReplyLimitAppliesToEachCommandOfAPipeline(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		long := strings.Repeat("j", command.MaxRetriedReply)
		f.client(0).do("RPUSH", "l", long, "short")
		f.client(0).do("SET", "k", long)
		f.nodes[0].mute.Store(true)
		replies := f.pipeline(2, "LPOP l", "GET k", "LPOP l")
		f.failOver()
		got := <-replies
		if !strings.HasPrefix(got, "-UNKNOWNOUTCOME") || !strings.Contains(got, " -TRYAGAIN") || !strings.HasSuffix(got, " $5 short") {
			t.Errorf("got %.300s", got)
		}
	})
}

func TestIdleWorkerOutlastsBusyOnesAndAFailover(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		const jobs = 17_000 // more than the cache remembers without receipts
		idle := f.pipeline(2, "BLPOP rare 0")
		f.client(0).do("RPUSH l" + numbered(" %d", jobs))
		var workers sync.WaitGroup
		for range 100 {
			workers.Go(func() {
				for c, n := f.client(2), 0; n < jobs/100; n++ {
					c.look("BLPOP l 0")
				}
			})
		}
		workers.Wait()
		f.nodes[0].mute.Store(true)
		f.failOver()
		f.client(1).do("RPUSH rare job")
		receives(t, idle, "*2 $4 rare $3 job")
	})
}

func TestSnapshotCarriesEqualRepliesOnce(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		value := strings.Repeat("v", 100_000)
		var groups []<-chan string
		f.nodes[0].mute.Store(true)
		for i := range 40 {
			f.client(0).do(fmt.Sprint("XGROUP CREATE s g", i, " $ MKSTREAM"))
			groups = append(groups, f.pipeline(2, fmt.Sprint("XREADGROUP GROUP g", i, " c BLOCK 0 STREAMS s >")))
		}
		f.client(0).do("XADD s 1-1 f " + value)
		f.allHold(t, len(groups))
		shardtest.Equal(t, f.nodes[1].log.HeldReplyBytes()/int64(len(value)), 1)
		sn, err := f.nodes[2].log.Snapshot(0)
		shardtest.Equal(t, err, nil)
		var file bytes.Buffer
		_, err = sn.WriteTo(&file)
		if sn.Close(); err != nil || file.Len() > 3*len(value) {
			t.Errorf("the snapshot has %d bytes: %v", file.Len(), err)
		}
		shardtest.Equal(t, f.nodes[1].log.Restore(0, &file), nil)
		f.failOver()
		for _, reply := range groups {
			receives(t, reply, "*1 *2 $1 s *1 *2 $3 1-1 *2 $1 f "+bulk(value))
		}
	})
}

func TestSendersWaitForTheirReplyWindow(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		value := strings.Repeat("v", 30_000)
		f.client(0).do("SET", "k", value)
		for range 10 {
			<-f.pipeline(2, "INCR n", "GET k")
		}
		var replies []<-chan string
		for range 500 {
			replies = append(replies, f.pipeline(2, "SET n 0", "GET k"))
		}
		for _, reply := range replies {
			receives(t, reply, "+OK "+bulk(value))
			if _, size := f.nodes[1].log.HeldReplies(0); int64(size) > reserve.HeldReplies.Of(receiptMemory)*5/4 {
				t.Fatalf("a follower holds %d bytes", size)
			}
		}
	})
}

func TestShortRepliesAndTimeoutsNeedNoReceipts(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		f.client(2).do("INCR n")
		before := f.nodes[0].Applied(0)
		receives(t, f.pipeline(2, "BLPOP l 1"), "*-1")
		time.Sleep(3 * time.Second)
		shardtest.Equal(t, f.nodes[0].Applied(0), before)
	})
}

// All other writes are speculated while a step is pending, but a receipt has no effects that a run could log.
func TestReceiptsAreLoggedWhileAClockStepIsPending(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		f.stepClocks(0)
		f.client(0).do("RPUSH l job")
		f.wall.Store(int64(time.Hour))
		f.nodes[0].clock.Update(clock.Alone)
		shardtest.Equal(t, f.nodes[0].clock.StepPending(), true)
		receives(t, f.pipeline(2, "BLPOP l 0"), "*2 $1 l $3 job")
	})
}

func TestRepliesOfASilentNodeAreDroppedWithoutRunningTwice(t *testing.T) {
	withReceipts(t, func(t *testing.T, f *fake) {
		f.client(0).do("RPUSH l a b")
		f.nodes[0].mute.Store(true)
		served, idle := f.pipeline(2, "BLPOP l 0"), f.pipeline(2, "BLPOP rare 0")
		time.Sleep(50 * time.Second)
		f.allHold(t, 1)
		time.Sleep(20 * time.Second)
		f.allHold(t, 0)
		f.failOver()
		shardtest.Equal(t, strings.Fields(<-served)[0], "-UNKNOWNOUTCOME")
		shardtest.Equal(t, f.client(1).do("LMOVE l rare LEFT LEFT"), "$1 b")
		receives(t, idle, "*2 $4 rare $1 b")
	})
}

func TestBlockedCallsEndWithTheirNode(t *testing.T) {
	for name, fail := range map[string]func(*fake){
		"closed link": func(f *fake) { f.nodes[0].disconnected(f.nodes[2].id) },
		"hang": func(f *fake) {
			f.nodes[2].hung.Store(true)
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withReceipts(t, func(t *testing.T, f *fake) {
				failed := f.pipeline(2, "BLPOP l 0")
				time.Sleep(10 * time.Millisecond)
				healthy := f.pipeline(1, "BLPOP l 0")
				time.Sleep(10 * time.Millisecond)
				f.nodes[0].replyDelay.Store(int64(5 * time.Second)) // so that node 2 does not retry yet
				fail(f)
				f.nodes[0].replyDelay.Store(0)
				f.client(0).do("RPUSH l a b")
				shardtest.Equal(t, f.client(0).do("LLEN l"), ":1")
				receives(t, healthy, "*2 $1 l $1 a")
				f.nodes[2].hung.Store(false)
				receives(t, failed, "*2 $1 l $1 b")
			})
		})
	}
}

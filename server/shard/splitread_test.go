package shard_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/multikey"
)

type handler = func(cluster.NodeID, []byte, func([]byte))

// lagged delays the handler of forwarded batches by f.lag.
func (f *fake) lagged(kind uint8, handle handler) handler {
	lag := time.Duration(f.lag.Load())
	if kind != cluster.KindUser || lag == 0 {
		return handle
	}
	return func(from cluster.NodeID, body []byte, reply func([]byte)) {
		time.Sleep(lag)
		handle(from, body, reply)
	}
}

// audit repeats a read on every node until stop is called, and checks each reply. The remote parts
// of the read are delayed, so that transactions commit between its parts.
func (f *fake) audit(t *testing.T, read string, whole func(reply string) bool) (stop func()) {
	f.lag.Store(int64(5 * time.Millisecond))
	var stopped atomic.Bool
	var all sync.WaitGroup
	for node := range f.nodes {
		for _, age := range []command.Age{command.Newest, 100, command.AnyAge} {
			all.Go(func() {
				c := f.client(node)
				for c.call.Age = age; !stopped.Load(); time.Sleep(7 * time.Millisecond) {
					if got := c.look(read); !whole(got) {
						t.Errorf("%s at node %d with age %d: %s", read, node, age, got)
						return
					}
				}
			})
		}
	}
	return func() {
		stopped.Store(true)
		all.Wait()
		f.lag.Store(0)
	}
}

func (f *fake) auditSum(t *testing.T, keys []string, want int) (stop func()) {
	return f.audit(t, "MGET "+strings.Join(keys, " "), func(got string) bool { return sum(got) == want })
}

func TestSplitReadsSeeWholeTransactions(t *testing.T) {
	k := keysAmong(2, 2)
	both := " " + k[0] + " " + k[1]
	for read, want := range map[string]string{"EXISTS" + both: ":1", "TOUCH" + both: ":1", "DBSIZE": ":1", "KEYS *": "*1"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
			f.client(0).do("SET", k[0], "x")
			defer f.audit(t, read, func(got string) bool { return strings.HasPrefix(got, want) })()
			for i := range 100 {
				if got := f.exec(i%3, "DEL "+k[i%2], "SET "+k[1-i%2]+" x"); got != "*2 :1 +OK" {
					t.Errorf("transaction %d: %s", i, got)
				}
			}
		})
	}
}

// A read of several keys either runs as a transaction, or is one of the split reads tested here.
func TestOtherMultiKeyReadsAreTransactions(t *testing.T) {
	split := map[string]bool{"MGET": true, "EXISTS": true, "TOUCH": true}
	for _, cmd := range table.All() {
		several := cmd.Is(command.Read) && cmd.HasKeys() && cmd.OneKey() == 0 && !cmd.Is(command.AllKeys)
		if several && multikey.Handles(cmd) == split[strings.ToUpper(cmd.FullName())] {
			t.Errorf("%s: runs as a transaction: %v", cmd.FullName(), multikey.Handles(cmd))
		}
	}
}

func TestRepeatedReadKeepsPipelineOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		k := keysAmong(2, 2)
		c := f.client(0)
		calls := c.n.log.NewInflight()
		c.call.Inflight = calls
		for _, line := range []string{"INCR " + k[0], "GET " + k[0], "MGET " + k[0] + " " + k[1], "INCR other", "GET " + k[0]} {
			c.look(line)
		}
		for key, want := range map[string]bool{k[0]: true, "{" + k[1] + "}x": true, "other": false} {
			args := [][]byte{[]byte("INCR"), []byte(key)}
			if got := c.n.log.OverwritesRead(calls, table.Lookup(args[0]), args); got != want {
				t.Errorf("INCR %s waits for the MGET: %v, want %v", key, got, want)
			}
		}
		f.lag.Store(int64(100 * time.Millisecond))
		done := make(chan struct{})
		calls.Submit(func() { close(done) })
		c.n.log.Flush()
		time.Sleep(50 * time.Millisecond)
		f.exec(0, "SET "+k[0]+" 7", "SET "+k[1]+" 7")
		<-done
		calls.Complete(&c.out, func(int, *protocol.Writer, int) {})
		if got, want := strings.Join(strings.Fields(string(c.out.Drain())), " "), ":1 $1 1 *2 $1 7 $1 7 :1 $1 7"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// delayStep makes every occurrence of a protocol step slow.
func (f *fake) delayStep(step string, delay time.Duration) {
	slow := func(at string) bool {
		if at == step {
			time.Sleep(delay)
		}
		return true
	}
	f.steps.Store(&slow)
}

func TestHeldPartitionIsNotReportedAsDown(t *testing.T) {
	for _, step := range []string{"before decided", "before finished"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
			k := keysAmong(2, 2)
			f.delayStep(step, 10*time.Second)
			var all sync.WaitGroup
			all.Go(func() { f.exec(0, "SET "+k[0]+" new", "SET "+k[1]+" new") })
			time.Sleep(time.Second)
			for node := range f.nodes {
				for line, want := range map[string]string{"GET " + k[1]: "$3 new", "SET {" + k[1] + "}x 1": "+OK"} {
					all.Go(func() {
						if got := f.client(node).look(line); got != want {
							t.Errorf("%s: %s at node %d: %s", step, line, node, got)
						}
					})
				}
			}
			time.Sleep(5 * time.Second) // past the timeout of the waiting commands
			f.move(1, 2)
			all.Wait()
		})
	}
}

func TestUnrelatedReadsPassALongTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		f.busy.Store(int64(time.Second))
		k := keysAmong(2, 2)
		commands := []string{"SET " + k[0] + " new"}
		for range 100 {
			commands = append(commands, "SET "+k[1]+" new")
		}
		f.delayStep("calls", 100*time.Millisecond)
		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() { f.exec(0, commands...) })
		for i := range 6 {
			time.Sleep(1010 * time.Millisecond)
			c, key, began := f.client(i%3), k[i%2], time.Now()
			if got := c.look("GET {" + key + "}x"); got != "$-1" || time.Since(began) > 100*time.Millisecond {
				t.Errorf("an unchanged key: %s after %v", got, time.Since(began))
			}
			if got := c.look("GET " + key); !strings.HasPrefix(got, "-BUSY") {
				t.Errorf("a changed key: %s", got)
			}
		}
	})
}

func TestSubscriberSeesWritesThatFollowTheMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		k := keysAmong(2, 2)
		f.delayStep("calls", 100*time.Millisecond)
		messages := 0
		f.subscriber = func(string) {
			messages++
			for _, key := range k {
				if got := f.client(2).look("GET " + key); got != "$3 new" {
					t.Errorf("GET %s: %s", key, got)
				}
			}
		}
		if f.exec(0, publishing+" "+k[1]+" 0 0", "GET "+k[1], "SET "+k[0]+" new", "SET "+k[1]+" new"); messages != 1 {
			t.Errorf("%d messages, want 1", messages)
		}
	})
}

func TestMessagesFollowTheOrderOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		k := keysAmong(2, 2)
		first, second := "{"+k[0]+"}first", "{"+k[0]+"}second"
		received := make(chan string, 2)
		f.subscriber = func(message string) {
			if message == first {
				time.Sleep(time.Second) // its goroutine is not scheduled
			}
			received <- message
		}
		var all sync.WaitGroup
		all.Go(func() { f.exec(0, "SET "+k[0]+" 1", publishing+" "+first+" 0 0") })
		time.Sleep(100 * time.Millisecond)
		f.exec(0, "SET "+k[0]+" 2", publishing+" "+second+" 0 0")
		if all.Wait(); <-received != first {
			t.Error("the second transaction's message came first")
		}
	})
}

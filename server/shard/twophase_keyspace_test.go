package shard_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

func checkReplicasEqual(t *testing.T, f *fake) {
	t.Helper()
	time.Sleep(2 * time.Second)
	for _, n := range f.nodes {
		if n.broken.Load() > 0 || !slices.Equal(n.state(t), f.nodes[0].state(t)) {
			t.Errorf("node %s is broken or differs from the first node", n.id)
		}
	}
}

// The retry counts the keys again, so its reply shows whether the rollback restored them.
func TestKeyspaceWritesApplyOnceAcrossLeaderChanges(t *testing.T) {
	for _, write := range []string{"FLUSHDB", "SWAPDB 0 1"} {
		for _, step := range []string{"calls", "prepare", "prepared", "before decided", "decided", "before finished"} {
			for p := range 2 {
				t.Run(fmt.Sprint(write, "/", step, "/", p), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { changeLeaderDuring(t, write, step, p) })
				})
			}
		}
	}
}

func changeLeaderDuring(t *testing.T, write, step string, p int) {
	f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
	k := keysAmong(2, 2)
	f.exec(2, "SET "+k[0]+" old", "SET "+k[1]+" old")
	var moved atomic.Bool
	move := func(at string) bool {
		if at == step && !moved.Swap(true) {
			f.move(p, 2)
		}
		return true
	}
	f.steps.Store(&move)
	if got := f.exec(2, "DBSIZE", write, "INCR "+k[0]); got != "*3 :2 +OK :1" {
		t.Errorf("EXEC: %s", got)
	}
	if got := f.exec(1, "DBSIZE", "GET "+k[0]); got != "*2 :1 $1 1" {
		t.Errorf("afterwards: %s", got)
	}
	checkReplicasEqual(t, f)
	if !moved.Load() { // the last steps can follow the reply
		t.Error("the step never occurred")
	}
}

func TestAbortedKeyspaceWritesRestoreLargePartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		c, value := f.client(0), strings.Repeat("v", 20<<10)
		for i := range 64 {
			c.do("SET", fmt.Sprint("k", i), value, "EX", "9999")
		}
		c.do("MOVE k0 1")
		c.do("RPUSH list" + strings.Repeat(" element", 5000))
		time.Sleep(time.Second)
		for _, write := range []string{"FLUSHDB", "FLUSHALL", "SWAPDB 0 1"} {
			var lost atomic.Bool
			g, err := f.nodes[0].log.Watch(f.nodes[0].ks.View(), time.Now().UnixMilli(), []byte("list"))
			if err != nil {
				t.Fatal(err)
			}
			loseOnce := func(at string) bool {
				if at != "prepare" || lost.Swap(true) {
					return true
				}
				for _, n := range f.nodes {
					n.engine.Unwatch(g) // aborts the retry
				}
				return false
			}
			f.steps.Store(&loseOnce)
			b := engine.Batch{Out: new(protocol.Writer), Guards: []engine.Guard{g}}
			f.nodes[0].exec(&b, []string{"LPOP list", write, "SET new 1"})
			if got := f.exec(1, "DBSIZE", "LLEN list"); got != "*2 :64 :5000" || !lost.Load() {
				t.Fatalf("after an aborted %s: %s", write, got)
			}
			checkReplicasEqual(t, f)
		}
	})
}

func TestRetriedTransactionDoesNotBreakItsOwnGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, time.Millisecond).servesExec()
		k, b := keysApart(parts), engine.Batch{Out: new(protocol.Writer)}
		for _, key := range k[:2] {
			g, err := f.nodes[0].log.Watch(f.nodes[0].ks.View(), time.Now().UnixMilli(), []byte(key))
			if err != nil {
				t.Fatal(err)
			}
			b.Guards = append(b.Guards, g)
		}
		var lost atomic.Bool
		loseOnce := func(at string) bool { return at != "prepare" || lost.Swap(true) }
		f.steps.Store(&loseOnce)
		f.nodes[0].exec(&b, []string{"INCR " + k[0], "INCR " + k[1], "DBSIZE"})
		if got := f.exec(1, "GET "+k[0], "GET "+k[1]); got != "*2 $1 1 $1 1" || !lost.Load() {
			t.Errorf("got %s; the first attempt failed: %t", got, lost.Load())
		}
	})
}

func TestConcurrentFlushesAreIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, time.Millisecond).servesExec()
		k := keysApart(parts)
		f.exec(0, "MSET a 1 b 1")
		var clients sync.WaitGroup
		for c := range 4 {
			clients.Go(func() {
				for i := range 4 {
					p := (5*c + 3*i) % (parts - 1)
					if got := f.exec(c%3, "DBSIZE", "FLUSHDB", "INCR "+k[p], "INCR "+k[p+1]); got != "*4 :2 +OK :1 :1" {
						t.Errorf("EXEC: %s", got)
					}
				}
			})
		}
		clients.Wait()
		checkReplicasEqual(t, f)
	})
}

func TestDeletesOfListedKeysShareAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		tag := "{" + keysAmong(2, 2)[1] + "}"
		for _, list := range []string{"KEYS *", "SCAN 0"} {
			for i := range 50 {
				f.client(0).do("SET", fmt.Sprint(tag, i), "v")
			}
			commands := []string{unnamed, list}
			for word := range strings.FieldsSeq(f.exec(0, list)) {
				if strings.HasPrefix(word, tag) {
					commands = append(commands, "DEL "+word)
				}
			}
			var messages atomic.Int32
			count := func(at string) bool {
				if at == "calls" {
					messages.Add(1)
				}
				return true
			}
			f.steps.Store(&count)
			got := f.exec(0, append(commands, commands[len(commands)-1])...)
			if !strings.HasSuffix(got, strings.Repeat(" :1", 50)+" :0") || messages.Load() != 1 {
				t.Errorf("%s: %d messages, reply %s", list, messages.Load(), got)
			}
			if got := f.client(1).do("DBSIZE"); got != ":0" {
				t.Errorf("%s: %s keys remain", list, got)
			}
		}
	})
}

func TestWriteLimitOfAParticipantRollsBackAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
		k := keysAmong(2, 2)
		f.exec(0, "SET "+k[0]+" old", "SET "+k[1]+" old")
		f.leader(1).log.SetLargestWrite(1000)
		set := "SET " + k[1] + " " + strings.Repeat("v", 600)
		for node := range f.nodes {
			if got := f.exec(node, unnamed, "FLUSHALL", set, set, set); !strings.HasPrefix(got, "-ERR A write of ") {
				t.Errorf("EXEC on node %d: %s", node, got)
			}
		}
		if got := f.exec(1, "GET "+k[0], "GET "+k[1]); got != "*2 $3 old $3 old" {
			t.Errorf("afterwards: %s", got)
		}
		checkReplicasEqual(t, f)
	})
}

func TestMessageIsPublishedAfterEarlierDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0)
		k, home := keysAmong(2, 2), f.leader(0)
		f.client(0).do("SET", k[1], "v")
		var keysLeft []int // at each message
		b := &engine.Batch{DB: home.ks.View(), Keys: [][]byte{[]byte(k[0])}, All: true, Out: new(protocol.Writer)}
		b.Body = func(tx *engine.Tx) { // ignores refusals, as a script with redis.pcall does
			for _, line := range []string{"KEYS *", "DEL " + k[1]} {
				args := bytes.Fields([]byte(line))
				if cmd := table.Lookup(args[0]); !tx.TouchesOtherKeys(cmd, args) {
					tx.Run(&engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: b.DB, Now: b.Now, Out: b.Out, Settings: settings}})
				}
			}
			tx.AfterCommit(func(bool) { keysLeft = append(keysLeft, f.leader(1).ks.PartitionKeys(1)) })
		}
		if home.log.Transact(b); b.Err != nil || !slices.Equal(keysLeft, []int{0}) {
			t.Errorf("keys left at each message: %v, want [0]; error: %v", keysLeft, b.Err)
		}
	})
}

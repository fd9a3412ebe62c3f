package shard_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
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

// afar runs a test on three nodes with one partition. The first leads it, and knows that the others are far away.
func afar(t *testing.T, test func(t *testing.T, f *fake, leader *node)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, roundTrip, 0)
		f.nodes[0].script("SET old 1")
		test(t, f, f.nodes[0])
		f.settle()
		for _, n := range f.nodes {
			if n.broken.Load() > 0 {
				t.Errorf("the replica of %s broke", n.id)
			}
		}
	})
}

// script runs commands as a script does, and returns their replies.
func (n *node) script(lines ...string) string { return n.longScript(func() {}, lines...) }

// longScript is script that calls last before it ends.
func (n *node) longScript(last func(), lines ...string) string {
	return n.runScript(engine.Batch{}, last, lines...)
}

func (n *node) runScript(b engine.Batch, last func(), lines ...string) string {
	db, out := n.ks.View(), new(protocol.Writer)
	b.DB, b.Now, b.All, b.Out, b.MayRunLong = db, time.Now().UnixMilli(), true, out, true
	b.Body = func(tx *engine.Tx) {
		for _, line := range lines {
			c := engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: settings, Args: bytes.Fields([]byte(line))}}
			c.Cmd = table.Lookup(c.Args[0])
			tx.Run(&c)
		}
		last()
	}
	if n.log.Transact(&b); b.Err != nil {
		return "-" + b.Err.Error()
	}
	return strings.TrimSpace(strings.ReplaceAll(string(out.Drain()), "\r\n", " "))
}

// begin starts a script, and returns when it waits.
func (n *node) begin(line string) <-chan string { return n.beginLong(func() {}, line) }

func (n *node) beginLong(last func(), line string) <-chan string {
	reply := make(chan string, 1)
	go func() { reply <- n.longScript(last, line) }()
	synctest.Wait()
	return reply
}

// keepBusy has runs follow each other without a gap until stop is called.
func (n *node) keepBusy(line string) (stop func()) {
	var ended atomic.Bool
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			for !ended.Load() {
				n.script(line)
			}
		})
	}
	time.Sleep(3*roundTrip + time.Microsecond)
	return func() {
		ended.Store(true)
		all.Wait()
	}
}

// has is what a node's own replica holds of a string.
func (n *node) has(key string) string {
	c := engine.Call{Call: command.Call{DB: n.ks.View(), Now: time.Now().UnixMilli(), Out: new(protocol.Writer), Settings: settings,
		Args: [][]byte{[]byte("GET"), []byte(key)}}}
	c.Cmd = table.Lookup(c.Args[0])
	n.engine.Read(&c)
	return strings.TrimSpace(strings.ReplaceAll(string(c.Out.Drain()), "\r\n", " "))
}

func (f *fake) allHave(t *testing.T, key, want string) {
	t.Helper()
	f.settle()
	for _, n := range f.nodes {
		if got := n.has(key); got != want {
			t.Errorf("%s has %s = %q, want %q", n.id, key, got, want)
		}
	}
}

func TestScriptsAndWritesAreInFlightTogether(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		replies := []<-chan string{leader.begin("INCR n"), leader.begin("INCR n"), leader.begin("INCR n")}
		plain := make(chan string)
		go func() { plain <- f.client(0).do("INCR n") }()
		time.Sleep(roundTrip / 2)
		if n := len(f.logs[0]); n != 3 {
			t.Errorf("%d entries are in flight behind the first, want 3", n)
		}
		for i, reply := range append(replies, plain) {
			if got := <-reply; got != fmt.Sprint(":", i+1) {
				t.Errorf("INCR number %d: %s", i+1, got)
			}
		}
		f.allHave(t, "n", "$1 4")
	})
}

func TestAReadWaitsOnlyForRunsThatChangeItsKeys(t *testing.T) {
	for _, x := range []struct {
		script, read, want string
		waits              bool
	}{
		{"SET new 2", "GET old", "$1 1", false},
		{"SET new 2", "MGET old absent", "*2 $1 1 $-1", false},
		{"SET new 2", "GET new", "$1 2", true},
		{"SET new 2", "MGET old new", "*2 $1 1 $1 2", true},
		{"SET new 2", "DBSIZE", ":2", true},
		{"RENAME old new", "GET old", "$-1", true},
		{"RENAME old new", "GET new", "$1 1", true},
		{"FLUSHALL", "GET old", "$-1", true},
		{"SWAPDB 0 1", "GET old", "$-1", true},
	} {
		afar(t, func(t *testing.T, f *fake, leader *node) {
			reply, begun := leader.begin(x.script), time.Now()
			if got := f.client(1).look(x.read); got != x.want || x.waits != (time.Since(begun) > 0) {
				t.Errorf("%s behind %s: %s after %s", x.read, x.script, got, time.Since(begun))
			}
			<-reply
		})
	}
}

// TestRunsKeepNobodyOut: though there is always one in flight, their key can be read, watched and mirrored,
// replicas can be compared, and what expires goes.
func TestRunsKeepNobodyOut(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.script("SET brief 1 PX 200")
		defer leader.keepBusy("INCR n")()
		for _, n := range f.nodes[:2] {
			begun := time.Now()
			if got := f.client(1).look("GET n"); !strings.HasPrefix(got, "$") || time.Since(begun) > 4*roundTrip {
				t.Errorf("GET: %s after %s", got, time.Since(begun))
			}
			time.Sleep(roundTrip / 3)
			begun = time.Now()
			g, err := n.log.Watch(n.ks.View(), begun.UnixMilli(), []byte("n"))
			if err != nil || time.Since(begun) > 4*roundTrip {
				t.Fatalf("WATCH at %s: %v after %s", n.id, err, time.Since(begun))
			}
			n.log.Unwatch([]engine.Guard{g})
		}
		time.Sleep(roundTrip / 3)
		begun := time.Now()
		if !leader.log.LookAtKey(leader.ks.View(), 0, []byte("old"), func() {}) || time.Since(begun) > 0 {
			t.Errorf("a mirror cannot look at another key at once: %s", time.Since(begun))
		}
		var seen string
		looked := leader.log.Look(leader.ks.View(), 0, func() { seen = leader.has("n") })
		if f.settle(); !looked || seen != f.nodes[1].has("n") {
			t.Errorf("a mirror has seen %q, and %q is committed", seen, f.nodes[1].has("n"))
		}
		time.Sleep(roundTrip / 3)
		if v := leader.log.VerifyAll(t.Context()); len(v) != 1 || v[0].State != "same" {
			t.Errorf("replicas are compared: %+v", v)
		}
		time.Sleep(time.Second)
		if n := leader.ks.PartitionKeys(0); n != 2 {
			t.Errorf("the leader has %d keys, want 2", n)
		}
	})
}

func TestNobodyWaitsForTheScriptThatFollows(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		begun := time.Now()
		first, second := leader.begin("INCR n"), leader.beginLong(func() { time.Sleep(10 * roundTrip) }, "INCR n")
		if got := <-first; got != ":1" || time.Since(begun) != roundTrip {
			t.Errorf("the first: %s after %s", got, time.Since(begun))
		}
		if got := <-second; got != ":2" {
			t.Errorf("the second: %s", got)
		}
		f.allHave(t, "n", "$1 2")
	})
}

// TestACopyOfAScriptIsNotRun, whether the first is in flight, or committed with others on top of it.
func TestACopyOfAScriptIsNotRun(t *testing.T) {
	for _, after := range []time.Duration{roundTrip / 2, roundTrip * 3 / 2} {
		afar(t, func(t *testing.T, f *fake, leader *node) {
			sent := func() string { return leader.runScript(engine.Batch{Origin: 7, Seq: 1}, func() {}, "INCR n") }
			go sent()
			synctest.Wait()
			next := leader.begin("SET other x")
			time.Sleep(after)
			if got := sent(); got != ":1" {
				t.Errorf("the copy after %s: %s", after, got)
			}
			<-next
			f.allHave(t, "n", "$1 1")
		})
	}
}

// changeCounter counts the events of keys.
type changeCounter struct{ atomic.Int64 }

func (c *changeCounter) Changed(*engine.Call, *command.Event) { c.Add(1) }
func (c *changeCounter) Called(*engine.Call)                  {}
func (c *changeCounter) Read(*engine.Call)                    {}

// TestARollbackKeepsTheRunsThatWereCommitted, and tells of none twice. What has only seen a lost run is not answered
// with it.
func TestARollbackKeepsTheRunsThatWereCommitted(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		var events changeCounter
		leader.engine.Listen(&events)
		leader.engine.Hear(command.NotifyKeyspace | command.NotifyString)
		first, second, third := leader.begin("APPEND s a"), leader.begin("APPEND s b"), leader.begin("APPEND s c")
		reader := leader.begin("GET s")
		if got := <-first + <-second; got != ":1:2" {
			t.Errorf("the first two: %s", got)
		}
		f.move(0, 1)
		if got := f.client(1).do("SET other x"); got != "+OK" {
			t.Errorf("SET: %s", got)
		}
		for _, lost := range []<-chan string{third, reader} { // they cannot be sent to another node
			if got := <-lost; !strings.HasPrefix(got, "-CLUSTERDOWN") {
				t.Errorf("a script behind the leader's last entry: %s", got)
			}
		}
		f.allHave(t, "s", "$2 ab")
		if n := events.Load(); n != 4 {
			t.Errorf("%d events of three APPENDs and a SET", n)
		}
	})
}

// TestNoRunIsLoggedWithoutTheOneBefore, though its node leads again when it ends.
func TestNoRunIsLoggedWithoutTheOneBefore(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		end := make(chan struct{})
		first, second := leader.begin("APPEND s a"), leader.beginLong(func() { <-end }, "APPEND s b")
		f.move(0, 1)
		term, depose := f.succeed(0, 0)
		depose()
		close(end) // before the node has heard that it leads
		synctest.Wait()
		leader.log.Lead(0, term, true)
		switch got := <-first + <-second; got {
		case ":1:2":
			f.allHave(t, "s", "$2 ab")
		case ":2:1":
			f.allHave(t, "s", "$2 ba")
		default:
			t.Errorf("replies: %s", got)
		}
	})
}

// TestEachRunCountsOnce while leaders change and snapshots are taken: the replies of a counter are 1, 2, 3...
func TestEachRunCountsOnce(t *testing.T) {
	for seed := range uint64(20) {
		afar(t, func(t *testing.T, f *fake, leader *node) {
			const clients, each = 6, 15
			var mu sync.Mutex
			var replies, want []string
			var all sync.WaitGroup
			for i := range uint64(clients) {
				rnd := rand.New(rand.NewPCG(seed, i))
				all.Go(func() {
					for range each {
						time.Sleep(time.Duration(rnd.Int64N(int64(2 * roundTrip))))
						got := leader.script("INCR n")
						mu.Lock()
						replies, want = append(replies, got), append(want, fmt.Sprint(":", len(want)+1))
						mu.Unlock()
					}
				})
			}
			rnd := rand.New(rand.NewPCG(seed, clients))
			for range 10 {
				time.Sleep(time.Duration(rnd.Int64N(int64(10 * roundTrip))))
				if rnd.IntN(2) == 0 {
					f.move(0, 1)
					f.move(0, 0)
				} else {
					f.checkSnapshot(t, leader)
				}
			}
			all.Wait()
			slices.Sort(replies)
			if slices.Sort(want); !slices.Equal(replies, want) {
				t.Errorf("seed %d: replies %v", seed, replies)
			}
			f.allHave(t, "n", fmt.Sprint("$2 ", clients*each))
		})
	}
}

// checkSnapshot takes one between two entries, which leaves the leader with what a follower has.
func (f *fake) checkSnapshot(t *testing.T, leader *node) {
	f.applying[0].Lock()
	defer f.applying[0].Unlock()
	var copies [2]bytes.Buffer
	for i, n := range []*node{leader, f.nodes[2]} {
		sn, err := n.log.Snapshot(0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sn.WriteTo(&copies[i]); err != nil {
			t.Fatal(err)
		}
		sn.Close()
	}
	keys := func(b *bytes.Buffer) []byte { return b.Bytes()[bytes.Index(b.Bytes(), []byte("REDIS")):] }
	head := func(b *bytes.Buffer) []byte { return b.Bytes()[:b.Len()-len(keys(b))] }
	if !bytes.Equal(head(&copies[0]), head(&copies[1])) || len(keys(&copies[0])) != len(keys(&copies[1])) {
		t.Errorf("the leader's snapshot has other replies or keys than a follower's")
	}
}

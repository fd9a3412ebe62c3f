package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/marks"
)

// beginSlow starts a script that declares the key "own", runs the lines, and then takes a second.
func (n *node) beginSlow(lines ...string) <-chan string {
	defer synctest.Wait()
	return shardtest.Go(func() string {
		b := engine.Batch{Keys: [][]byte{[]byte("own")}, WasBrief: true}
		return n.runScript(b, func() { time.Sleep(time.Second) }, lines...)
	})
}

func TestReadsOfOtherKeysPassASlowScript(t *testing.T) {
	for _, x := range []struct {
		script, read, want string
		waits              bool
	}{
		{"SET own 2", "GET old", "$1 1", false},
		{"SET own 2", "MGET old absent", "*2 $1 1 $-1", false},
		{"SET own 2", "PFCOUNT absent", ":0", false},
		{"SET own 2", "PFCOUNT absent other", ":0", false},
		{"SET own 2", "XREAD STREAMS absent 0", "*-1", false},
		{"PFADD own a", "PFCOUNT own", ":1", true},
		{"XADD own 1-1 f v", "XREAD STREAMS own 1-1", "*-1", true},
		{"GET old", "GET old", "$1 1", false},
		{"SET own 2", "MGET old own", "*2 $1 1 $1 2", true},
		{"SET own 2", "DBSIZE", ":2", true},
		{"SET old 2", "GET old", "$1 2", true},
		{"RENAME old own", "GET old", "$-1", true},
		{"FLUSHALL", "GET old", "$-1", true},
	} {
		for through := range 2 {
			afar(t, func(t *testing.T, f *fake, leader *node) {
				reply, begun := leader.beginSlow(x.script), time.Now()
				if got := f.client(through).look(x.read); got != x.want || x.waits != (time.Since(begun) > 0) {
					t.Errorf("node %d: %s during %s: %s after %s", through, x.read, x.script, got, time.Since(begun))
				}
				<-reply
			})
		}
	}
}

func TestReadThatPassesASlowScriptAwaitsEarlierEntries(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.begin("SET old 2")
		reply, begun := leader.beginSlow(), time.Now()
		shardtest.Equal(t, f.client(1).look("GET old"), "$1 2")
		shardtest.Equal(t, time.Since(begun), roundTrip)
		<-reply
	})
}

func TestReadAwaitsAWriteThatSharesASlowScriptsEntry(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.beginSlow() // the next two queue behind it
		leader.begin("SET old 2")
		reply := leader.beginSlow()
		time.Sleep(1500 * time.Millisecond)
		shardtest.Equal(t, f.client(1).look("GET old"), "$1 2")
		shardtest.Ready(t, reply)
	})
}

func TestScriptsDoNotKeepReadLeasesFromStarting(t *testing.T) {
	afar(t, func(t *testing.T, _ *fake, leader *node) {
		defer leader.keepBusy("INCR n")()
		shardtest.Equal(t, leader.log.MayStartReadLease(0), true)
	})
}

func TestOnlyPartitionTakesAThousandWritesOfANodeAtOnce(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.beginSlow()
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() { f.client(1).do("INCR n") })
		}
		synctest.Wait()
		sent, _ := f.nodes[1].log.Forwarded()
		if all.Wait(); sent != 1000 {
			t.Errorf("%d writes were in flight", sent)
		}
		f.allHave(t, "n", "$4 1000")
	})
}

func TestEvictionOvertakesQueuedScriptsAndTheirEntriesStaySmall(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		shardtest.Equal(t, leader.ks.SetPolicy("allkeys-lru"), nil)
		leader.script("MSET" + numbered(" k%d v", 2000))
		before := leader.Applied(0)
		leader.beginSlow()
		var all sync.WaitGroup
		for i := range 3 {
			all.Go(func() {
				leader.runScript(engine.Batch{WasBrief: true}, func() {}, fmt.Sprint("SET new", i, " ", strings.Repeat("x", 200<<10)))
			})
		}
		synctest.Wait()
		<-leader.log.Evict(0, 1<<30)
		all.Wait()
		f.settle()
		shardtest.Equal(t, f.client(1).look("DBSIZE"), ":3")
		if entries := leader.Applied(0) - before; entries < 3 {
			t.Errorf("the scripts share %d entries", entries)
		}
	})
}

// numbered repeats format with the numbers below n.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestOnlyPartitionKeepsMoreTombstones(t *testing.T) {
	long := strings.Repeat("k", 128<<10) // counts as 1,025 tombstones
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.log.SetMirrors([]marks.Mirror{{Name: "m", Version: 1, Prefixes: []string{"k"}}})
		time.Sleep(time.Second)
		sn, err := leader.log.Snapshot(0)
		shardtest.Equal(t, err, nil)
		var b bytes.Buffer
		_, err = sn.WriteTo(&b)
		sn.Close()
		shardtest.Equal(t, err, nil)
		shardtest.Equal(t, f.nodes[1].log.Restore(0, &b), nil)
		for i := range 70 {
			f.client(0).do("DEL", fmt.Sprint(long, i))
		}
		f.settle()
		for _, n := range f.nodes {
			if kept := len(n.marks()); kept != 70 {
				t.Errorf("%s keeps %d tombstones", n.id, kept)
			}
		}
	})
}

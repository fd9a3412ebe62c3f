package shard_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestCommandsGoToTheirPartitionsThroughAnyNode(t *testing.T) {
	f := newFake(t, 3, 0)
	for i := range f.nodes {
		c := f.client(i)
		for _, x := range [][2]string{
			{"SET a 1", "+OK"}, {"GET a", "$1 1"}, {"INCR a", ":2"}, {"DEL a", ":1"}, {"GET a", "$-1"},
			{"MSET a 1 b 2 c 3 d 4", "+OK"}, {"MGET d c x b a", "*5 $1 4 $1 3 $-1 $1 2 $1 1"},
			{"EXISTS a b c nope", ":3"}, {"DBSIZE", ":4"}, {"TOUCH a b", ":2"}, {"UNLINK a b c d", ":4"}, {"DBSIZE", ":0"},
			{"MSETNX a 1 b 2", "-CROSSSLOT Keys in request don't hash to the same slot; give the keys the same {tag}, or use a cluster with --partitions 1."},
			{"MSETNX {x}a 1 {x}b 2", ":1"}, {"RENAME {x}a {x}c", "+OK"}, {"GET {x}c", "$1 1"},
			{"RENAME {x}c y", "-CROSSSLOT Keys in request don't hash to the same slot; give the keys the same {tag}, or use a cluster with --partitions 1."},
			{"SADD s m", ":1"}, {"SPOP s", "$1 m"}, {"EXISTS s", ":0"},
			{"SET n x EX 100", "+OK"}, {"PERSIST n", ":1"}, {"RPUSH l 1 2 3", ":3"}, {"LRANGE l 0 -1", "*3 $1 1 $1 2 $1 3"},
			{"FLUSHALL", "+OK"}, {"DBSIZE", ":0"}, {"RANDOMKEY", "$-1"}, {"SET only 1", "+OK"}, {"RANDOMKEY", "$4 only"}, {"KEYS *", "*1 $4 only"},
			{"FLUSHDB", "+OK"},
			{"SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode; use a cluster with --partitions 1."},
			{"MGET", "wrong"}, {"INCR l2 x", "wrong"},
		} {
			if got := c.do(x[0]); got != x[1] && !(x[1] == "wrong" && strings.Contains(got, "wrong number")) {
				t.Errorf("node %d: %s: %q, want %q", i, x[0], got, x[1])
			}
		}
	}
}

func TestScanGoesThroughAllPartitions(t *testing.T) {
	for _, name := range []string{"SCAN", "CLUSTERSCAN"} {
		t.Run(name, func(t *testing.T) { scanGoesThroughAllPartitions(t, name) })
	}
}

func scanGoesThroughAllPartitions(t *testing.T, name string) {
	f := newFake(t, 3, 0)
	c := f.client(1)
	for i := range 200 {
		c.do(fmt.Sprintf("SET key:%d %d", i, i))
	}
	seen, cursor := map[string]int{}, "0"
	for i := 0; ; i++ {
		f.move(i%parts, i%3) // a cursor outlives leaders
		fields := strings.Fields(c.do(name + " " + cursor + " COUNT 7"))
		cursor = fields[2]
		for i := 4; i < len(fields); i += 2 {
			seen[fields[i+1]]++
		}
		if cursor == "0" {
			break
		}
	}
	if len(seen) != 200 {
		t.Errorf("%d keys seen", len(seen))
	}
}

func TestScanOfFewKeysNeedsFewCalls(t *testing.T) {
	for _, name := range []string{"SCAN", "CLUSTERSCAN"} {
		t.Run(name, func(t *testing.T) { scanOfFewKeysNeedsFewCalls(t, name) })
	}
}

func scanOfFewKeysNeedsFewCalls(t *testing.T, name string) {
	f := newFake(t, 3, 0)
	c := f.client(2)
	for i := range 9 {
		c.do(fmt.Sprintf("SET key:%d %d", i, i))
	}
	fields := strings.Fields(c.do(name + " 0"))
	if fields[2] != "0" || fields[3] != "*9" {
		t.Errorf("one call: %v", fields)
	}
	if fields := strings.Fields(c.do(name + " 0 MATCH *:3")); fields[2] != "0" || fields[3] != "*1" {
		t.Errorf("with a pattern: %v", fields)
	}
	for i := range 500 {
		c.do(fmt.Sprintf("SET more:%d %d", i, i))
	}
	seen, cursor, calls := map[string]bool{}, "0", 0
	for ; calls == 0 || cursor != "0"; calls++ {
		fields := strings.Fields(c.do(name + " " + cursor + " COUNT 100"))
		cursor = fields[2]
		for i := 5; i < len(fields); i += 2 {
			seen[fields[i]] = true
		}
	}
	if len(seen) != 509 || calls > 16 {
		t.Errorf("%d keys seen in %d calls", len(seen), calls)
	}
}

func TestNothingIsLostOrDoubledWhileLeadersMove(t *testing.T) {
	f := newFake(t, 3, 200*time.Microsecond)
	const clients, each = 8, 150
	var wg sync.WaitGroup
	stop := make(chan struct{})
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(3 * time.Millisecond):
				f.move(i%parts, (i*7)%3)
				f.nodes[i%3].deaf.Store(i%5 == 0)
			}
		}
	})
	var load sync.WaitGroup
	for g := range clients {
		load.Go(func() {
			c := f.client(g % 3)
			for i := range each {
				key := fmt.Sprint("k", i%20)
				if got := c.do("INCR " + key); !strings.HasPrefix(got, ":") {
					t.Errorf("INCR: %q", got)
				}
			}
		})
	}
	load.Wait()
	close(stop)
	wg.Wait()
	for _, n := range f.nodes {
		n.deaf.Store(false)
	}
	sum := 0
	c := f.client(0)
	for i := range 20 {
		var n int
		fmt.Sscanf(c.do(fmt.Sprint("INCRBY k", i, " 0")), ":%d", &n)
		sum += n
	}
	if sum != clients*each {
		t.Errorf("%d increments counted, %d acknowledged", sum, clients*each)
	}
}

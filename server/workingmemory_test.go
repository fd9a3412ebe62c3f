package server

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/goheap"
)

// modelHeap is a goheap.Runtime whose contents a test sets.
type modelHeap struct{ live, garbage int64 }

func (m *modelHeap) Read() goheap.Stats {
	return goheap.Stats{Held: m.live + m.garbage, Live: m.live, Garbage: m.garbage}
}

func (m *modelHeap) SetPercent(int) {}

func (m *modelHeap) Release() time.Duration {
	m.garbage = 0
	return time.Millisecond
}

// startFullWithHeap starts a full node with 64 MiB whose Go heap is a model. Cron does not run, so only
// a running command can charge that heap. The key "hash" is the coldest.
func startFullWithHeap(t *testing.T, heap *modelHeap) (*Server, *client) {
	srv := build(t, "--maxmemory", "128mb", "--maxmemory-policy", "allkeys-lru")
	srv.cron.stop()
	srv.cron = startIdleCron(srv)
	srv.heap.Reset(heap)
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	c := dial(t, srv)
	c.Do("CONFIG SET maxmemory 64mb")
	c.Do("HSET hash f " + strings.Repeat("x", 100_000))
	for i := 0; i < 1000 && srv.ks.Over() < -512<<10; i++ {
		c.Do(fmt.Sprintf("SETRANGE fill%d 100000 x", i))
	}
	runtime.GC() // a script's memory is relative to the heap at its start
	return srv, c
}

func TestRunningCommandMakesRoomForWorkingMemory(t *testing.T) {
	const mib = 1 << 20
	live, garbage := modelHeap{live: goheap.Allowance + 6*mib}, modelHeap{garbage: 40 * mib}
	eval := func(body string) func(*client) {
		return func(c *client) { c.Expect(`EVAL "`+body+` return 1" 1 hash`, "(integer) 1") }
	}
	allocate := eval("local s = string.rep('x', 3e6)")
	for _, tc := range []struct {
		name        string
		heap        modelHeap
		run         func(*client)
		least, most int64 // MB evicted
	}{
		{"small script", live, eval("local s = string.rep('x', 5e5)"), 0, 0},
		{"Lua values", live, allocate, 7, 10},
		{"garbage", garbage, allocate, 2, 3},
		{"all stripes locked", live, eval("redis.call('DBSIZE') local s = string.rep('x', 3e6)"), 0, 0},
		{"script writes", garbage, eval("local s = string.rep('x', 1e5) for i = 1, 60 do redis.call('HSET', KEYS[1], i, s) end"), 4, 9},
		{"EXEC reply", live, func(c *client) { c.Exec(slices.Repeat([]string{"HGET hash f"}, 30)...) }, 8, 10},
		{"refused reply", live, func(c *client) { c.Do("HRANDFIELD hash -2000 WITHVALUES") }, 0, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			srv, c := startFullWithHeap(t, &tc.heap)
			tc.run(c)
			if mb := srv.ks.Stats().Evicted / 10; mb < tc.least || mb > tc.most {
				t.Errorf("%d MB evicted, want %d to %d", mb, tc.least, tc.most)
			}
			c.Expect("HSTRLEN hash f", "(integer) 100000")
		})
	}
}

func TestRunawayScriptEvictsNoMoreThanItsLimit(t *testing.T) {
	srv, c := startFullWithHeap(t, &modelHeap{})
	line := `EVAL "local s = string.rep('x', 1e5) for i = 1, 1000 do redis.call('RPUSH', KEYS[1], s) end" 1 list`
	wantOOM(t, line, c.Do(line))
	if n := srv.ks.Stats().Evicted; n > 120 {
		t.Errorf("%d keys of 100 kB were evicted", n)
	}
}

func TestScriptFailsIfNodeCannotMakeRoom(t *testing.T) {
	_, c := startFullWithHeap(t, &modelHeap{})
	const large = `EVAL "return #string.rep('x', 15e6)" 0`
	c.Expect("CONFIG SET maxmemory-policy noeviction", "OK", `EVAL "return #string.rep('x', 6e6)" 0`, "(integer) 6000000")
	runtime.GC()
	if got := c.Text(large); !strings.Contains(got, "limit of 8388608 bytes") {
		t.Errorf("on a full node: %s", got)
	}
	c.Expect("CONFIG SET maxmemory 128mb", "OK", large, "(integer) 15000000")
}

func TestScriptLimitCountsEvictableBytes(t *testing.T) {
	srv := build(t, "--maxmemory", "256mb", "--maxmemory-policy", "allkeys-lru")
	srv.cron.stop()
	srv.cron = startIdleCron(srv)
	srv.heap.Reset(&modelHeap{})
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	c := dial(t, srv)
	c.Do("CONFIG SET maxmemory 160mb")
	for i := 0; i < 2000 && srv.ks.Over() < -512<<10; i++ {
		c.Do(fmt.Sprintf("SETRANGE fill%d 100000 x", i))
	}

	runtime.GC()
	line := `EVAL "return #string.rep('x', 50e6)" 0`
	if got := c.Text(line); !strings.Contains(got, "limit of 41943040 bytes") || srv.ks.Stats().Evicted > 0 {
		t.Errorf("above a quarter of maxmemory: %s, and %d keys were evicted", got, srv.ks.Stats().Evicted)
	}
	c.Expect(`EVAL "return #string.rep('x', 30e6)" 0`, "(integer) 30000000")

	// The memory that was evicted for a script must not raise the limit of its retry.
	c.Do("CONFIG SET maxmemory 200mb")
	free := -srv.ks.Over()
	if got := c.Text(fmt.Sprintf(`EVAL "return #string.rep('x', %d)" 0`, max(free, 50<<20)+4<<20)); !strings.Contains(got, "limit of") {
		t.Errorf("with %d bytes free: %s", free, got)
	}
	c.Do("CONFIG SET maxmemory 160mb")

	c.Do("HSET hash f " + strings.Repeat("x", 100_000))
	for i := 0; i < 2000 && srv.ks.Over() < -512<<10; i++ {
		c.Do(fmt.Sprintf("SETRANGE refill%d 100000 x", i))
	}
	runtime.GC()
	c.Expect(`EVAL "return #redis.call('HRANDFIELD', 'hash', -280, 'WITHVALUES')" 0`, "(integer) 560")
}

func TestScriptMayLogAsManyDeletionsAsTheirKeysMakeRoomFor(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "64mb", "--appendonly", "yes", "--dir", t.TempDir())
	c, name := dial(t, srv), strings.Repeat("k", 10_000)
	if err := srv.Recover(); err != nil {
		t.Fatal(err)
	}
	for i := 0; i < 1000 && srv.ks.Over() < -512<<10; i++ {
		c.Do(fmt.Sprintf("SETRANGE %s%d 60000 x", name, i))
	}
	c.Expect(`EVAL "local name = string.rep('k', 1e4) for i = 0, 999 do redis.call('DEL', name .. i) end return 1" 0`, "(integer) 1", "DBSIZE", "(integer) 0")
}

func TestJSONEditsCountAsWorkingMemory(t *testing.T) {
	_, c := startFullWithHeap(t, &modelHeap{})
	c.Do("JSON.SET doc $ [0" + strings.Repeat(",0", 99_999) + "]")
	for _, line := range []string{"JSON.DEL doc $[*]", "JSON.NUMINCRBY doc $[*] 1", "JSON.CLEAR doc $[*]"} {
		wantOOM(t, line, c.Do(line))
		wantOOM(t, "EVAL "+line, c.Do(callArguments+line))
	}
	c.Expect("JSON.DEL doc $[:10000]", "(integer) 10000", "JSON.ARRLEN doc", "(integer) 90000")
}

func TestScriptThatLocksAllStripesGetsMemoryForReply(t *testing.T) {
	srv, c := startFullWithHeap(t, &modelHeap{})
	const read = `local list = redis.call('HRANDFIELD', 'hash', -80, 'WITHVALUES') for i = 1, 1 do end `
	c.Expect(`EVAL "`+read+`return #list[160] + redis.call('INCR', 'runs')" 0`, "(integer) 100001")
	if mb := srv.ks.Stats().Evicted / 10; mb < 6 || mb > 10 {
		t.Errorf("%d MB evicted for a reply of 8 MB", mb)
	}
	c.Do("SETRANGE refill 8000000 x")
	c.Do(`EVAL "redis.call('INCR', 'runs') ` + read + `" 0`)
	c.Expect("GET runs", "2") // a script that has written never runs again
}

func TestScriptThatHasPublishedNeverRunsAgain(t *testing.T) {
	_, c := startFullWithHeap(t, &modelHeap{})
	c.Expect(`EVAL "for i = 1, 2 do redis.call('HRANDFIELD', 'hash', -30 * i, 'WITHVALUES') redis.call('PUBLISH', 'c', i) end" 0`, "(nil)")
	if got := string(c.Do("INFO commandstats").Str); !strings.Contains(got, "cmdstat_publish:calls=2,") {
		t.Errorf("want 2 calls of PUBLISH:\n%s", got)
	}
}

func TestGarbageDoesNotExhaustTheOverdraftOfAScript(t *testing.T) {
	_, c := startFullWithHeap(t, &modelHeap{})
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // only the script can start a collection

	// After DBSIZE and PUBLISH, nothing can be evicted for the script, and it cannot run again.
	c.Expect(`EVAL "redis.call('DBSIZE') redis.call('PUBLISH', 'c', 1) for i = 1, 10 do local s = string.rep('x', 2e6) end return 1" 0`, "(integer) 1")
}

func TestResultOfScriptMayUseAllWorkingMemory(t *testing.T) {
	_, c := startFullWithHeap(t, &modelHeap{})
	if r := c.Do(callArguments + "HRANDFIELD hash -92 WITHVALUES"); len(r.Elems) != 2*92 { // the limit is 9 MiB
		t.Errorf("%d elements: %s", len(r.Elems), r.Str)
	}
}

func TestLongReplyInTransactionIsNotCopied(t *testing.T) {
	srv, c := startFullWithHeap(t, &modelHeap{})
	c.Expect("MULTI", "OK", "ECHO a", "QUEUED", "HRANDFIELD hash -88 WITHVALUES", "QUEUED", "ECHO b", "QUEUED")
	if r := c.Do("EXEC").Elems; len(r) != 3 || string(r[0].Str) != "a" || len(r[1].Elems) != 2*88 || string(r[2].Str) != "b" {
		t.Error("the reply is incomplete")
	}
	if mb := srv.ks.Stats().Evicted / 10; mb > 12 {
		t.Errorf("%d MB evicted for a reply of 9 MB", mb)
	}
}

func TestPopMakesRoomForItsReply(t *testing.T) {
	for pop, add := range map[string]string{"LPOP": "RPUSH k", "SPOP": "SADD k", "ZPOPMIN": "ZADD k 0"} {
		t.Run(pop, func(t *testing.T) {
			srv, c := startFullWithHeap(t, &modelHeap{})
			for i := range 60 {
				c.Do(fmt.Sprintf("%s %0100000d", add, i))
			}
			before := srv.ks.Stats().Evicted
			if r := c.Do(pop + " k 50"); len(r.Elems) < 50 {
				t.Fatalf("%d elements: %s", len(r.Elems), r.Str)
			}
			if mb := (srv.ks.Stats().Evicted - before) / 10; mb < 3 || mb > 7 {
				t.Errorf("%d MB evicted for a reply of 5 MB", mb)
			}
		})
	}
}

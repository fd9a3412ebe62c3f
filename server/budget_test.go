package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/reserve"
)

// startIsolated starts a node that is not charged for the heap, which it shares with the tests.
func startIsolated(t *testing.T, args ...string) *Server {
	srv := build(t, args...)
	srv.cron.stop()
	srv.cron = startIdleCron(srv)
	srv.heap.Reset(new(modelHeap))
	srv.ks.Reservations().SetReclaimer(queueOnly{reclaimer{srv.heap, srv}})
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	return srv
}

// queueOnly evicts nothing for running commands, so that one command does not change the limits of the next.
type queueOnly struct{ reclaimer }

func (queueOnly) Reclaim(int64, bool) {}

// newCall returns an empty call on the node's keyspace.
func newCall(srv *Server) *engine.Call {
	call := new(engine.Call)
	call.DB, call.Budget.Node = srv.ks.View(), srv.ks
	return call
}

// startFull starts a node with 16 MiB and fills it until it evicts.
func startFull(t *testing.T, policy string) *client {
	c := dial(t, startIsolated(t, "--maxmemory", "16mb", "--maxmemory-policy", policy))
	for i := range 200 {
		c.Do(fmt.Sprintf("SETRANGE fill%d 100000 x", i))
	}
	return c
}

// startWithValues starts a node with 64 MiB that has a value of about 100 kB of each type.
func startWithValues(t *testing.T) *client {
	c := dial(t, startIsolated(t, "--maxmemory", "64mb"))
	long := strings.Repeat("x", 100_000)
	for _, line := range []string{
		"SET string " + long, "SET short " + long[:20_000], "HSET hash f " + long, "SADD set " + long, "ZADD zset 1 " + long,
		"RPUSH list" + strings.Repeat(" string", 2000),
		`JSON.SET doc $ '["` + long + `"]'`,
		"JSON.SET many $ '[" + strings.Repeat(`[],"",`, 2000) + "0]'",
		"XADD stream 1-1 f " + long, "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >",
		"BF.RESERVE bloom 0.001 1000000000",
	} {
		if r := c.Do(line); r.Kind == protocol.ErrorKind {
			t.Fatalf("%.40s: %s", line, r.Str)
		}
	}
	return c
}

func wantOOM(t *testing.T, line string, r protocol.Reply) {
	t.Helper()
	if text := string(r.Str); r.Kind != protocol.ErrorKind || !strings.HasPrefix(text, "OOM ") || !strings.Contains(text, "maxmemory") {
		t.Errorf("%.60s: got %.100q with %d elements, want an OOM error that names maxmemory", line, text, len(r.Elems))
	}
}

const callArguments = `EVAL "return redis.call(unpack(ARGV))" 0 `

// compressedZeros returns a quoted DUMP payload of a string that decompresses to about size bytes.
func compressedZeros(size int) string {
	const longestMatch = 264
	lzf := "\x00\x00" + strings.Repeat("\xe0\xff\x00", size/longestMatch)
	b := binary.BigEndian.AppendUint32([]byte{0, 0xc3, 0x80}, uint32(len(lzf)))
	b = binary.BigEndian.AppendUint32(append(b, 0x80), uint32(1+size/longestMatch*longestMatch))
	quoted := []byte{'"'}
	for _, x := range rdb.Seal(append(b, lzf...), rdb.Version) {
		quoted = append(quoted, '\\', 'x', "0123456789abcdef"[x>>4], "0123456789abcdef"[x&15])
	}
	return string(quoted) + `"`
}

func TestWriteThatCannotFitIsRefusedWithoutEviction(t *testing.T) {
	c := startWithValues(t)
	c.Do("SETRANGE half 34000000 x")
	keys, text := c.Text("DBSIZE"), ` '"`+strings.Repeat("y", 50_000)+`"'`
	for _, line := range []string{
		"SETRANGE a 500000000 x", "SETRANGE half 70000000 x", "SETBIT a 4000000000 1", "BITFIELD a SET u8 #500000000 1",
		"COPY half a", "BITOP NOT a half", "SORT list BY nosort GET * STORE a", "RESTORE a 0 " + compressedZeros(70e6),
		"JSON.SET many $[*]" + text, "JSON.MSET many $[*]" + text, "JSON.MERGE many $[*]" + text,
		"JSON.ARRAPPEND many $[*]" + text, "JSON.ARRINSERT many $[*] 0" + text, "JSON.STRAPPEND many $[*]" + text,
	} {
		wantOOM(t, line, c.Do(line))
		wantOOM(t, "MULTI "+line, c.Exec(line))
		wantOOM(t, "EVAL "+line, c.Do(callArguments+line))
	}
	var items strings.Builder
	for i := range 20_000 {
		fmt.Fprint(&items, " ", i)
	}
	for _, line := range []string{"BF.MADD bloom", "BF.INSERT a CAPACITY 1000000000 ITEMS"} {
		wantOOM(t, line, c.Do(line+items.String()))
	}
	c.Expect("DBSIZE", keys)
}

func TestLargeWriteEvictsBeforeItRuns(t *testing.T) {
	c := startFull(t, "allkeys-lru")
	before := c.Do("DBSIZE").Int
	// Nothing can be evicted between the two commands.
	if after := c.Exec("SETRANGE a 2000000 x", "DBSIZE").Int; after > before-10 {
		t.Errorf("%d of %d keys of 100 kB are left when 2 MB are written", after, before)
	}
	c.Expect("COPY a b", "(integer) 1", "STRLEN b", "(integer) 2000001")
}

func TestLargeWriteIsRefusedIfPolicyCannotFreeEnough(t *testing.T) {
	for _, policy := range []string{"noeviction", "volatile-lru"} {
		c := dial(t, startIsolated(t, "--maxmemory", "128mb", "--maxmemory-policy", policy))
		c.Do("SETRANGE kept 60000000 x")
		c.Do("SET volatile v EX 1000")
		wantOOM(t, policy, c.Do("SETRANGE a 100000000 x"))
		wantOOM(t, policy, c.Do(callArguments+"SETRANGE a 100000000 x"))
		c.Expect("DBSIZE", "(integer) 2")
	}
}

func TestWriteLargerThanQuotaIsRefusedWithoutEviction(t *testing.T) {
	dial(t, startIsolated(t)).Expect(
		"PREFIX SET page: QUOTA 1000000 POLICY allkeys-lru", "OK",
		"SETRANGE page:a 500000 x", "(integer) 500001",
		"SETRANGE page:b 2000000 x", protocol.PrefixFull("page:").Error(),
		"DBSIZE", "(integer) 1",
	)
}

func allocatedBytes() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestOversizedReplyIsRefusedBeforeItIsBuilt(t *testing.T) {
	c := startWithValues(t)
	const table = `EVAL "local s, t = string.rep('x', 1e6), {} for i = 1, 200 do t[i] = s end return %s" 0`
	for _, line := range []string{
		"SRANDMEMBER set -2000", "HRANDFIELD hash -2000 WITHVALUES", "ZRANDMEMBER zset -2000",
		"MGET" + strings.Repeat(" short", 5000), "HMGET hash" + strings.Repeat(" f", 2000),
		"SORT list BY nosort GET *", "SORT_RO list BY nosort GET *",
		"XREAD STREAMS" + strings.Repeat(" stream", 2000) + strings.Repeat(" 0", 2000),
		"JSON.GET doc" + strings.Repeat(" $", 2000), "JSON.GET doc $[0" + strings.Repeat(",0", 2000) + "]",
		"JSON.GET many INDENT " + strings.Repeat("x", 50_000),
		callArguments + "MGET" + strings.Repeat(" string", 2000),
		fmt.Sprintf(table, "t"),
	} {
		before := allocatedBytes()
		wantOOM(t, line, c.Do(line))
		if n := allocatedBytes() - before; n > 24<<20 {
			t.Errorf("%.60s allocated %d bytes", line, n)
		}
	}
	for _, use := range []string{
		"redis.call('EXISTS', unpack(t))", "redis.log(0, unpack(t))", "#cmsgpack.pack(t)", "#cjson.encode(t)", "#table.concat(t)",
	} {
		runtime.GC() // the limit is relative to the heap at the start
		if got := c.Text(fmt.Sprintf(table, use)); !strings.Contains(got, "not enough memory") {
			t.Errorf("%s of 200 MB: %s", use, got)
		}
	}
}

func TestWorkingMemoryIsLimitedWhileItGrows(t *testing.T) {
	for _, line := range []string{
		"SORT list BY * ALPHA",
		"JSON.MGET" + strings.Repeat(" doc", 2000) + " $",
		"HGETEX hash FIELDS 2000" + strings.Repeat(" f", 2000),
		"XCLAIM stream g c 0" + strings.Repeat(" 1-1", 2000),
		"XREADGROUP GROUP g c STREAMS" + strings.Repeat(" stream", 2000) + strings.Repeat(" 0", 2000),
		`EVAL "for i = 1, 2000 do redis.call('SETRANGE', i, 100000, 'x') end" 0`,
	} {
		t.Run(strings.Fields(line)[0], func(t *testing.T) {
			c := startWithValues(t)
			c.Do("SETRANGE ballast 40000000 x")
			wantOOM(t, line, c.Do(line))
		})
	}
}

func TestTransactionSharesOneReplyBudget(t *testing.T) {
	for _, line := range []string{"HGET hash f", "DUMP hash", "JSON.GET doc", callArguments + "GET string"} {
		t.Run(strings.Fields(line)[0], func(t *testing.T) {
			c := startWithValues(t)
			c.Do("SETRANGE ballast 45000000 x")
			wantOOM(t, line, c.Exec(slices.Repeat([]string{line}, 200)...))
		})
	}
}

func TestLargeReplyWithinBudgetIsComplete(t *testing.T) {
	c := startWithValues(t)
	for line, n := range map[string]int{
		"SRANDMEMBER set -70":                  70,
		callArguments + "ZRANDMEMBER zset -30": 30,
		"SORT list BY nosort LIMIT 0 70 GET *": 70,
	} {
		r := c.Do(line)
		if len(r.Elems) != n || slices.ContainsFunc(r.Elems, func(e protocol.Reply) bool { return len(e.Str) != 100_000 }) {
			t.Errorf("%s: %d elements, %s", line, len(r.Elems), r.Str)
		}
	}
}

func TestStoreCommandsGiveSameResultWhenMemoryIsShort(t *testing.T) {
	short, unlimited := dial(t, startIsolated(t, "--maxmemory", "8mb", "--maxmemory-policy", "noeviction")), dial(t, startIsolated(t, "--maxmemory", "0"))
	var members strings.Builder
	for i := range 4000 {
		members.WriteString(" 0." + strconv.Itoa(i) + " m" + strconv.Itoa(i))
	}
	keys := " 10" + strings.Repeat(" z s", 5)
	for _, line := range []string{
		"ZADD z" + members.String(), "SADD s" + members.String(),
		"ZUNIONSTORE d" + keys, "ZINTERSTORE d" + keys + " AGGREGATE MIN", "ZDIFFSTORE d" + keys,
		"ZDIFFSTORE d 11 s" + strings.Repeat(" z", 10), "ZUNIONSTORE d 10" + strings.Repeat(" d z", 5), "ZRANGESTORE d d 10 5000 REV",
	} {
		short.Expect(line, unlimited.Text(line))
		if all := "ZRANGE d 0 -1 WITHSCORES"; short.Text(all) != unlimited.Text(all) {
			t.Errorf("%.60s: the results differ", line)
		}
	}
}

func TestForecastMatchesResultAndChangesNothing(t *testing.T) {
	srv := startIsolated(t)
	c := dial(t, srv)
	c.Do(`EVAL "for i = 1, 6000 do local m = string.format('%060d', i)` +
		` redis.call('GEOADD', 'z', i / 1000, 0, m) redis.call('SADD', 's', m) redis.call('SADD', 's' .. i % 2, m) end" 0`)
	call := newCall(srv)
	call.Out = new(protocol.Writer)
	for _, line := range []string{
		"SUNIONSTORE d s s0 s1", "SINTERSTORE d s s0", "SINTERSTORE d s0 s1", "SDIFFSTORE d s s0", "COPY z d",
		"ZUNIONSTORE d 2 s0 s1", "ZINTERSTORE d 2 z s0", "ZDIFFSTORE d 2 z s0", "ZRANGESTORE d z 0 999",
		"SORT s LIMIT 0 1000 STORE d", "GEOSEARCHSTORE d z FROMLONLAT 0 0 BYRADIUS 200 km",
		"GEORADIUS z 0 0 2000 km COUNT 500 STORE d",
	} {
		call.Args = bytes.Fields([]byte(line))
		call.Cmd = srv.table.Lookup(call.Args[0])
		var f command.Forecast
		srv.engine.Forecast(&f, call, true)
		c.Expect("EXISTS d", "(integer) 0")
		before := srv.ks.Memory().Dataset
		c.Do(line)
		if grown := srv.ks.Memory().Dataset - before; f.Bytes < grown*2/3 || f.Bytes > grown*3/2 {
			t.Errorf("%s: forecast %d bytes, stored %d", line, f.Bytes, grown)
		}
		c.Do("DEL d")
	}
	c.Expect("GEORADIUS z 0 0 2000 km COUNT 1", fmt.Sprintf(`1) "%060d"`, 1), "GEORADIUS z 0 0 2000 km COUNT 1 DESC", fmt.Sprintf(`1) "%060d"`, 6000))
}

// A cross-partition command runs in a scratch keyspace, which has no eviction policy.
func TestWriteOnCopiesIsJudgedByPolicyOfNode(t *testing.T) {
	node, scratch := startIsolated(t), startIsolated(t, "--maxmemory-policy", "noeviction")
	dial(t, node).Do("SETRANGE evictable 125000000 x")
	dial(t, scratch).Do("SETRANGE a 16000000 x")
	call := newCall(scratch)
	call.Args, call.Out, call.Budget = bytes.Fields([]byte("COPY a b")), new(protocol.Writer), command.Budget{Node: node.ks}
	call.Cmd = scratch.table.Lookup(call.Args[0])
	scratch.engine.Apply(call)
	if got := string(call.Out.Drain()); got != ":1\r\n" {
		t.Errorf("COPY: %q", got)
	}
}

func TestTransactionOnFullNodeIsLimitedByWorkingMemory(t *testing.T) {
	c := dial(t, startIsolated(t, "--maxmemory", "128mb"))
	c.Do("HSET hash f " + strings.Repeat("x", 100_000))
	c.Do("SETRANGE ballast 130000000 x")
	if r := c.Exec(slices.Repeat([]string{"HGET hash f"}, 170)...); len(r.Str) != 100_000 {
		t.Errorf("17 MB of replies: %.100s", r.Str)
	}
	wantOOM(t, "19 MB of replies", c.Exec(slices.Repeat([]string{"HGET hash f"}, 190)...))
	c.Expect(`EVAL "redis.call('SETRANGE', 'a', 16e6, 'x') redis.call('SET', 'b', 1) return redis.call('DEL', 'a')" 0`, "(integer) 1")
	loop := `EVAL "for i = 1, 130 do redis.call('SETRANGE', i, 100000, 'x') end" 0`
	wantOOM(t, loop, c.Do(loop))
}

func TestConcurrentCommandsShareWorkingMemory(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "16mb", "--maxmemory-policy", "noeviction")
	c := dial(t, srv)
	c.Do("SADD set " + strings.Repeat("x", 100_000))
	c.Do("SETRANGE string 100000 x")
	c.Do("RPUSH list" + strings.Repeat(" string", 40))
	others := new(reserve.Reservation).Init(srv.ks.Reservations())
	for _, line := range []string{"SRANDMEMBER set -40", "SORT list BY * ALPHA"} {
		others.Grow(40<<20, 0)
		wantOOM(t, line, c.Do(line))
		if r := c.Do("SRANDMEMBER set -20"); len(r.Elems) != 20 {
			t.Errorf("a reply below 2 MiB: %s", r.Str)
		}
		others.Release()
		if r := c.Do(line); len(r.Elems) != 40 {
			t.Errorf("%s without concurrent commands: %s", line, r.Str)
		}
		if n := srv.ks.ChargedTo(reserve.Requests); n != 0 {
			t.Errorf("%s: %d bytes are still claimed", line, n)
		}
	}
}

func TestMirroredValueIsCheckedBeforeDecompression(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "8mb")
	call := newCall(srv)
	call.Args, call.Out = bytes.Fields([]byte("MIRROR APPLY a 1 2 3 0 payload S2")), new(protocol.Writer)
	call.Cmd, _ = srv.table.Resolve(call.Args)
	//lint:ignore SA1019 mirrors send S2
	call.Args[7] = s2.Encode(nil, make([]byte, 1e6))
	var f command.Forecast
	if srv.engine.Forecast(&f, call, true); f.Bytes < 990_000 {
		t.Errorf("forecast %d bytes for 1 MB", f.Bytes)
	}
	//lint:ignore SA1019 mirrors send S2
	call.Args[7] = s2.Encode(nil, make([]byte, 5e6))
	if srv.engine.Apply(call); call.Out.LastError() != string(command.ErrMirrorMemory) {
		t.Errorf("5 MB: %q", call.Out.Drain())
	}
}

package replication

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// lone is a cluster of one node. Its requests outlast the stalls of a busy machine.
func lone(t testing.TB, args ...string) *testcluster.InProcess {
	t.Helper()
	c := &testcluster.InProcess{T: t}
	c.Start(1, append([]string{"--replicas", "1", "--cluster-write-timeout", "60"}, args...)...)
	return c
}

// mirrorTo has the keys session:* and cart:* copied to another cluster.
func mirrorTo(c *testcluster.InProcess, name string, other *testcluster.InProcess) {
	c.T.Helper()
	w := harness.DialWire(c.T, c.Nodes[0].Addr())
	if got := w.Do(c.T, fmt.Sprintf("MIRROR ADD %s %s PREFIX session: PREFIX cart:", name, other.Nodes[0].Addr())); got != "OK" {
		c.T.Fatal(got)
	}
}

func TestMirrorKeepsKeysOfTwoClustersAlike(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	a, b := lone(t), lone(t)
	wa, wb := harness.DialWire(t, a.Nodes[0].Addr()), harness.DialWire(t, b.Nodes[0].Addr())
	wa.Do(t, "SET session:old before")
	wa.Do(t, "SET other:old before")
	mirrorTo(a, "b", b)
	mirrorTo(b, "a", a)
	wb.AwaitReply(t, "GET session:old", `"before"`)

	for _, line := range []string{
		"SET session:1 x", "HSET cart:1 book 2", "SADD session:set a", "ZADD session:zset 1 a", "RPUSH session:list a b",
		"XADD session:stream 1-1 f v", "SET session:ttl x PX 600000", "SET other:1 x", "SET session:gone x",
	} {
		wa.Do(t, line)
	}
	wb.AwaitReply(t, "GET session:1", `"x"`)
	wb.AwaitReply(t, "HGET cart:1 book", `"2"`)
	wb.AwaitReply(t, "SMEMBERS session:set", `1) "a"`)
	wb.AwaitReply(t, "ZSCORE session:zset a", `"1"`)
	wb.AwaitReply(t, "LRANGE session:list 0 -1", "1) \"a\"\n2) \"b\"")
	wb.AwaitReply(t, "XLEN session:stream", "(integer) 1")
	wb.AwaitReply(t, "EXISTS session:ttl session:gone", "(integer) 2")
	if ttl := wb.Do(t, "PTTL session:ttl"); !strings.HasPrefix(ttl, "(integer) 5") {
		t.Errorf("PTTL of a copy: %s", ttl)
	}
	if got := wb.Do(t, "EXISTS other:old other:1"); got != "(integer) 0" {
		t.Errorf("keys of other prefixes came, too: %s", got)
	}

	wa.Do(t, "DEL session:gone")
	wb.AwaitReply(t, "EXISTS session:gone", "(integer) 0")
	wa.Do(t, "RM 0 MATCH session:*set COUNT 1000")
	wb.AwaitReply(t, "EXISTS session:set session:zset", "(integer) 0")
	wb.Do(t, "SET session:1 y") // on top of the copy
	wa.AwaitReply(t, "GET session:1", `"y"`)
	wa.Do(t, "FLUSHALL") // stays at home
	wa.Do(t, "SET session:2 z")
	wb.AwaitReply(t, "GET session:2", `"z"`)
	if got := wb.Do(t, "EXISTS session:1 cart:1"); got != "(integer) 2" {
		t.Errorf("after FLUSHALL in the other cluster: %s", got)
	}
}

// TestMirrorConverges has clients of both clusters change the same keys, while connections between the
// clusters break and a node leaves. In the end both have the same.
func TestMirrorConverges(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	a, b := testcluster.RunInProcess(t, "--cluster-write-timeout", "60"), lone(t)
	mirrorTo(a, "b", b)
	mirrorTo(b, "a", a)
	seed := suite.Seed(t)
	r := rand.New(rand.NewPCG(seed, 1))
	clusters := []*testcluster.InProcess{a, b}
	var wires []*harness.Wire
	for _, c := range clusters {
		wires = append(wires, harness.DialWire(t, c.Nodes[0].Addr()))
	}
	for i := range 2000 {
		w := wires[r.IntN(2)]
		key := fmt.Sprint("session:", r.IntN(100))
		switch r.IntN(12) {
		case 0:
			w.Do(t, "DEL "+key)
		case 1:
			w.Do(t, fmt.Sprintf("SET %s %d EX %d", key, i, 1+r.IntN(1000)))
		case 2:
			w.Do(t, fmt.Sprintf("PEXPIRE %s %d", key, []int{1, 300, 1_000_000}[r.IntN(3)]))
		case 3:
			w.Do(t, fmt.Sprintf("EVAL redis.call('set',KEYS[1],ARGV[1]) 1 %s %d", key, i))
		case 4:
			w.Do(t, "MULTI")
			w.Do(t, fmt.Sprintf("SET %s %d", key, i))
			w.Do(t, fmt.Sprintf("SET session:%d %d", r.IntN(100), i)) // mostly of another partition
			w.Do(t, "EXEC")
		case 5:
			w.Do(t, fmt.Sprintf("SADD cart:%d %d %d", r.IntN(20), i, i+1))
		case 6:
			w.Do(t, fmt.Sprintf("SPOP cart:%d", r.IntN(20)))
		case 7:
			w.Do(t, fmt.Sprintf("RENAME %s session:%d", key, r.IntN(100)))
		default:
			w.Do(t, fmt.Sprintf("SET %s %d", key, i))
		}
		if i%400 == 200 { // the mirrors' connections are those that said MIRROR last
			for _, line := range strings.Split(w.Do(t, "CLIENT LIST"), "\\n") {
				if id, _, found := strings.Cut(line, " "); found && strings.Contains(line, "cmd=mirror") {
					w.Do(t, "CLIENT KILL ID "+strings.TrimLeft(id, `"id=`))
				}
			}
		}
		if i == 1000 {
			ctx, stop := context.WithTimeout(context.Background(), time.Minute)
			a.Nodes[2].Close(ctx)
			stop()
			a.Nodes = a.Nodes[:2]
		}
	}
	var differ []string
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		began := time.Now()
		if differ = differences(t, wires); len(differ) == 0 {
			break
		}
		t.Logf("%d keys differ, found in %v; the first is %s", len(differ), time.Since(began), differ[0])
	}
	if len(differ) > 0 {
		t.Fatalf("%q\n%s\n%s", differ, wires[0].Do(t, "MIRROR LIST"), wires[1].Do(t, "MIRROR LIST"))
	}
	if got := wires[0].Do(t, "NODE VERIFY"); strings.Contains(got, "differ") {
		t.Errorf("replicas: %s", got)
	}
}

// differences are the mirrored keys that two clusters do not have alike.
func differences(t *testing.T, wires []*harness.Wire) (list []string) {
	for _, prefix := range []string{"session:", "cart:"} {
		for i := range 100 {
			key, read := fmt.Sprint(prefix, i), "GET "
			if prefix == "cart:" {
				read = "SORT " // in one order
			}
			var got [2]string
			for k, w := range wires {
				line := read + key
				if prefix == "cart:" {
					line += " ALPHA"
				}
				got[k] = w.Do(t, line) + " " + w.Do(t, "PEXPIRETIME "+key)
			}
			if got[0] != got[1] {
				list = append(list, fmt.Sprintf("%s: %q and %q", key, got[0], got[1]))
			}
		}
	}
	return list
}

// mirrorFigure reads a figure of the first mirror of MIRROR LIST.
func mirrorFigure(t testing.TB, w *harness.Wire, name string) int64 {
	t.Helper()
	w.Send("MIRROR", "LIST")
	r, err := w.In.Read()
	if err != nil || len(r.Elems) == 0 {
		t.Fatalf("MIRROR LIST: %v %v", r, err)
	}
	row := r.Elems[0].Elems
	for i := 0; i < len(row); i += 2 {
		if string(row[i].Str) == name {
			return row[i+1].Int
		}
	}
	t.Fatalf("MIRROR LIST has no %s", name)
	return 0
}

// TestMirrorRing has three clusters mirror to each other: a write makes two messages.
func TestMirrorRing(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	all := []*testcluster.InProcess{lone(t), lone(t), lone(t)}
	var wires []*harness.Wire
	for i, c := range all {
		mirrorTo(c, "next", all[(i+1)%3])
		mirrorTo(c, "previous", all[(i+2)%3])
		wires = append(wires, harness.DialWire(t, c.Nodes[0].Addr()))
	}
	for i, w := range wires {
		w.Do(t, fmt.Sprintf("SET session:%d x", i))
	}
	for _, w := range wires {
		w.AwaitReply(t, "EXISTS session:0 session:1 session:2", "(integer) 3")
	}
	time.Sleep(time.Second) // what went round would go on
	for i, w := range wires {
		if got := mirrorFigure(t, w, "sent"); got > 3 { // the first one's keys may have gone with all others
			t.Errorf("cluster %d has sent %d keys to the next", i, got)
		}
	}
}

// TestMirrorLag: a cluster that does not answer shows, though nothing is written.
func TestMirrorLag(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	a, b := lone(t), lone(t)
	mirrorTo(a, "b", b)
	w := harness.DialWire(t, a.Nodes[0].Addr())
	w.AwaitReply(t, "SET session:1 x", "OK")
	harness.DialWire(t, b.Nodes[0].Addr()).AwaitReply(t, "GET session:1", `"x"`)
	a.Await("no lag", func() bool { return mirrorFigure(t, w, "lag-ms") == 0 })
	testcluster.CloseServers(time.Minute, b.Nodes...)
	began := time.Now()
	a.Await("lag", func() bool { return mirrorFigure(t, w, "lag-ms") > 0 })
	t.Logf("seen after %s", time.Since(began))
	if got := w.Do(t, "NODE STATUS"); !strings.Contains(got, "mirror b is") {
		t.Errorf("NODE STATUS says nothing of it: %s", got)
	}
}

// TestMirrorAheadOfTheClock: what was written upon a copy wins, though the other clock is ahead.
func TestMirrorAheadOfTheClock(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := lone(t)
	w := harness.DialWire(t, c.Nodes[0].Addr())
	ahead := time.Now().Add(5 * time.Second).UnixMilli()
	w.Do(t, "SET k old")
	for _, x := range [][2]string{
		{fmt.Sprintf("MIRROR APPLY k 5 7 %d 0", ahead), "(integer) 1"},
		{"SET k new", "OK"},
		{fmt.Sprintf("MIRROR APPLY k 9 7 %d 0", ahead), "(integer) 0"},
		{"GET k", `"new"`},
	} {
		if got := w.Do(t, x[0]); got != x[1] {
			t.Errorf("%s: %s, want %s", x[0], got, x[1])
		}
	}
}

// TestMirrorOfCaches: values with tags go together in both clusters, and one that has a database behind it as well
// gets names alone.
func TestMirrorOfCaches(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	a, values, names := lone(t), lone(t), lone(t)
	w, v, n := harness.DialWire(t, a.Nodes[0].Addr()), harness.DialWire(t, values.Nodes[0].Addr()), harness.DialWire(t, names.Nodes[0].Addr())
	fill := func(w *harness.Wire, key, value string) {
		t.Helper()
		if got := w.Do(t, fmt.Sprintf("LEASEFILL %s * VALUE %s EX 1000 STALE 1000 TAGS 2 city:oslo %s", key, value, key)); got != "(integer) 1" {
			t.Fatal(got)
		}
	}
	fill(n, "page:before", "theirs")
	fill(n, "other:1", "theirs")
	for line, want := range map[string]string{
		fmt.Sprintf("MIRROR ADD values %s PREFIX page:", values.Nodes[0].Addr()):               "OK",
		fmt.Sprintf("MIRROR ADD names %s PREFIX page: MODE invalidate", names.Nodes[0].Addr()): "OK",
	} {
		if got := w.Do(t, line); got != want {
			t.Fatal(got)
		}
	}
	n.AwaitReply(t, "GET page:before", "(nil)") // it may have been changed before there was a mirror
	long := strings.Repeat("long", 1000)
	for i, value := range []string{"a", long} {
		key := fmt.Sprint("page:", i)
		fill(w, key, value)
		v.AwaitReply(t, "GET "+key, fmt.Sprintf("%q", value))
		a.Await("the names have gone", func() bool { return mirrorFigure(t, w, "to-send") == 0 })
		fill(n, key, "theirs")
	}
	n.Do(t, "SET page:2 theirs")

	w.Do(t, "INVALIDATETAG page:0")
	v.AwaitReply(t, "GET page:0", "(nil)")
	n.AwaitReply(t, "GET page:0", "(nil)")
	if got := n.Do(t, "GET page:1"); got != `"theirs"` {
		t.Errorf("a value without the tag: %s", got)
	}
	w.Do(t, "INVALIDATE page:1")
	v.AwaitReply(t, "GET page:1", "(nil)")
	n.AwaitReply(t, "GET page:1", "(nil)")

	fill(w, "page:3", "a")
	v.AwaitReply(t, "GET page:3", `"a"`)
	time.Sleep(3 * time.Second) // a value that goes within a second after it was sent loses its copy
	w.Do(t, "FLUSHALL")
	n.AwaitReply(t, "GET page:2", "(nil)")
	if got := n.Do(t, "GET other:1"); got != `"theirs"` {
		t.Errorf("after FLUSHALL a key of another prefix: %s", got)
	}
	time.Sleep(1500 * time.Millisecond) // a mirror that drops the copy has done so by now
	if got := v.Do(t, "GET page:3"); got != `"a"` {
		t.Errorf("after FLUSHALL a copy: %s", got)
	}
}

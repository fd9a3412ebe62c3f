package client

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestTheClientPullsInAlmostNothing holds what a program gets with this package.
func TestTheClientPullsInAlmostNothing(t *testing.T) {
	suite.Extended(t)
	goTool, err := exec.LookPath("go")
	if err != nil {
		t.Skip("no go tool to list imports with")
	}
	out, err := exec.Command(goTool, "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	allowed := []string{
		"github.com/cachedserver/cached/client", "github.com/redis/rueidis",
		"github.com/klauspost/compress", "github.com/cespare/xxhash/v2", "golang.org/x/sys",
	}
	packages := strings.Fields(string(out))
	if len(packages) < 3 {
		t.Fatalf("only %q are listed", packages)
	}
	for _, p := range packages {
		ok := false
		for _, a := range allowed {
			ok = ok || p == a || a != allowed[0] && strings.HasPrefix(p, a+"/")
		}
		if !ok {
			t.Errorf("the client pulls in %s", p)
		}
	}
}

func TestURLs(t *testing.T) {
	for in, want := range map[string]string{
		"redis://h":               "[h:6379] \"\" \"\" 0 false",
		"rediss://h:1,[::1]:2,h3": "[h:1 [::1]:2 h3:6379] \"\" \"\" 0 true",
		"redis://u:p%40%3A@h/7":   "[h:6379] \"u\" \"p@:\" 7 false",
		"redis://:secret@h":       "[h:6379] \"\" \"secret\" 0 false",
		"redis://:1234":           "[127.0.0.1:1234] \"\" \"\" 0 false",
		"h:1":                     "", "http://h": "", "redis://": "", "redis://h,": "", "redis://h:x": "",
		"redis://h:70000": "", "redis://h/x": "", "redis://h/-1": "", "redis://%zz:p@h": "", "redis://u:%zz@h": "",
	} {
		u, err := parseURL(in)
		got := fmt.Sprintf("%v %q %q %d %v", u.addrs, u.user, u.pass, u.db, u.tls)
		if want == "" && err == nil || want != "" && (err != nil || got != want) {
			t.Errorf("%s: %s, %v; want %s", in, got, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "%zz") {
			t.Errorf("%s: the error shows what may be secret: %v", in, err)
		}
	}
}

func TestSlots(t *testing.T) {
	for key, want := range map[string]uint16{
		"": 0, "123456789": 0x31c3 % Slots, "foo": 12182, "{foo}bar": 12182, "x{foo}{bar}": 12182, "{}foo": Slot("{}foo"),
	} {
		if got := Slot(key); got != want {
			t.Errorf("slot of %q: %d, want %d", key, got, want)
		}
	}
	if Slot("{}foo") == Slot("foo") {
		t.Error("an empty tag counts")
	}
}

func TestCommandsAreRoutedByTheirKey(t *testing.T) {
	for line, want := range map[string]string{
		"GET k": "k read", "SET k v": "k write", "PING": "- read", "EVAL s 1 k a": "k write", "EVAL s 0 a": "- write",
		"XREAD COUNT 1 STREAMS k 0": "k read", "XREAD BLOCK 0 STREAMS k $": "k blocking", "BLPOP k 0": "k blocking",
		"LEASE k FOR 10": "k write", "LEASE k WAIT 10": "k blocking", "LEASEHOLD 9 k": "k write", "MLEASE 9 k l": "k write",
		"INVALIDATETAG t": "- write", "INVALIDATIONS": "- read", "INVALIDATIONS c BLOCK 9": "- blocking", "PREFIX LIST": "- write",
		"OBJECT ENCODING k": "k write", "LMPOP 1 k LEFT": "k write", "BZMPOP 0 1 k MIN": "k blocking",
		"UNHEARD k": "k write", "XREADGROUP GROUP g c STREAMS k >": "k write", "EVAL s": "- write", "WAIT 0 0": "- blocking",
	} {
		var args []any
		for _, w := range strings.Fields(line) {
			args = append(args, w)
		}
		q, err := newRequest(args)
		if err != nil {
			t.Fatal(err)
		}
		key := "-"
		if q.route >= 0 {
			key = q.args[q.route]
		}
		got := key + " " + [...]string{"write", "read", "repeat", "idempotent", "blocking"}[q.kind]
		if got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestEntriesKeepWhatTheyGot(t *testing.T) {
	e := newEntry(&fill{
		value: []byte("value"), ttl: time.Minute, stale: time.Second, ifError: time.Hour,
		took: 5 * time.Millisecond, beta: 1.5, tags: []string{"a", "", "b"},
	}, 1<<50)
	b := e.append([]byte("0123456789abcdef1700000000123"))
	got, err := parseEntry(b)
	if err != nil {
		t.Fatal(err)
	}
	e.fillID, e.filled = "0123456789abcdef", time.UnixMilli(1700000000123)
	if !reflect.DeepEqual(got, e) {
		t.Errorf("got %+v, want %+v", got, e)
	}
}

func TestAnEntryAnswersByItsAge(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_000)
	e := &entry{filled: at, fresh: 10 * time.Second, stale: 5 * time.Second, ifError: 20 * time.Second, value: []byte("v")}
	for age, want := range map[time.Duration]state{
		-time.Second: isHit, 0: isHit, 9 * time.Second: isHit, 10 * time.Second: isRefresh,
		14 * time.Second: isRefresh, 15 * time.Second: isLoad, 29 * time.Second: isLoad, 30 * time.Second: isLoad,
	} {
		a := e.answer(at.Add(age))
		if a.state != want || (a.value != nil) != (age < 30*time.Second) {
			t.Errorf("at %v: state %d, value %q", age, a.state, a.value)
		}
	}
	if a := (&entry{filled: at, value: []byte("v")}).answer(at.Add(1e9 * time.Second)); a.state != isHit || a.left >= 0 {
		t.Errorf("one without end: %+v", a)
	}
}

func FuzzEntries(f *testing.F) {
	f.Add(newEntry(&fill{value: []byte("v"), ttl: time.Second, tags: []string{"t"}}, 7).append(bytes.Repeat([]byte("1"), idLen+timeLen)))
	f.Add(append(bytes.Repeat([]byte("1"), idLen+timeLen), 1, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := parseEntry(b)
		if err != nil {
			return
		}
		e.answer(time.UnixMilli(1_700_000_000_000))
		again, err := parseEntry(e.append(append([]byte(nil), b[:idLen+timeLen]...)))
		if err != nil || len(again.tags) != len(e.tags) || !bytes.Equal(again.value, e.value) || again.fresh != e.fresh {
			t.Fatalf("%+v became %+v, %v", e, again, err)
		}
	})
}

func nearOf(bytes int) (*near, func(id string, size int64) *nearEntry) {
	now := time.Unix(1000, 0)
	n := newNear(bytes, time.Minute, func() time.Time { return now })
	n.register("c")
	return n, func(id string, size int64) *nearEntry {
		v := id
		return &nearEntry{key: nearKey{"c", id}, value: &v, size: size, ticket: n.ticket(nearKey{"c", id}), known: true}
	}
}

func (n *near) has(id string) bool { return n.lookup(nearKey{"c", id}) != nil }

func TestNearForgetsWhatWasInvalidatedWhileItWasRead(t *testing.T) {
	n, entry := nearOf(1 << 20)
	for name, invalidate := range map[string]func(){
		"its key": func() { n.dropStored("c:k") },
		"its tag": func() { n.dropStored(tagPrefix + "t") },
		"all":     func() { n.dropAll() },
	} {
		e := entry("k", 1)
		invalidate()
		n.store(e, []uint32{tagHash("t")})
		if n.has("k") {
			t.Errorf("%s: stored what was read before", name)
		}
		n.store(entry("k", 1), []uint32{tagHash("t")})
		if !n.has("k") {
			t.Errorf("%s: not stored, though read after", name)
		}
		invalidate()
		if n.has("k") {
			t.Errorf("%s: kept", name)
		}
	}
	// A value whose tags are not known goes with any tag.
	e := entry("k", 1)
	e.known = false
	n.store(e, nil)
	n.dropTag("any")
	if n.has("k") {
		t.Error("a value with unknown tags outlived a tag")
	}
}

func TestNearStaysWithinItsBytes(t *testing.T) {
	const limit = 64 << 10
	n, entry := nearOf(limit)
	for i := range 10_000 {
		n.store(entry(fmt.Sprint("k", i), 100), nil)
		n.has("k0")
		if b := n.bytes(); b > limit {
			t.Fatalf("%d bytes after %d values", b, i+1)
		}
	}
	if !n.has("k0") {
		t.Error("the one that was used all the time is gone")
	}
	n.store(entry("huge", limit), nil)
	if n.has("huge") {
		t.Error("one larger than its shard was kept")
	}
	for id := range 10_000 {
		n.drop(nearKey{"c", fmt.Sprint("k", id)})
	}
	if b := n.bytes(); b != 0 {
		t.Errorf("%d bytes are left of nothing", b)
	}
}

func TestNearIsNeverStalerThanItsBound(t *testing.T) {
	now := time.Unix(1000, 0)
	n := newNear(1<<20, time.Second, func() time.Time { return now })
	v := "v"
	e := &nearEntry{key: nearKey{"c", "k"}, value: &v, ticket: n.ticket(nearKey{"c", "k"}), until: now.Add(time.Hour)}
	now = now.Add(900 * time.Millisecond) // the read took long: its bound counts from before it
	n.store(e, nil)
	if !n.has("k") {
		t.Fatal("not stored")
	}
	now = now.Add(100 * time.Millisecond)
	if n.has("k") {
		t.Error("given beyond its bound")
	}
}

func BenchmarkNearHit(b *testing.B) {
	c := &Client{opts: defaults(), near: newNear(1<<20, time.Hour, time.Now)}
	k := NewCache(c, "c", JSON[map[string]string](), Policy{Near: true})
	v := map[string]string{"a": "b"}
	ticket := c.near.ticket(nearKey{"c", "id"})
	k.keepNear("id", &v, &answer{state: isHit, left: -1, age: 0, value: []byte("xxxx"), known: true}, &ticket)
	ctx := b.Context()
	b.ReportAllocs()
	for b.Loop() {
		if _, m, err := k.GetOrLoad(ctx, "id", nil); err != nil || m.Source != FromNear {
			b.Fatal(m, err)
		}
	}
}

func TestTakingATextCopiesNothing(t *testing.T) {
	k := NewCache(&Client{}, "c", Text(), Policy{})
	a := answer{key: "c:1", value: []byte("some text that is not short")}
	if n := testing.AllocsPerRun(100, func() {
		if v, _, err := k.take("1", &a, &ticket{}); err != nil || len(v) != len(a.value) {
			t.Error(v, err)
		}
	}); n > 0 {
		t.Errorf("taking a text takes %v allocations", n)
	}
}

func TestTheNearestIsOfTheZoneAndThenTheSoonest(t *testing.T) {
	nodes := []rueidis.NodeInfo{{Addr: "leader", AZ: "a"}, {Addr: "slow", AZ: "b"}, {Addr: "fast", AZ: "b"}, {Addr: "dead", AZ: "c"}}
	for _, row := range []struct {
		zone string
		want int
	}{{"", 0}, {"a", 0}, {"b", 2}, {"c", 0}, {"elsewhere", 0}} {
		d := distances{zone: row.zone}
		for addr, took := range map[string]time.Duration{"leader": 1, "slow": 9, "fast": 5} {
			d.m.Store(addr, took)
		}
		if got := d.nearest(0, nodes); got != row.want {
			t.Errorf("in zone %q: node %d, want %d", row.zone, got, row.want)
		}
	}
	if got := new(distances).nearest(0, nodes); got != 0 {
		t.Errorf("of those that are not known: %d, want the leader", got)
	}
}

// TestAWriteInDoubtStaysSo: an attempt may have been run, and the next one surely was not.
func TestAWriteInDoubtStaysSo(t *testing.T) {
	const lost, refused = "UNKNOWNOUTCOME no answer", "CLUSTERDOWN no quorum"
	for _, x := range []struct {
		kind    kind
		answers []string
		want    error
		again   bool
	}{
		{idempotent, []string{refused}, ErrNoQuorum, true},
		{idempotent, []string{lost, refused}, ErrAmbiguous, true},
		{idempotent, []string{lost, "LOADING"}, ErrAmbiguous, true},
		{read, []string{lost, refused}, ErrNoQuorum, true},
		{write, []string{refused}, ErrNoQuorum, true},
		{write, []string{"TRYAGAIN The replication log is full"}, ErrUnavailable, true},
		{write, []string{lost}, ErrAmbiguous, false},
	} {
		q, v := &request{name: "SET", kind: x.kind}, verdict{}
		for _, a := range x.answers {
			v = judgeReply(q, a)
		}
		if !errors.Is(v.err, x.want) || v.again != x.again {
			t.Errorf("kind %d after %q: %v, again %t", x.kind, x.answers, v.err, v.again)
		}
	}
}

func TestOnlyAFewAskAloneAndNoneDuringALoad(t *testing.T) {
	var fs flights[string]
	fs.init()
	for i := range maxUnshared {
		if fs.tryUnshared("id") == nil {
			t.Fatalf("caller %d may not ask alone", i+1)
		}
	}
	if fs.tryUnshared("id") != nil {
		t.Fatalf("more than %d callers ask alone", maxUnshared)
	}
	fs.unshared[fs.hash("id")%uint64(len(fs.unshared))].Store(0) // all have their answers
	s, _ := fs.open("id", false)
	if fs.tryUnshared("id") != nil {
		t.Error("a caller asks alone where it could wait for a load")
	}
	s.close()
	if fs.tryUnshared("id") == nil {
		t.Error("nobody may ask alone after a load")
	}
}

package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// leaseOf asks for a lease and returns the five parts of the answer.
func (r *rig) leaseOf(key string, more ...string) (state, val, token string, ms, age int64) {
	r.t.Helper()
	reply, _, err := protocol.DecodeReply(r.raw(toArgs(append([]string{"LEASE", key}, more...)...)))
	if err != nil || len(reply.Elems) != 5 {
		r.t.Fatalf("LEASE %s: %v %s", key, err, protocol.Format(reply))
	}
	e := reply.Elems
	return string(e[0].Str), string(e[1].Str), string(e[2].Str), e[3].Int, e[4].Int
}

// claimed takes the lease of a key, which must be free, and returns its token.
func (r *rig) claimed(key string, want string) string {
	r.t.Helper()
	state, _, token, _, _ := r.leaseOf(key)
	if state != want || token == "" {
		r.t.Fatalf("LEASE %s: %q with token %q, want %s with one", key, state, token, want)
	}
	return token
}

func (r *rig) state(key, want string) {
	r.t.Helper()
	if state, _, _, _, _ := r.leaseOf(key); state != want {
		r.t.Fatalf("LEASE %s: %s, want %s", key, state, want)
	}
}

func (r *rig) answers(want string, words ...string) {
	r.t.Helper()
	if got := strings.TrimSpace(r.do(words...)); got != want {
		r.t.Fatalf("%q: %s, want %s", words, got, want)
	}
}

// TestABriefHitIsTheValueAndItsAge: of a filled value, and of one that is sent from where
// it lies, which is answered in full.
func TestABriefHitIsTheValueAndItsAge(t *testing.T) {
	r := newRig(t)
	r.do("LEASEFILL", "k", "*", "VALUE", "v", "EX", "10")
	r.call.Now += 258
	want := "$9\r\nv\x00\x00\x00\x00\x00\x00\x01\x02\r\n"
	if got := string(r.raw(toArgs("LEASE", "k", "BRIEF"))); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	r.do("SET", "large", strings.Repeat("x", store.PinMin))
	if got := string(r.raw(toArgs("LEASE", "large", "BRIEF"))); !strings.HasPrefix(got, "*5\r\n") {
		t.Errorf("%.20q of a large value", got)
	}
	r.do("LEASEFILL", "k", "*", "VALUE", "v", "PX", "1", "STALE", "9000")
	r.call.Now += 2
	if got := string(r.raw(toArgs("LEASE", "k", "BRIEF"))); !strings.HasPrefix(got, "*5\r\n$7\r\nrefresh") {
		t.Errorf("%q of a stale value", got)
	}
}

func TestOneCallerLoadsAndAllOthersWait(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	for range 5 {
		r.state("k", "wait")
	}
	r.answers("(nil)", "GET", "k")
	r.answers("(integer) 0", "EXISTS", "k")
	r.answers("(integer) -2", "TTL", "k")
	r.answers("(integer) 0", "LEASEFILL", "k", "0-99", "VALUE", "x")
	r.answers("(integer) 1", "LEASEFILL", "k", token, "VALUE", "v", "EX", "10")
	r.answers("(integer) 0", "LEASEFILL", "k", token, "VALUE", "w", "EX", "10")
	r.answers(`"v"`, "GET", "k")
	r.answers("(integer) 10", "TTL", "k")
	r.answers("string", "TYPE", "k")
	r.answers(`"raw"`, "OBJECT", "ENCODING", "k")
	r.call.Now += 1000
	if state, val, token, ms, age := r.leaseOf("k"); state != "hit" || val != "v" || token != "" || ms != 9000 || age != 1000 {
		t.Errorf("LEASE: %s %q %q %d %d", state, val, token, ms, age)
	}
	r.call.Now += 9000
	r.answers("(nil)", "GET", "k")
	r.claimed("k", "load")
}

func TestALeaseEndsByItself(t *testing.T) {
	r := newRig(t)
	_, _, first, ms, _ := r.leaseOf("k", "FOR", "100")
	if ms != 100 {
		t.Errorf("the lease lasts %d", ms)
	}
	r.call.Now += 99
	r.state("k", "wait")
	r.answers("(integer) 1", "LEASEEXTEND", "k", first, "50")
	r.call.Now += 49
	r.state("k", "wait")
	r.call.Now++
	second := r.claimed("k", "load")
	r.answers("(integer) 0", "LEASEFILL", "k", first, "VALUE", "old")
	r.answers("(integer) 0", "LEASEEXTEND", "k", first, "50")
	r.answers("(integer) 0", "LEASEGIVEUP", "k", first)
	r.answers("(integer) 1", "LEASEGIVEUP", "k", second)
	third := r.claimed("k", "load")
	r.answers("(integer) 1", "LEASEFILL", "k", third, "VALUE", "new")
	r.answers("(integer) -1", "TTL", "k")
	if _, _, _, ms, _ := r.leaseOf("k"); ms != -1 {
		t.Errorf("a value without end has %d ms left", ms)
	}
}

func TestAnyWriteVoidsTokens(t *testing.T) {
	for _, write := range []string{
		"SET k x", "DEL k", "UNLINK k", "INVALIDATE k", "FLUSHALL", "FLUSHDB", "RPUSH k x", "SETNX k x",
		"APPEND k x", "INCR k", "LEASEHOLD 1000 k", "MSET k x", "RENAME other k", "COPY other k REPLACE", "GETSET k x",
		"INVALIDATETAG t", "GETDEL k",
	} {
		r := newRig(t)
		r.answers("OK", "SET", "other", "o")
		token := r.claimed("k", "load")
		r.do(strings.Fields(write)...)
		before := r.do("GET", "k")
		r.answers("(integer) 0", "LEASEFILL", "k", token, "VALUE", "stale", "TAGS", "1", "t")
		if after := r.do("GET", "k"); after != before {
			t.Errorf("after %s and a refused fill the key holds %s, not %s", write, after, before)
		}
	}
}

func TestAnyWriteVoidsTokensOfARefresh(t *testing.T) {
	for _, write := range []string{
		"SET k x", "DEL k", "GETDEL k", "EXPIRE k 100", "PERSIST k", "APPEND k x", "SETRANGE k 0 x", "INVALIDATE k",
		"RENAME k j", "INVALIDATETAG a", "INVALIDATETAG b", "SETBIT k 1 1", "FLUSHDB", "GETEX k EX 100", "MOVE k 1",
	} {
		r := newRig(t)
		token := r.claimed("k", "load")
		r.answers("(integer) 1", "LEASEFILL", "k", token, "VALUE", "v", "PX", "1000", "STALE", "10000", "EARLY", "100000", "BETA", "65535", "TAGS", "2", "a", "c")
		token = r.claimed("k", "refresh") // early
		r.do(strings.Fields(write)...)
		r.answers("(integer) 0", "LEASEFILL", "k", token, "VALUE", "stale", "TAGS", "2", "a", "b")
	}
}

func TestStaleValuesAreServedWhileOneRefreshes(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	r.answers("(integer) 1", "LEASEFILL", "k", token, "VALUE", "v", "PX", "100", "STALE", "1000", "IFERROR", "5000")
	r.call.Now += 100
	r.answers("(nil)", "GET", "k")
	state, val, token, ms, age := r.leaseOf("k", "FOR", "200")
	if state != "refresh" || val != "v" || ms != 200 || age != 100 {
		t.Errorf("LEASE: %s %q %d %d", state, val, ms, age)
	}
	if state, val, token, ms, _ := r.leaseOf("k"); state != "stale" || val != "v" || token != "" || ms != 5000 {
		t.Errorf("LEASE: %s %q %q %d", state, val, token, ms)
	}
	r.answers("(integer) 1", "LEASEGIVEUP", "k", token, "RETRY", "300")
	r.state("k", "stale")
	r.call.Now += 300
	r.claimed("k", "refresh")

	r.call.Now += 1000 // the refresh is under way, and the value is kept for errors only
	r.state("k", "wait")
	r.call.Now += 4000 // and that refresh took too long
	r.claimed("k", "load")
}

func TestAValueKeptForErrorsComesWithTheLease(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	r.answers("(integer) 1", "LEASEFILL", "k", token, "VALUE", "v", "PX", "100", "IFERROR", "5000")
	r.call.Now += 200
	state, val, token, _, _ := r.leaseOf("k", "FOR", "100")
	if state != "load" || val != "v" {
		t.Fatalf("LEASE: %s %q", state, val)
	}
	r.state("k", "wait")
	r.answers("(integer) 1", "LEASEGIVEUP", "k", token)
	if state, val, _, ms, _ := r.leaseOf("k"); state != "stale" || val != "v" || ms != 4900 {
		t.Errorf("LEASE: %s %q %d", state, val, ms)
	}
	r.call.Now += 1000
	r.claimed("k", "load")
	r.call.Now += 4900
	if state, val, _, _, _ := r.leaseOf("k"); state != "wait" || val != "" {
		t.Errorf("LEASE: %s %q", state, val)
	}
	r.call.Now += 5000
	if state, val, _, _, age := r.leaseOf("k"); state != "load" || val != "" || age != -1 {
		t.Errorf("LEASE: %s %q %d", state, val, age)
	}
}

func TestNegativeEntriesAreKnownToTheFamilyOnly(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	r.answers("(error) ERR the NEGATIVE option requires an expire time: add EX or PX", "LEASEFILL", "k", token, "NEGATIVE")
	r.answers("(integer) 1", "LEASEFILL", "k", token, "NEGATIVE", "EX", "10", "TAGS", "1", "t")
	r.state("k", "negative")
	r.answers("(nil)", "GET", "k")
	r.answers("(integer) 0", "EXISTS", "k")
	r.answers("(integer) 0", "DEL", "k")
	r.claimed("k", "load")
}

func TestATagTakesAllThatCarriesIt(t *testing.T) {
	r := newRig(t)
	for i := range 20 {
		key := fmt.Sprint("k", i)
		r.answers("(integer) 1", "LEASEFILL", key, r.claimed(key, "load"), "VALUE", "v", "EX", "100", "TAGS", "2", fmt.Sprint("t", i%2), "all")
	}
	r.answers("OK", "INVALIDATETAG", "t1", "none")
	for i := range 20 {
		key := fmt.Sprint("k", i)
		want := i % 2
		r.answers(fmt.Sprintf("(integer) %d", 1-want), "EXISTS", key)
		if want == 1 {
			r.answers("(nil)", "GET", key)
			r.answers("(integer) -2", "TTL", key)
			r.claimed(key, "load")
		}
	}
	token := r.claimed("new", "load")
	r.answers("OK", "INVALIDATETAG", "all")
	r.answers("(integer) 0", "LEASEFILL", "new", token, "VALUE", "v", "TAGS", "1", "all")
	token = r.claimed("new", "load") // a refusal ends the lease
	r.answers("(integer) 1", "LEASEFILL", "new", token, "VALUE", "v", "TAGS", "1", "all")
	r.answers(`"v"`, "GET", "new")
}

func TestAHoldHasNobodyFill(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	r.answers("(integer) 1", "LEASEHOLD", "1000", "k")
	r.answers("(integer) 0", "LEASEFILL", "k", token, "VALUE", "old")
	r.state("k", "bypass")
	r.call.Now += 999
	r.state("k", "bypass")
	r.call.Now++
	r.claimed("k", "load")
	r.do("LEASEHOLD", "1000", "k")
	r.answers("(integer) 1", "INVALIDATE", "k")
	r.claimed("k", "load")
}

func TestOrdinaryStringsAreHits(t *testing.T) {
	r := newRig(t)
	r.do("SET", "k", "5", "EX", "10")
	if state, val, _, ms, age := r.leaseOf("k"); state != "hit" || val != "5" || ms != 10000 || age != -1 {
		t.Errorf("LEASE: %s %q %d %d", state, val, ms, age)
	}
	r.do("RPUSH", "l", "x")
	r.answers("(error) WRONGTYPE Operation against a key holding the wrong kind of value", "LEASE", "l")
	r.answers(`1) 1) "wrongtype"
   2) (nil)
   3) (nil)
   4) (integer) 0
   5) (integer) -1`, "MLEASE", "1000", "l")
}

func TestAnEditMakesAnOrdinaryString(t *testing.T) {
	r := newRig(t)
	fill := func(val string) {
		r.do("DEL", "k")
		r.answers("(integer) 1", "LEASEFILL", "k", r.claimed("k", "load"), "VALUE", val, "EX", "100", "STALE", "1000", "TAGS", "1", "t")
	}
	fill("ab")
	r.answers("(integer) 3", "APPEND", "k", "c")
	r.answers(`"abc"`, "GET", "k")
	r.answers("(integer) 100", "TTL", "k")
	r.do("INVALIDATETAG", "t")
	r.answers(`"abc"`, "GET", "k")
	fill("41")
	r.answers("(integer) 42", "INCR", "k")
	r.answers("(integer) 100", "TTL", "k")
	fill("0123456789")
	r.answers("(integer) 10", "STRLEN", "k")
	r.answers(`"234"`, "GETRANGE", "k", "2", "4")
	r.answers("(integer) 10", "SETRANGE", "k", "0", "x")
	r.answers(`"x123456789"`, "GET", "k")

	fill("v")
	r.answers("(integer) 1", "COPY", "k", "c")
	r.answers("OK", "RENAME", "k", "d")
	r.answers("(integer) 1", "EXPIRE", "d", "50")
	r.answers("(integer) 50", "TTL", "d")
	r.do("INVALIDATETAG", "t")
	r.answers("(integer) 0", "EXISTS", "c", "d")
}

func TestALargeValueLiesBehindItsLease(t *testing.T) {
	r := newRig(t)
	big := strings.Repeat("0123456789", 50_000)
	r.answers("(integer) 1", "LEASEFILL", "k", r.claimed("k", "load"), "VALUE", big, "PX", "100", "STALE", "1000", "TAGS", "1", "t")
	if _, val, _, _, _ := r.leaseOf("k"); val != big {
		t.Error("the value was read wrong")
	}
	if got := r.do("GET", "k"); got != `"`+big+`"`+"\n" && strings.TrimSpace(got) != `"`+big+`"` {
		t.Error("GET reads it wrong")
	}
	r.answers(`"56"`, "GETRANGE", "k", "15", "16")
	r.answers("OK", "RENAME", "k", "j")
	r.call.Now += 100
	state, val, token, _, _ := r.leaseOf("j")
	if state != "refresh" || val != big {
		t.Errorf("LEASE: %s with %d bytes", state, len(val))
	}
	r.answers("(integer) 1", "LEASEGIVEUP", "j", token)
	if state, val, _, _, _ := r.leaseOf("j"); state != "stale" || val != big {
		t.Errorf("LEASE: %s with %d bytes", state, len(val))
	}
}

func TestManyKeysAtOnce(t *testing.T) {
	r := newRig(t)
	r.do("SET", "a", "1")
	reply, _, err := protocol.DecodeReply(r.raw(toArgs("MLEASE", "1000", "a", "b", "c", "b")))
	if err != nil || len(reply.Elems) != 4 {
		t.Fatal(err, protocol.Format(reply))
	}
	var states []string
	for _, e := range reply.Elems {
		states = append(states, string(e.Elems[0].Str))
	}
	if got := strings.Join(states, " "); got != "hit load load wait" {
		t.Errorf("MLEASE: %s", got)
	}
}

// TestEarlyRefreshIsLikelierTowardsTheEnd counts how often the die of XFetch falls.
func TestEarlyRefreshIsLikelierTowardsTheEnd(t *testing.T) {
	share := func(before int64) float64 {
		n := 0
		for seed := range uint64(2000) {
			c := Call{Now: testNow, Rand: NewRand(seed)}
			l := leased{}
			l.Fresh, l.Delay, l.Eager = testNow+before, 100, 100
			if c.early(&l) {
				n++
			}
		}
		return float64(n) / 2000
	}
	// exp(-t/delta) is what the paper promises.
	for before, want := range map[int64]float64{1: 0.99, 100: 0.368, 300: 0.0498, 2000: 0} {
		if got := share(before); got < want-0.05 || got > want+0.05 {
			t.Errorf("%d ms before the end: %.3f, want %.3f", before, got, want)
		}
	}
}

func TestAWriteWithTagsNeedsNoToken(t *testing.T) {
	r := newRig(t)
	token := r.claimed("k", "load")
	r.answers("(integer) 1", "LEASEFILL", "k", "*", "VALUE", "new", "EX", "100", "TAGS", "1", "t")
	r.answers("(integer) 0", "LEASEFILL", "k", token, "VALUE", "old")
	r.answers(`"new"`, "GET", "k")
	r.answers("OK", "INVALIDATETAG", "t")
	r.answers("(nil)", "GET", "k")
	r.do("RPUSH", "l", "x")
	r.answers("(integer) 1", "LEASEFILL", "l", "*", "VALUE", "v")
	r.answers(`"v"`, "GET", "l")
}

func TestTheTagsOfAValueCanBeRead(t *testing.T) {
	r := newRig(t)
	r.answers("(integer) 1", "LEASEFILL", "k", "*", "VALUE", "v", "TAGS", "2", "a", "b")
	a, b := store.TagHash([]byte("a")), store.TagHash([]byte("b"))
	r.answers(fmt.Sprintf("1) \"hit\"\n2) \"v\"\n3) (nil)\n4) (integer) -1\n5) (integer) 0\n6) 1) (integer) %d\n   2) (integer) %d", a, b), "LEASE", "k", "TAGS")
	r.do("SET", "k", "v")
	r.answers("1) \"hit\"\n2) \"v\"\n3) (nil)\n4) (integer) -1\n5) (integer) -1\n6) (empty array)", "LEASE", "k", "TAGS")
}

// leaseModel is the family as one would write it on a napkin: values, who may fill
// them, and the time of the last invalidation of each tag, exactly.
type leaseModel struct {
	now    int64
	values map[string]modelValue
	claims map[string]modelClaim
	tags   map[string]int // step of the last invalidation
}

type modelValue struct {
	val   string
	fresh int64
	tags  []string
	step  int // of its lease
}

type modelClaim struct {
	token string
	till  int64
	step  int
}

func (m *leaseModel) dead(tags []string, step int) bool {
	for _, t := range tags {
		if m.tags[t] > step {
			return true
		}
	}
	return false
}

// TestHistoriesOfLeasesFollowTheModel compares random histories.
func TestHistoriesOfLeasesFollowTheModel(t *testing.T) {
	r := newRig(t)
	rapid.Check(t, func(t *rapid.T) {
		same := func(want string, words ...string) {
			if got := strings.TrimSpace(r.do(words...)); got != want {
				t.Fatalf("%q: %s, want %s", words, got, want)
			}
		}
		same("OK", "FLUSHALL")
		m := &leaseModel{now: r.call.Now, values: map[string]modelValue{}, claims: map[string]modelClaim{}, tags: map[string]int{}}
		key := rapid.SampledFrom([]string{"a", "b", "c"})
		tag := rapid.SliceOfN(rapid.SampledFrom([]string{"t1", "t2", "t3"}), 0, 2)
		tokens := []string{"0-0"}
		for step := 1; step < 60; step++ {
			k := key.Draw(t, "key")
			switch rapid.IntRange(0, 6).Draw(t, "what") {
			case 0, 1:
				state, val, token, _, _ := r.leaseOf(k, "FOR", "100")
				if token != "" {
					tokens = append(tokens, token)
				}
				m.lease(t, k, step, state, val, token)
			case 2:
				token, tags := rapid.SampledFrom(tokens).Draw(t, "token"), tag.Draw(t, "tags")
				val, ttl := fmt.Sprint("v", step), rapid.Int64Range(1, 200).Draw(t, "ttl")
				want := m.fill(k, token, modelValue{val: val, fresh: m.now + ttl, tags: tags})
				words := append([]string{"LEASEFILL", k, token, "VALUE", val, "PX", fmt.Sprint(ttl), "TAGS", fmt.Sprint(len(tags))}, tags...)
				same(fmt.Sprintf("(integer) %d", want), words...)
			case 3:
				tags := tag.Draw(t, "tags")
				if len(tags) > 0 {
					same("OK", append([]string{"INVALIDATETAG"}, tags...)...)
				}
				for _, t := range tags {
					m.tags[t] = step
				}
			case 4:
				r.do(rapid.SampledFrom([]string{"DEL", "INVALIDATE", "UNLINK", "GETDEL"}).Draw(t, "how"), k)
				delete(m.values, k)
				delete(m.claims, k)
			case 5:
				same("OK", "SET", k, fmt.Sprint("s", step))
				m.values[k] = modelValue{val: fmt.Sprint("s", step), fresh: 1 << 60, step: 1 << 30}
				delete(m.claims, k)
			case 6:
				m.now += rapid.Int64Range(1, 120).Draw(t, "passed")
				r.call.Now = m.now
			}
			for _, k := range []string{"a", "b", "c"} {
				want := "(nil)"
				if v, ok := m.live(k); ok {
					want = `"` + v.val + `"`
				}
				same(want, "GET", k)
			}
		}
	})
}

func (m *leaseModel) live(k string) (modelValue, bool) {
	v, ok := m.values[k]
	return v, ok && m.now < v.fresh && !m.dead(v.tags, v.step)
}

func (m *leaseModel) claim(k string) (modelClaim, bool) {
	c, ok := m.claims[k]
	return c, ok && m.now < c.till
}

// lease checks what a read answered.
func (m *leaseModel) lease(t *rapid.T, k string, step int, state, val, token string) {
	v, live := m.live(k)
	_, claimed := m.claim(k)
	want := "load"
	switch {
	case live:
		want = "hit"
	case claimed:
		want = "wait"
	default:
		m.claims[k] = modelClaim{token: token, till: m.now + 100, step: step}
	}
	if state != want || live && val != v.val || (token != "") != (want == "load") {
		t.Fatalf("LEASE %s: %s %q with token %q, want %s", k, state, val, token, want)
	}
}

func (m *leaseModel) fill(k, token string, v modelValue) int {
	c, ok := m.claim(k)
	if !ok || c.token != token {
		return 0
	}
	delete(m.claims, k)
	if m.dead(v.tags, c.step) {
		return 0
	}
	v.step = c.step
	m.values[k] = v
	return 1
}

// FuzzReadLease reads anything as a Lease, and as the state of a Ledger.
func FuzzReadLease(f *testing.F) {
	l := value.Lease{Form: value.Filled, Filled: 1, Fresh: 2, Stale: 3, Kept: 4, Born: 5, Tags: []byte("abcdefgh"), Epoch: 6, Number: 7, Till: 8, Delay: 9, Eager: 10}
	b := make([]byte, l.Len())
	l.Put(b)
	f.Add(b)
	f.Add(b[:40])
	ks, err := store.Open(store.Options{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(ks.LedgerState(0))
	f.Fuzz(func(t *testing.T, b []byte) {
		_ = ks.Ledgers()[0].Read(b, true)
		l, val, ok := value.ReadLease(b)
		if !ok {
			return
		}
		again := make([]byte, l.Len())
		l.Put(again)
		if l2, _, ok := value.ReadLease(again); !ok || l2.End() != l.End() || len(again) > len(b)-len(val) {
			t.Errorf("%x is read as %+v, and that as %+v", b, l, l2)
		}
	})
}

func TestJitterTakesUpToItsShareOffTheTTL(t *testing.T) {
	r := newRig(t)
	for _, ttl := range []int64{3, 50, 10_000, 30 * 86_400_000, 100 * 365 * 86_400_000} {
		for _, percent := range []int64{10, 50, 100} {
			share := ttl * percent / 100
			least, most := ttl, int64(0)
			for range 30 {
				r.do("LEASEFILL", "k", "*", "VALUE", "v", "PX", fmt.Sprint(ttl), "JITTER", fmt.Sprint(percent))
				_, _, _, ms, _ := r.leaseOf("k")
				least, most = min(least, ms), max(most, ms)
			}
			if least < ttl-share || least < 1 || most > ttl || most-least < share/2 {
				t.Errorf("a TTL of %d ms less up to %d %% is between %d and %d", ttl, percent, least, most)
			}
		}
	}
}

// TestATagCostsTheSameHoweverManyKeysCarryIt invalidates each tag once: after that there
// would be no more work for its keys.
func TestATagCostsTheSameHoweverManyKeysCarryIt(t *testing.T) {
	r := newRig(t)
	const tags, keys = 7, 56_000
	for i := range keys {
		r.raw(toArgs("LEASEFILL", fmt.Sprint("k", i), "*", "VALUE", "v", "TAGS", "1", fmt.Sprint("many", i%tags)))
	}
	median := func(tag string) time.Duration {
		took := make([]time.Duration, tags)
		for i := range took {
			args := toArgs("INVALIDATETAG", fmt.Sprint(tag, i))
			began := time.Now()
			r.raw(args)
			took[i] = time.Since(began)
		}
		slices.Sort(took)
		return took[tags/2]
	}
	median("warm")
	none, many := median("none"), median("many")
	if many > 8*none {
		t.Errorf("a tag of no key took %v, one of %d %v", none, keys/tags, many)
	}
	for i := range tags {
		r.answers("(nil)", "GET", fmt.Sprint("k", i))
	}
}

package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

// checkHoldings compares what is counted of prefixes with what is there.
func (s *stripe) checkHoldings() error {
	counted := make(stripePrefixes, len(s.prefixes))
	for i := range counted {
		h := &s.prefixes[i]
		counted[i].Name, counted[i].database, counted[i].group, counted[i].exclusive = h.Name, h.database, h.group, h.exclusive
	}
	s.eachEntry(func(handle uint32) {
		e := entry(s.heap.Bytes(handle))
		for _, h := range counted.countedBy(s.ids[e.index()].home, s.key(e)) {
			if h != nil {
				h.Keys++
				h.Bytes += s.charge(e)
			}
		}
	})
	for i := range counted {
		c, h := &counted[i], &s.prefixes[i]
		if c.Keys != h.Keys || c.Bytes != h.Bytes {
			return fmt.Errorf("prefix %s: %d keys, %d bytes; counted %d and %d", h.Name, c.Keys, c.Bytes, h.Keys, h.Bytes)
		}
		if g := h.group; g != nil && g.parts[s.number].bytes.Load() != h.Bytes {
			return fmt.Errorf("prefix %s: its group has %d bytes, counted %d", h.Name, g.parts[s.number].bytes.Load(), h.Bytes)
		}
	}
	return nil
}

func setPrefix(t testing.TB, db *DB, p Prefix) {
	t.Helper()
	db.LockAll()
	defer db.Unlock()
	if !db.SetPrefix(p) {
		t.Fatal("too many prefixes")
	}
}

func dropPrefix(db *DB, name string) {
	db.LockAll()
	defer db.Unlock()
	db.DropPrefix(name)
}

// charged is what a key with a value of n bytes comes to.
func charged(key string, n int) int64 { return int64(perKey + len(key) + n) }

func TestAPrefixOverItsQuotaLosesItsOwnKeysInItsOwnOrder(t *testing.T) {
	for _, stripes := range []int{1, 8} {
		ks, db, gone := opened(t, Options{Stripes: stripes, Policy: "allkeys-fifo"})
		setPrefix(t, db, Prefix{Name: "p:", Quota: 10_000, Policy: "allkeys-lru"})
		for i := range 300 {
			for _, prefix := range []string{"p:", "o:"} {
				key := fmt.Appendf(nil, "%s%03d", prefix, i)
				fit, name := ks.Fit(0, key, charged(string(key), 50))
				for fit == Crowded {
					if name != "p:" || !ks.EvictPrefixIf(name, 1000, always) {
						t.Fatalf("%q has nothing to evict", name)
					}
					fit, name = ks.Fit(0, key, charged(string(key), 50))
				}
				if fit == Full {
					t.Fatalf("no room for %s", key)
				}
				db.SetString(key, []byte(strings.Repeat("v", 50)), 0)
			}
			db.Get([]byte("p:000"))
		}
		u := ks.PrefixUses()[0]
		if u.Bytes > 10_000 || u.Bytes < 10_000-charged("p:000", 50) || u.Quota != 10_000 || u.Policy != "allkeys-lru" {
			t.Errorf("%d stripes: the prefix is at %+v", stripes, u)
		}
		for i, key := range *gone {
			if !strings.HasPrefix(key, "p:") || key == "p:000" {
				t.Fatalf("%d stripes: victim %d is %s", stripes, i, key)
			}
			if stripes == 1 && key != fmt.Sprintf("p:%03d", i+1) {
				t.Fatalf("victim %d is %s: not the one used least recently", i, key)
			}
		}
		if int64(len(*gone)) != u.Evicted || db.Len() != 600-len(*gone) {
			t.Errorf("%d gone, %d counted, %d left", len(*gone), u.Evicted, db.Len())
		}
		if err := ks.check(); err != nil {
			t.Error(err)
		}
	}
}

func TestAQuotaWithoutVictimsIsFull(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 2, MaxMemory: 1 << 20, Policy: "allkeys-lru"})
	setPrefix(t, db, Prefix{Name: "a:", Quota: 1000, Policy: "noeviction"})
	setPrefix(t, db, Prefix{Name: "b:", Percent: 1, Policy: "volatile-lru"})
	setPrefix(t, db, Prefix{Name: "c:", Quota: 1000})
	db.SetString([]byte("a:1"), make([]byte, 900), 0)
	db.SetString([]byte("b:1"), make([]byte, 10_000), 0)
	db.SetString([]byte("c:1"), make([]byte, 900), 0)
	for key, want := range map[string]Fit{"a:2": Full, "b:2": Crowded, "c:2": Crowded, "d:2": Fits} {
		if got, _ := ks.Fit(0, []byte(key), 900); got != want {
			t.Errorf("%s: %v, want %v", key, got, want)
		}
	}
	if got, name := ks.Fit(0, []byte("c:2"), 1001); got != Full || name != "c:" {
		t.Errorf("a value above the quota: %v of %s", got, name)
	}
	if ks.EvictPrefixIf("b:", 1000, always) {
		t.Error("a key without a TTL was evicted")
	}
	for ks.Evict(1000) {
	}
	if _, ok := db.Peek([]byte("a:1")); !ok || db.Len() != 2 {
		t.Error("a key of a prefix that is never evicted from was evicted for others, or one without a TTL")
	}
	ks.Refused("a:")
	if u := ks.PrefixUses()[0]; u.Refused != 1 {
		t.Errorf("%d refused", u.Refused)
	}
}

// Random things happen to keys while prefixes come, change and go, and the
// keyspace checks itself.
func TestEachKeyIsKnownToThePolicyOfItsLongestPrefixWhateverChanges(t *testing.T) {
	policies := []string{"", "noeviction", "allkeys-lru", "volatile-ttl", "allkeys-adaptive", "allkeys-wtinylfu", "allkeys-lfu"}
	names := []string{"a", "ab", "abc", "b"}
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		t.Log("seed", seed)
		ks, db, _ := opened(t, Options{Stripes: 1 << rng.IntN(3), Policy: "allkeys-lru", Databases: 2})
		key := func() []byte {
			return fmt.Appendf(nil, "%s%d", []string{"a", "ab", "abc", "b", "x"}[rng.IntN(5)], rng.IntN(200))
		}
		for step := range 3000 {
			k := key()
			db.Select(rng.IntN(2))
			switch n := rng.IntN(1000); {
			case n < 500:
				db.SetString(k, make([]byte, rng.IntN(100)), int64(rng.IntN(2)*1_000_000))
			case n < 700:
				db.Get(k)
			case n < 800:
				db.Delete(k)
			case n < 850:
				db.Expire(k, int64(rng.IntN(2)*1_000_000))
			case n < 855:
				setPrefix(t, db, Prefix{Name: DatabaseRule(rng.IntN(2)), Policy: policies[1+rng.IntN(len(policies)-1)]})
			case n < 857:
				dropPrefix(db, DatabaseRule(rng.IntN(2)))
			case n < 862:
				db.Swap(0, 1)
			case n < 950:
				if rng.IntN(2) == 0 {
					ks.Evict(1000)
				} else {
					ks.EvictPrefixIf(names[rng.IntN(4)], 1000, always)
				}
			case n < 970:
				setPrefix(t, db, Prefix{Name: names[rng.IntN(4)], Quota: int64(rng.IntN(3) * 1000), Policy: policies[rng.IntN(len(policies))]})
			case n < 980:
				dropPrefix(db, names[rng.IntN(4)])
			case n < 985:
				if err := ks.SetPolicy(policies[1+rng.IntN(len(policies)-1)]); err != nil {
					t.Fatal(err)
				}
			case n < 987:
				db.Flush(false)
			case n < 988:
				db.FlushAll(false)
			default:
				ks.Maintain(3)
			}
			if step%16 == 0 {
				if err := ks.check(); err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
			}
		}
	}
}

func TestNoKeyIsLostWhenPrefixesChange(t *testing.T) {
	ks, db, gone := opened(t, Options{Stripes: 1, Policy: "allkeys-fifo"})
	const n = 500
	for i := range n {
		db.SetString(fmt.Appendf(nil, "p:%d", i), []byte("v"), 0)
	}
	setPrefix(t, db, Prefix{Name: "p:", Policy: "allkeys-lru"})
	setPrefix(t, db, Prefix{Name: "p:1", Quota: 5})
	setPrefix(t, db, Prefix{Name: "p:", Policy: "allkeys-fifo", Quota: 100})
	if err := ks.SetPolicy("allkeys-random"); err != nil {
		t.Fatal(err)
	}
	dropPrefix(db, "p:1")
	if len(*gone) > 0 || db.Len() != n {
		t.Fatalf("%d keys, %q gone", db.Len(), *gone)
	}
	for ks.EvictPrefixIf("p:", 1000, always) {
	}
	last := -1
	for _, key := range *gone {
		if i, err := strconv.Atoi(key[2:]); err != nil || key[2] != '1' && i < last {
			t.Fatalf("%s went after p:%d: the order was lost", key, last)
		} else if key[2] != '1' {
			last = i
		}
	}
	if len(*gone) != n {
		t.Errorf("%d of %d evicted", len(*gone), n)
	}
}

func TestPoolsShareTheLossByWhatTheyHold(t *testing.T) {
	ks, db, gone := opened(t, Options{Stripes: 4, Policy: "allkeys-lru"})
	setPrefix(t, db, Prefix{Name: "a", Policy: "allkeys-lfu"})
	setPrefix(t, db, Prefix{Name: "b", Policy: "allkeys-lru"})
	setPrefix(t, db, Prefix{Name: "c", Policy: "noeviction"})
	for i := range 2000 {
		db.SetString(fmt.Appendf(nil, "%s%04d", []string{"a", "b", "c", "d"}[i%4], i), make([]byte, 50), 0)
	}
	for range 600 {
		if !ks.Evict(1000) {
			t.Fatal("nothing to evict")
		}
	}
	count := map[byte]int{}
	for _, key := range *gone {
		count[key[0]]++
	}
	// b and the rest are under policies of one name, so they are one pool; a is another.
	if count['c'] > 0 || count['a'] < 180 || count['a'] > 220 || count['b'] < 180 || count['d'] < 180 {
		t.Errorf("evicted by prefix: %v", count)
	}
	if err := ks.SetPolicy("noeviction"); err != nil {
		t.Fatal(err)
	}
	if !ks.Evicts() {
		t.Error("two prefixes have policies that evict")
	}
	for ks.Evict(1000) {
	}
	for _, u := range ks.PrefixUses() {
		if u.Keys > 0 != (u.Name == "c") {
			t.Errorf("%d keys of %s are left", u.Keys, u.Name)
		}
	}
}

func TestPrefixesWithTheSamePolicyFormOnePool(t *testing.T) {
	ks, db, gone := opened(t, Options{Stripes: 4, Policy: "noeviction"})
	for name, policy := range map[string]string{"a": "allkeys-lfu", "b": "allkeys-lru", "c": "allkeys-lru"} {
		setPrefix(t, db, Prefix{Name: name, Policy: policy})
	}
	for _, name := range []string{"a", "b", "c", "protected"} { // b is colder than c
		for i := range 1000 {
			db.SetString(fmt.Appendf(nil, "%s%04d", name, i), make([]byte, 50), 0)
		}
	}

	for range 600 {
		ks.Evict(1000)
	}
	count := map[byte]int{}
	for _, key := range *gone {
		count[key[0]]++
	}
	if count['a'] < 180 || count['a'] > 220 || count['a']+count['b'] != 600 {
		t.Errorf("evicted by prefix: %v, want a third from a and the rest from b", count)
	}
}

func TestQuotasTravelWithTheLedger(t *testing.T) {
	want := []Prefix{
		{Name: "a", TTL: 5, Level: "bounded:500", Quota: 1 << 40, Policy: "volatile-lru", Age: 500, Leveled: true},
		{Name: "b", Percent: 25, Level: "stale", Age: -2, Leveled: true},
		{Name: "c"},
	}
	_, db, _ := opened(t, Options{Stripes: 2})
	for _, p := range want {
		setPrefix(t, db, p)
	}
	var state []byte
	db.EachLedger(func(l *Ledger) { state = l.Append(nil) })
	ks, other, _ := opened(t, Options{Stripes: 4, MaxMemory: 1000})
	other.SetString([]byte("a1"), []byte("v"), 0)
	if err := ks.AdoptLedger(state); err != nil {
		t.Fatal(err)
	}
	other.EachLedger(func(l *Ledger) {
		if got := l.Prefixes(); !slices.Equal(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
	if uses := ks.PrefixUses(); uses[0].Keys != 1 || uses[1].Quota != 250 {
		t.Errorf("%+v", uses)
	}
	for cut := range state {
		ks.AdoptLedger(state[:cut]) // whatever it says, it says so without a panic
	}
	dropPrefix(db, "a")
	dropPrefix(db, "b")
	db.EachLedger(func(l *Ledger) {
		if b := l.Append(nil); b[0] != ledgerFirst {
			t.Errorf("without quotas the state is of version %d, which older programs cannot read", b[0])
		}
	})
}

func TestFitCountsTheBytesOfOtherPartitions(t *testing.T) {
	ks, db, _ := opened(t, Options{Partitions: 16})
	setPrefix(t, db, Prefix{Name: "q", Quota: 16_000})
	key := []byte("q{x}")
	p := layout.New(16).Of(key)
	db.SetString(key, make([]byte, 9000), 0)
	if fit, _ := ks.Fit(0, key, 6000); fit != Fits {
		t.Errorf("one partition cannot use the whole quota: %v", fit)
	}
	ks.SetPrefixRoom(p, "q", ks.PrefixBytes(p, "q"), 1000)
	db.SetString(key, make([]byte, 9400), 0)
	for bytes, want := range map[int64]Fit{600: Fits, 601: Full} {
		if fit, _ := ks.Fit(0, key, bytes); fit != want {
			t.Errorf("%d bytes with room for 600: %v, want %v", bytes, fit, want)
		}
	}
}

func TestNothingIsAllocatedForPrefixes(t *testing.T) {
	if raceDetector {
		t.Skip("the race detector allocates")
	}
	ks, db, _ := opened(t, Options{Stripes: 4, Policy: "allkeys-lru"})
	key, val := []byte("key:12345"), make([]byte, 64)
	for _, p := range []*Prefix{nil, {Name: "key:", Quota: 1 << 20, Policy: "allkeys-lfu"}} {
		if p != nil {
			setPrefix(t, db, *p)
		}
		db.SetString(key, val, 0)
		if n := testing.AllocsPerRun(200, func() {
			if ks.Bounded() {
				ks.Fit(0, key, 100)
			}
			db.LockKey(key)
			db.SetString(key, val, 0)
			db.Get(key)
			db.Unlock()
		}); n != 0 {
			t.Errorf("with %+v: %v allocations", p, n)
		}
	}
}

package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/value"
)

// putHash stores a hash whose content is never read.
func putHash(db *DB, key []byte) {
	db.Create(key, Hash, ListPack, 16)
}

// mixKeys stores keys whose names start with "v" if the default policy may evict them, and with "c" otherwise.
func mixKeys(db *DB) (collections int64) {
	for i := range 50 {
		key := func(name string) []byte { return fmt.Append(nil, name, i) }
		for _, name := range []string{"c-plain", "c-persisted", "v-expiring", "v-replaced"} {
			putHash(db, key(name))
		}
		db.SetInt(key("c-counter"), 7, 0)
		db.SetString(key("c-became-counter"), []byte("v"), 0)
		db.SetInt(key("c-became-counter"), 7, 0)
		db.SetInt(key("v-expiring-counter"), 7, 1<<40)
		db.SetInt(key("v-string"), 7, 0)
		db.SetString(key("v-string"), []byte("v"), 0)
		db.SetString(key("v-replaced"), []byte("v"), 0)
		db.Expire(key("v-expiring"), 1<<40)
		db.Expire(key("c-persisted"), 1<<40)
		db.Expire(key("c-persisted"), 0)
		for _, name := range []string{"c-plain", "c-persisted", "c-counter", "c-became-counter"} {
			v, _ := db.Get(key(name))
			collections += v.Size()
		}
	}
	return collections
}

func TestDefaultPolicyKeepsCollectionsAndIntegersWithoutTTL(t *testing.T) {
	ks, db, gone := opened(t, Options{Stripes: 8, Policy: retention.ValuesOnly})
	if want, got := mixKeys(db), ks.Protected(0, ""); got != want {
		t.Errorf("%d protected bytes, want %d", got, want)
	}

	for range 1000 {
		ks.Evict(1000)
	}
	if len(*gone) != 200 || slices.ContainsFunc(*gone, func(key string) bool { return key[0] == 'c' }) {
		t.Errorf("evicted %v, want the 200 keys that start with v", *gone)
	}
}

func TestCacheOfOneTypeIsRankedLikeAnyOther(t *testing.T) {
	for name, put := range map[string]func(*DB, []byte){
		"hashes":   putHash,
		"sets":     func(db *DB, key []byte) { db.Create(key, Set, ListPack, 16) },
		"integers": func(db *DB, key []byte) { db.SetInt(key, 1, 0) },
	} {
		hits := func(policy string) (n int) {
			ks, db, gone := opened(t, Options{Stripes: 4, Policy: policy})
			keys, stored := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 1, 50_000), 0
			for i := range int64(100_000) {
				db.Begin(1000+i, false)
				key := fmt.Append(nil, keys.Uint64())
				if _, ok := db.Get(key); ok {
					n++
					continue
				}
				put(db, key)
				for stored++; stored-len(*gone) > 2000 && ks.Evict(1000+i); {
				}
			}
			return n
		}
		if got, plain, lru := hits(retention.ValuesFirst), hits(retention.Adaptive), hits("allkeys-lru"); got < plain*99/100 || got <= lru {
			t.Errorf("%s: %d hits, but %d without the rule for records and %d with LRU", name, got, plain, lru)
		}
	}
}

// taggedCache is a keyspace with a limit on its dataset. It fails the test if a value outlives a record that was used
// at about the time of its creation.
type taggedCache struct {
	t     *testing.T
	ks    *Keyspace
	db    *DB
	now   int64
	limit int64

	prefix string // of all keys that the methods use

	created, used  map[string]int64 // by key, which starts with "v" or "r" and the digit of its database
	evictedRecords int
}

func newTaggedCache(t *testing.T, limit int64) *taggedCache {
	c := &taggedCache{t: t, now: 1_700_000_000_000, limit: limit, created: map[string]int64{}, used: map[string]int64{}}
	ks, err := Open(Options{Stripes: 4, Seed: 1, Policy: retention.ValuesFirst, Clock: func() int64 { return c.now }, Removed: c.removed})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ks.Close() })
	c.ks, c.db = ks, ks.View()
	return c
}

func (c *taggedCache) removed(_ int, key []byte, _ Removal) {
	key, ours := bytes.CutPrefix(key, []byte(c.prefix))
	if !ours {
		return
	}
	if key[0] == 'v' {
		delete(c.created, string(key))
		return
	}

	c.evictedRecords++
	used := c.used[string(key)]
	delete(c.used, string(key))
	for value, at := range c.created {
		// The values of the last second are hidden instead, and evicted next.
		if value[1] == key[1] && at <= used+1000 && at < c.now-1000 {
			c.t.Fatalf("%s, created %d ms ago, outlives %s, last used %d ms ago", value, c.now-at, key, c.now-used)
		}
	}
}

// begin starts a command after a pause, and evicts as a server does.
func (c *taggedCache) begin(db int, pause int64) {
	c.now += pause
	for c.ks.PartitionBytes(0) > c.limit {
		if !c.ks.Evict(c.now) {
			c.t.Fatal("nothing is evictable")
		}
	}
	for c.ks.EvictCrowded(c.now) {
	}
	c.ks.EnforceCutoffs(c.now)

	c.db.Select(db)
	c.db.Begin(c.now, false)
}

func (c *taggedCache) set(n uint64, size int) {
	key := fmt.Sprintf("v%d:%d", c.db.Index(), n)
	if _, exists := c.created[key]; !exists {
		c.created[key] = c.now
	}
	c.db.SetString([]byte(c.prefix+key), make([]byte, size), 0)
}

func (c *taggedCache) get(n uint64) bool {
	_, ok := c.db.Get(fmt.Appendf([]byte(c.prefix), "v%d:%d", c.db.Index(), n))
	return ok
}

func (c *taggedCache) tag(n uint64, member string) {
	key := fmt.Appendf(nil, "r%d:set:%d", c.db.Index(), n)
	c.used[string(key)] = c.now
	key = append([]byte(c.prefix), key...)

	var set value.Set
	limits := value.Limits{Entries: 128, Bytes: 64}
	if it, _, ok := c.db.Item(key); ok {
		set = value.OpenSet(it, &limits)
	} else {
		set = value.NewSet(c.db.Create(key, Set, IntSet, 0), &limits)
	}
	set.Add([]byte(member))
	c.db.Unlock()
}

// checkStamps compares the counts and bounds of all stripes with their stamps.
func (c *taggedCache) checkStamps() {
	for i := range c.ks.stripes {
		s, parked := &c.ks.stripes[i], 0
		bytes := map[*index][stampClasses]int64{}
		s.eachEntry(func(handle uint32) {
			e, st := entry(s.heap.Bytes(handle)), s.stamps.of(handle)
			if st == 0 {
				return
			}
			if st.class() == parkedClass {
				parked++
			}
			for _, ix := range s.stampIndexes(new([2]*index), e) {
				sum, bound := bytes[ix], ix.oldest
				sum[st.class()] += s.charge(e)
				bytes[ix] = sum
				if bound.add(st, c.now); bound != ix.oldest && ix.db >= 0 || e.isRecord() != (st.class() != valueClass) {
					c.t.Fatalf("%s has the stamp %x, and its database the bounds %v", s.key(e), st, ix.oldest)
				}
			}
		})
		s.eachStamped(func(ix *index) {
			if ix.stampedBytes != bytes[ix] || s.parked != parked {
				c.t.Fatalf("counted %v and %d parked records, want %v and %d", ix.stampedBytes, s.parked, bytes[ix], parked)
			}
		})
	}
}

func TestNoValueOutlivesARecordThatCouldDescribeIt(t *testing.T) {
	for seed := range uint64(6) {
		c, rng := newTaggedCache(t, 100_000), rand.New(rand.NewPCG(seed, 7))
		keys, hits := rand.NewZipf(rng, 1.05, 1, 20_000), 0
		pause := []int64{0, 5, 200}[seed%3]

		for i := range 20_000 {
			c.begin(rng.IntN(2), rng.Int64N(pause+2))
			n := keys.Uint64()
			counter := fmt.Appendf(nil, "r%d:counter:%d", c.db.Index(), n)

			switch op := rng.IntN(1000); {
			case op < 100:
				c.db.SetInt(counter, int64(i), 0)
				c.used[string(counter)] = c.now
			case op < 200:
				if _, ok := c.db.Get(counter); ok {
					c.used[string(counter)] = c.now
				}
			case op < 250:
				c.set(n, rng.IntN(200))
			case op == 250 && seed >= 3: // the keys leave the policy and return
				for _, policy := range []string{[]string{"allkeys-lru", "noeviction"}[i%2], retention.ValuesFirst} {
					_ = c.ks.SetPolicy(policy)
					for c.ks.Maintain(100) {
					}
				}
			case c.get(n):
				hits++
			default:
				c.tag(n, "member")
				c.set(n, rng.IntN(200))
			}
			if i%500 == 0 {
				c.checkStamps()
			}
		}

		if c.evictedRecords < 1000 || pause > 0 && seed < 3 && hits < 5000 {
			t.Errorf("seed %d: %d hits and %d evicted records", seed, hits, c.evictedRecords)
		}
	}
}

func TestTagSetThatOnlyGrowsStarvesNeitherItsDatabaseNorANeighbour(t *testing.T) {
	c := newTaggedCache(t, 1_000_000)
	var own, neighbour int

	const steps = 60_000
	for i := range uint64(steps) {
		c.begin(0, 20)
		c.tag(i%3, fmt.Sprintf("%050d", i))
		c.set(i, 500)
		if i > 100 && c.get(i-100) {
			own++
		}

		c.begin(1, 0)
		if c.get(i % 200) {
			neighbour++
		} else {
			c.set(i%200, 500)
		}
	}

	if c.evictedRecords < 9 || own < steps*9/10 || neighbour < steps*98/100 {
		t.Errorf("%d and %d hits in %d reads each, and %d evicted records", own, neighbour, steps, c.evictedRecords)
	}
}

func TestQuotaOfAPrefixCutsOffOnlyItsOwnValues(t *testing.T) {
	for name, step := range map[string]func(c *taggedCache, n uint64) (hit bool){
		"tagged pages": func(c *taggedCache, n uint64) bool {
			c.tag(n, "member")
			c.set(n, 200)

			popular := 1<<20 + n%10
			if c.get(popular) {
				return true
			}
			c.tag(popular, "member")
			c.set(popular, 200)
			return false
		},
		"only sets": func(c *taggedCache, n uint64) bool { c.tag(n, "member"); return true },
		"one set":   func(c *taggedCache, n uint64) bool { c.tag(0, fmt.Sprintf("%050d", n)); return true },
	} {
		c := newTaggedCache(t, 10_000_000)
		c.prefix = "q:"
		c.begin(0, 0)
		c.db.SetString([]byte("outside"), []byte("v"), 0)
		c.tag(0, "older than the rule")
		setPrefix(t, c.db, Prefix{Name: c.prefix, Quota: 50_000})

		const steps = 10_000
		hits := 0
		for n := range uint64(steps) {
			c.begin(0, 100)
			if step(c, n) {
				hits++
			}
			if n%500 == 0 {
				c.checkStamps()
			}
		}

		// The quota turns over in about 130 steps, in which a cutoff reloads each of the 10 popular pages once.
		if _, kept := c.db.Get([]byte("outside")); !kept || c.evictedRecords < 5 || hits < steps*90/100 {
			t.Errorf("%s: the key outside is kept: %v; %d evicted records and %d hits", name, kept, c.evictedRecords, hits)
		}
	}
}

func TestLargeSetInUseCostsNoPopularValue(t *testing.T) {
	c := newTaggedCache(t, 1_000_000)
	for c.begin(0, 0); c.ks.PartitionBytes(0) < 600_000; c.begin(0, 1) {
		c.tag(0, fmt.Sprintf("%0100d", c.now))
	}

	c.set(0, 100)
	for i := range uint64(20_000) {
		c.begin(0, 20)
		c.tag(0, fmt.Sprint(i/100))
		c.set(1+i, 500)
		if i%200 == 0 {
			c.tag(1+i, "cold")
		}
		if !c.get(0) {
			t.Fatalf("the popular value is gone after %d requests", i)
		}
	}
}

func TestValueIsHiddenIfItsRecordWasEvictedWhileInUse(t *testing.T) {
	c := newTaggedCache(t, 50_000)
	c.begin(0, 0)
	c.set(0, 10)
	for n := uint64(0); c.evictedRecords == 0; n++ {
		c.tag(n, "v0:1")
		c.begin(0, 0)
	}

	c.set(1, 10)
	if c.get(1) {
		t.Error("a value is visible although its tag set may be gone")
	}
	if c.begin(0, 10); len(c.created) > 0 {
		t.Errorf("the values %v were not evicted", c.created)
	}

	c.limit *= 2
	c.begin(0, 3000)
	if c.set(2, 10); !c.get(2) {
		t.Error("the database stores no value after the cutoff has passed")
	}
}

func TestRollbackRestoresTheCreationTimeOfValues(t *testing.T) {
	c := newTaggedCache(t, 1<<30)
	c.begin(0, 0)
	for n := range uint64(50) {
		c.set(n, 100)
	}
	created := c.now

	c.begin(0, 60_000)
	sn := c.ks.Savepoint(0)
	for n := range uint64(50) {
		if c.db.Delete(fmt.Appendf(nil, "v0:%d", n)); n%2 == 0 {
			c.db.SetString(fmt.Appendf(nil, "v0:%d", n), []byte("new"), 0)
		}
	}
	if uses, _ := c.ks.RecordUses(nil, 0, c.now); uses[0].OldestValue != created {
		t.Errorf("the oldest value is from %d while its deletion is uncommitted, want %d", uses[0].OldestValue, created)
	}

	if !sn.RollBack() {
		t.Fatal("the rollback failed")
	}
	sn.Close()
	for i := range c.ks.stripes {
		s := &c.ks.stripes[i]
		s.eachEntry(func(handle uint32) {
			if at := s.stamps.of(handle).time(c.now); at != created {
				t.Fatalf("a restored value is from %d, want %d", at, created)
			}
		})
	}
	c.checkStamps()
}

package store

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/value"
)

const (
	lockCapacity = 2 << 20
	lockTTL      = 30_000
	lockToken    = "0b7e4c1a-52d3-4f6b-9a80-3c5e7d912f46"
	heldLocks    = 8 // of each style
)

var lockLayouts = map[string]Options{
	"1 stripe": {Stripes: 1}, "8 stripes": {Stripes: 8}, "1 partition": {Partitions: 1}, "16 partitions": {Partitions: 16},
}

// lockStyles has the writes with which libraries create a key, by key prefix.
var lockStyles = []struct {
	prefix string
	take   func(db *DB, key []byte)
}{
	{"set-nx-px:", func(db *DB, key []byte) { db.SetString(key, []byte(lockToken), db.Now()+lockTTL) }},
	{"setnx-expire:", func(db *DB, key []byte) {
		db.SetInt(key, 1, 0)
		db.Expire(key, db.Now()+lockTTL)
	}},
	{"redisson:", func(db *DB, key []byte) {
		h := value.NewHash(db.Create(key, Hash, ListPack, value.EmptyPacked), &value.Limits{Entries: 128, Bytes: 64})
		h.Set([]byte(lockToken+":17"), []byte("1"), 0)
		db.Expire(key, db.Now()+lockTTL)
	}},
	{"unique-job:", func(db *DB, key []byte) { db.SetString(key, []byte(lockToken), db.Now()+86_400_000) }},
	{"lock-without-ttl:", func(db *DB, key []byte) { db.SetString(key, []byte(lockToken), 0) }},
	{"one-time-code:", func(db *DB, key []byte) { db.SetInt(key, 492817, db.Now()+300_000) }},
}

// lockCache is a look-aside cache that serves 100 requests per millisecond.
type lockCache struct {
	t        *testing.T
	replicas []*DB // the leader first
	capacity int64
	prefix   string
	value    []byte
	ttl      int64
	zipf     *rand.Zipf
	requests int64
	hits     int64
}

func newLockCache(t *testing.T, o Options, size int, ttl int64) *lockCache {
	if testing.Short() {
		t.Skip("the race detector has nothing to find in a single goroutine")
	}
	c := &lockCache{t: t, capacity: lockCapacity, prefix: "cache:", value: make([]byte, size), ttl: ttl}
	c.zipf = rand.NewZipf(rand.New(rand.NewPCG(1, 0)), 1.001, 20, uint64(30*lockCapacity/(size+60)))
	c.addReplica(o)
	return c
}

func (c *lockCache) now() int64 { return rankStart + c.requests/100 }

func (c *lockCache) addReplica(o Options) *DB {
	if o.MaxMemory = 4 * lockCapacity; o.Policy == "" {
		o.Policy = "allkeys-adaptive"
	}
	_, db, _ := opened(c.t, o)
	c.replicas = append(c.replicas, db)
	return db
}

func (c *lockCache) write(f func(*DB)) {
	for _, db := range c.replicas {
		db.Begin(c.now(), false)
		f(db)
	}
}

// read requests a key, and stores the value after a miss.
func (c *lockCache) read(id uint64, value []byte) {
	db, key := c.replicas[0], strconv.AppendUint([]byte(c.prefix), id, 10)
	c.requests++
	db.Begin(c.now(), false)
	if _, found := db.Get(key); found {
		c.hits++
		return
	}
	c.write(func(db *DB) { db.SetString(key, value, c.now()+c.ttl) })
	for ks := db.Keyspace(); ks.EvictCrowded(c.now()) || ks.Dataset() > c.capacity; {
		if ks.Dataset() > c.capacity && !c.evict() {
			c.t.Fatal("the cache is full, but nothing was evicted")
		}
	}
}

// replace serves requests until the misses have stored the capacity so many times.
func (c *lockCache) replace(times int64) {
	for end := c.requests - c.hits + times*c.capacity/int64(len(c.value)+60); c.requests-c.hits < end; {
		c.read(c.zipf.Uint64(), c.value)
	}
}

// evict takes one step, as a standalone node or the leaders of a cluster do.
func (c *lockCache) evict() bool {
	ks := c.replicas[0].Keyspace()
	if !ks.layout.Partitioned() {
		return ks.Evict(c.now())
	}
	ks.RankAt(c.now())
	partition, prefix, most := 0, "", uint64(0)
	for _, g := range ks.Groups() {
		for p := range ks.layout.Count() {
			if cold := ks.Coldness(p, g.Prefix); cold > most {
				partition, prefix, most = p, g.Prefix, cold
			}
		}
	}
	var victims []string
	c.replicas[0].ChooseVictims(partition, prefix, c.capacity/1024, 512, func(_ int, key []byte) bool {
		victims = append(victims, string(key))
		return true
	})
	for _, key := range victims {
		c.write(func(db *DB) { db.Evicted([]byte(key)) })
	}
	return len(victims) > 0
}

func eachLock(prefix string, visit func(key []byte, take func(*DB, []byte))) {
	for _, style := range lockStyles {
		for i := range heldLocks {
			visit(fmt.Append(nil, prefix, style.prefix, i), style.take)
		}
	}
}

func (c *lockCache) takeLocks(prefix string) {
	eachLock(prefix, func(key []byte, take func(*DB, []byte)) { c.write(func(db *DB) { take(db, key) }) })
}

func (c *lockCache) lostLocks(prefix string) (lost []string) {
	eachLock(prefix, func(key []byte, _ func(*DB, []byte)) {
		if _, found := c.replicas[0].Peek(key); !found {
			lost = append(lost, string(key))
		}
	})
	return lost
}

// checkLocks replaces the cache twice, which no unused key survives under LRU.
func (c *lockCache) checkLocks(prefix string) {
	c.t.Helper()
	c.replace(2)
	if lost := c.lostLocks(prefix); len(lost) > 0 {
		c.t.Fatalf("%d locks were evicted: %v", len(lost), lost)
	}
}

func TestAdaptiveSparesLocks(t *testing.T) {
	for _, tc := range []struct {
		name, policy string
		size         int
		ttl          int64
		pages, locks string // key prefixes
		rule         Prefix
	}{
		{name: "pages", size: 2000, ttl: 3_600_000},
		{name: "volatile", policy: "volatile-adaptive", size: 2000, ttl: 3_600_000},
		{name: "small values", size: 200, ttl: lockTTL},
		{name: "values like locks", size: 80, ttl: lockTTL, locks: "lock:"},
		{name: "pages under one tag", size: 2000, ttl: lockTTL, pages: "{tag}"},
		{name: "rule for locks", size: 2000, ttl: lockTTL, locks: "app:", rule: Prefix{Name: "app:", Quota: 20_000}},
		{name: "rule for pages", size: 2000, ttl: lockTTL, pages: "app:", rule: Prefix{Name: "app:", Policy: "allkeys-adaptive"}},
		{
			name: "rule for both", policy: noEviction, size: 2000, ttl: lockTTL, pages: "app:", locks: "app:",
			rule: Prefix{Name: "app:", Policy: "allkeys-adaptive", Quota: lockCapacity * 3 / 4},
		},
	} {
		for name, o := range lockLayouts {
			t.Run(tc.name+","+name, func(t *testing.T) {
				o.Policy = tc.policy
				c := newLockCache(t, o, tc.size, tc.ttl)
				c.replicas[0].Keyspace().Hosted(layout.Durable, o.Partitions)
				if c.prefix = tc.pages; tc.rule.Name != "" {
					setPrefix(t, c.replicas[0], tc.rule)
				}
				c.replace(2)
				c.takeLocks(tc.locks)
				c.checkLocks(tc.locks)
				eachLock(tc.locks, func(key []byte, _ func(*DB, []byte)) { // renew them
					c.write(func(db *DB) { db.Expire(key, c.now()+lockTTL) })
				})
				c.checkLocks(tc.locks)
			})
		}
	}
}

func TestAdaptiveSparesLocksAfterFailover(t *testing.T) {
	for _, partitions := range []int{1, 16} {
		o := Options{Partitions: partitions}
		t.Run(fmt.Sprint("follower,", partitions), func(t *testing.T) {
			c := newLockCache(t, o, 2000, lockTTL)
			c.addReplica(o)
			c.replace(2)
			c.takeLocks("")
			c.checkLocks("")
			c.replicas = c.replicas[1:]
			c.checkLocks("")
		})
		t.Run(fmt.Sprint("restored,", partitions), func(t *testing.T) {
			c := newLockCache(t, o, 2000, lockTTL)
			ks := c.replicas[0].Keyspace()
			for p := range partitions {
				ks.BeginRestore(p, KeyAges{Oldest: rankStart - 1000, Newest: rankStart, Bytes: lockCapacity / int64(partitions)})
			}
			c.takeLocks("") // the first keys of a snapshot count as the oldest
			c.replace(1)
			for p := range partitions {
				ks.EndRestore(p)
			}
			c.replace(10)
			c.checkLocks("")
		})
	}
}

func TestNamedPoliciesDoNotSpareLocks(t *testing.T) {
	c := newLockCache(t, Options{Stripes: 8}, 2000, lockTTL)
	c.takeLocks("")
	c.checkLocks("")
	if err := c.replicas[0].Keyspace().SetPolicy("allkeys-lru"); err != nil {
		t.Fatal(err)
	}
	c.replace(2)
	if lost, all := len(c.lostLocks("")), heldLocks*len(lockStyles); lost != all {
		t.Errorf("LRU evicted %d of %d unused locks", lost, all)
	}
}

func (c *lockCache) sparedBytes() (bytes int64) {
	ks := c.replicas[0].Keyspace()
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.eachEntry(func(handle uint32) {
			if e := entry(s.heap.Bytes(handle)); s.isSpared(handle, e) {
				bytes += s.charge(e)
			}
		})
	}
	return bytes
}

func TestCacheOfLockLikeKeysBeatsLRU(t *testing.T) {
	for name, tc := range map[string]struct {
		o     Options
		quota int64
	}{"standalone": {o: Options{Stripes: 8}}, "cluster": {o: Options{Partitions: 16}}, "quota": {Options{Stripes: 1}, lockCapacity / 16}} {
		t.Run(name, func(t *testing.T) {
			run := func(policy string) (hitRatio float64, spared int64) {
				tc.o.Policy = policy
				c := newLockCache(t, tc.o, len(lockToken), lockTTL)
				if tc.quota > 0 {
					setPrefix(t, c.replicas[0], Prefix{Name: c.prefix, Quota: tc.quota})
					c.replicas[0].SetString([]byte("other"), make([]byte, lockCapacity/2), 0)
				}
				c.replace(5)
				return 100 * float64(c.hits) / float64(c.requests), c.sparedBytes()
			}
			adaptive, spared := run("allkeys-adaptive")
			lru, _ := run("allkeys-lru")
			t.Logf("adaptive %.1f %%, LRU %.1f %%, %d bytes spared", adaptive, lru, spared)
			if adaptive < lru+1 {
				t.Error("adaptive does not beat LRU by a point")
			}
			if limit := cmp.Or(tc.quota, lockCapacity) / spareShare; spared > limit {
				t.Errorf("more than %d bytes are spared", limit)
			}
		})
	}
}

func TestProtectedDataDoesNotRaiseTheSpareLimit(t *testing.T) {
	c := newLockCache(t, Options{Stripes: 8, Policy: "volatile-adaptive"}, len(lockToken), lockTTL)
	c.replicas[0].SetString([]byte("jobs"), make([]byte, lockCapacity*7/8), 0)
	c.replace(1)
	if spared, limit := c.sparedBytes(), int64(lockCapacity/8/spareShare); spared == 0 || spared > limit {
		t.Errorf("%d bytes are spared, want 1 to %d", spared, limit)
	}
}

func TestWriteWithoutTouchEndsSparing(t *testing.T) {
	c := newLockCache(t, Options{Stripes: 1}, 2000, lockTTL)
	c.takeLocks("")
	c.replace(20) // the hash passes through the main queue first
	before, db := c.sparedBytes(), c.replicas[0]
	db.Begin(c.now(), true)
	db.Item([]byte("redisson:0"))
	if c.sparedBytes() >= before {
		t.Error("a hash that can grow is still spared")
	}
}

func TestNamesLock(t *testing.T) {
	for key, want := range map[string]bool{
		"lock": true, "order:1:LOCK": true, "myLock": true, "redlock:1": true, "joblock": true, "block:1:lock": true,
		"": false, "loc": false, "block:1": false, "user:blocked": false, "pageBlock": false,
	} {
		if namesLock([]byte(key)) != want {
			t.Errorf("namesLock(%q) = %v", key, !want)
		}
	}
}

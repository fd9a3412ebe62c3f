package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	skewKeys     = 8000 // that fit if they have skewSize bytes
	skewSize     = 400
	skewCapacity = skewKeys * (skewSize + 50)
	skewSteps    = 10 * skewKeys // the second half is measured
	skewTTL      = 3_600_000     // ms; no key expires during a test
)

// A tenant is an application that shares a cache with another.
type tenant struct {
	db     int
	prefix string
}

// skewedTenants run beside the zero tenant.
var skewedTenants = []tenant{{0, "{tag}"}, {0, "prefix:"}, {1, ""}, {1, "{tag}"}}

// Each workload makes the requests of a skewed tenant in one step.
var skewedWorkloads = []struct {
	name string
	step func(c *skewCache, who tenant, i int)
}{
	{"load", func(c *skewCache, who tenant, i int) { c.write(who, i, skewSize, skewTTL) }},
	{"hot set", func(c *skewCache, who tenant, _ int) { c.read(who, c.rand.IntN(skewKeys/2), skewSize, skewTTL) }},
	{"large values", func(c *skewCache, who tenant, _ int) { c.read(who, c.popular(), 10*skewSize, skewTTL) }},
	{"varied TTLs", func(c *skewCache, who tenant, _ int) {
		c.read(who, c.popular(), skewSize, skewTTL+c.rand.Int64N(40_000)-20_000)
	}},
	{"some without TTL", func(c *skewCache, who tenant, i int) {
		c.read(who, -1-c.rand.IntN(skewKeys/4), skewSize, 0)
		c.read(who, i/4+c.rand.IntN(skewKeys/4), skewSize, skewTTL)
	}},
	{"abandoned", func(c *skewCache, who tenant, i int) {
		if i < skewSteps/4 {
			c.read(who, c.popular(), skewSize, skewTTL)
		}
	}},
}

// skewCache is a look-aside cache. If it has partitions, it evicts in steps, as the leaders of a cluster do.
type skewCache struct {
	ks          *Keyspace
	db          *DB
	rand        *rand.Rand
	zipf        *rand.Zipf
	now         int64
	reads, hits float64
	value       [10 * skewSize]byte
}

func (c *skewCache) popular() int { return int(c.zipf.Uint64()) }

func (c *skewCache) read(who tenant, id, size int, ttl int64) {
	c.reads++
	if _, found := c.db.At(who.db).Get(fmt.Append(nil, who.prefix, id)); found {
		c.hits++
	} else {
		c.write(who, id, size, ttl)
	}
}

func (c *skewCache) write(who tenant, id, size int, ttl int64) {
	if ttl > 0 {
		ttl += c.now
	}
	c.db.At(who.db).SetString(fmt.Append(nil, who.prefix, id), c.value[:size], ttl)
}

func (c *skewCache) evict() bool {
	if !c.ks.layout.Partitioned() {
		return c.ks.Evict(c.now)
	}
	c.ks.RankAt(c.now)
	coldest, most := 0, uint64(0)
	for p := range c.ks.layout.Count() {
		if cold := c.ks.Coldness(p, ""); cold > most {
			coldest, most = p, cold
		}
	}
	return c.db.EvictIn(coldest, "", skewCapacity/1024, 512, func(int, []byte) {}) > 0
}

// skewedHitRatio returns the hit ratio, in percent, of a skewed tenant and one whose reads follow Zipf's law.
func skewedHitRatio(t *testing.T, o Options, who tenant, step func(*skewCache, tenant, int)) float64 {
	t.Helper()
	o.MaxMemory = 4 * skewCapacity // Dataset is then precise enough
	c := &skewCache{rand: rand.New(rand.NewPCG(1, 0))}
	c.ks, c.db, _ = opened(t, o)
	c.zipf = rand.NewZipf(c.rand, 1.001, 1, 10*skewKeys)
	for i := range skewSteps {
		if i == skewSteps/2 {
			c.reads, c.hits = 0, 0
		}
		c.now = rankStart + int64(i)
		c.db.Begin(c.now, false)
		c.read(tenant{}, c.popular(), skewSize, skewTTL)
		step(c, who, i)
		for c.ks.Dataset() > skewCapacity {
			if !c.evict() {
				t.Fatal("the cache is full, but nothing was evicted")
			}
		}
	}
	return 100 * c.hits / c.reads
}

// Each combination is deterministic. The seed only chooses the combinations that run during the day.
func TestSkewedPartitionsStayCloseToOneNode(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector has nothing to find in a single goroutine")
	}
	var policies []string
	for _, name := range eviction.Names() {
		policies = append(policies, "allkeys-"+name, "volatile-"+name)
	}
	order := rand.New(rand.NewPCG(suite.Seed(t), 0)).Perm(len(policies) * len(skewedTenants) * len(skewedWorkloads))
	for _, n := range order[:suite.Nightly(2, len(order))] {
		policy, rest := policies[n%len(policies)], n/len(policies)
		who, w := skewedTenants[rest%len(skewedTenants)], skewedWorkloads[rest/len(skewedTenants)]
		t.Run(fmt.Sprintf("%s,%s,db%d%s", policy, w.name, who.db, who.prefix), func(t *testing.T) {
			one := skewedHitRatio(t, Options{Policy: policy, Stripes: 1}, who, w.step)
			many := skewedHitRatio(t, Options{Policy: policy, Partitions: 16}, who, w.step)
			report := t.Logf
			if many < one-1.5 {
				report = t.Errorf
			}
			report("%.1f %% on one node, %+.1f with 16 partitions", one, many-one)
		})
	}
}

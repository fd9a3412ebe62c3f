package limits

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// overhead is what the process may take beside maxmemory: binary and runtime.
const overhead = 24 << 20

// eventually waits until RSS is at or under the bound.
func eventually(t *testing.T, p *peer.Process, bound int64, what string) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for {
		n, err := p.RSS()
		if err != nil {
			t.Fatal(err)
		}
		if n <= bound {
			t.Logf("%s: RSS %.1f MiB", what, mib(n))
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("%s: RSS stays at %.1f MiB, want %.1f", what, mib(n), mib(bound))
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// TestRSSStaysWithinMaxmemoryWhateverIsWritten fills, drifts, expires and
// evicts, small values and large, and reads RSS all the while.
func TestRSSStaysWithinMaxmemoryWhateverIsWritten(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	size := suite.Rounds(1, 2) // half the memory holds half the keys
	bound := int64(size) * 32 << 20
	for _, policy := range []string{"allkeys-adaptive", "allkeys-lru", "allkeys-lfu", "volatile-ttl"}[:suite.Rounds(1, 4)] {
		t.Run(policy, func(t *testing.T) {
			p, c := harness.StartCached(t, "--maxmemory", fmt.Sprint(bound), "--maxmemory-policy", policy)
			b := watch(t, p)
			rounds := 1
			if suite.IsSoak() {
				rounds = 20
			}
			for seed := range rounds {
				fillDriftExpire(t, p, size*200_000, policy == "volatile-ttl", uint64(seed))
			}
			b.check(t, bound+overhead)
			if n, err := c.Int("DBSIZE"); err != nil || n < 1000 {
				t.Errorf("%d keys are left, %v: a cache should be full", n, err)
			}
		})
	}
}

// fillDriftExpire writes several times what fits into the memory: n keys of each size, and others.
func fillDriftExpire(t *testing.T, p *peer.Process, n int, volatile bool, seed uint64) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 1))
	ttl := func(int) time.Duration {
		if volatile {
			return time.Hour
		}
		return 0
	}
	for _, size := range []int{64, 200, 90} { // all values drift together
		harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(size), TTL: ttl}, 0, n)
	}
	filler := strings.Repeat("v", 1<<20)
	mixed := func(int) string { return filler[:int(r.ExpFloat64()*300)%(64<<10)] }
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: mixed, TTL: ttl}, n, n+n/4)
	large := func(int) string { return filler[:100<<10+r.IntN(900<<10)] }
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: large, TTL: ttl, Depth: 8}, 2*n, 2*n+n/1333)
	short := func(int) time.Duration { return time.Duration(1+r.IntN(1000)) * time.Millisecond }
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(100), TTL: short}, 3*n, 3*n+n/2)
	// Those stay: how full the cache is does not depend on how soon one looks.
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(100), TTL: ttl}, 4*n, 4*n+n/4)
}

func TestNoevictionRefusesWritesAndStaysWithinTheBound(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c := harness.StartCached(t, "--maxmemory", "32mb", "--maxmemory-policy", "noeviction")
	b := watch(t, p)
	value := strings.Repeat("v", 1000)
	refused := 0
	for i := range 60_000 {
		c.Queue("SET", peer.Keys20(i), value)
		if i%100 != 99 {
			continue
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			if _, err := c.Skip(); err != nil {
				if !strings.HasPrefix(err.Error(), "OOM ") {
					t.Fatal(err)
				}
				refused++
			}
		}
	}
	if refused == 0 {
		t.Error("60 MB of values were accepted under 32 MB")
	}
	if v := harness.Must(t, c, "GET", peer.Keys20(0)); v != value {
		t.Error("the first key is gone, though nothing may be evicted")
	}
	harness.Must(t, c, "DEL", peer.Keys20(0), peer.Keys20(1))
	b.check(t, 32<<20+overhead)
}

func TestShrinkingMaxmemoryLiveShrinksTheProcess(t *testing.T) {
	suite.Long(t)
	p, c := harness.StartCached(t, "--maxmemory", "200mb")
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(200)}, 0, 1_000_000)
	before := harness.Must(t, c, "DBSIZE").(int64)
	b := watch(t, p)
	harness.Must(t, c, "CONFIG", "SET", "maxmemory", "50mb")
	eventually(t, p, 50<<20+overhead, "shrunk to 50mb")
	if n := harness.Must(t, c, "DBSIZE").(int64); n < before/8 || n > before/2 {
		t.Errorf("%d of %d keys are left after a quarter of the memory is", n, before)
	}
	harness.Must(t, c, "CONFIG", "SET", "maxmemory", "100mb")
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(200)}, 0, 1_000_000)
	if n := harness.Must(t, c, "DBSIZE").(int64); n < before*3/8 {
		t.Errorf("%d keys after growing again to 100mb, %d fitted into 200mb", n, before)
	}
	b.check(t, 200<<20+overhead)
	eventually(t, p, 100<<20+overhead, "grown to 100mb")
}

func TestExpiredAndFlushedKeysGiveMemoryBack(t *testing.T) {
	suite.Long(t)
	const keys = 600_000
	for name, drop := range map[string]func(*testing.T, *peer.Client){
		"expiry":         func(t *testing.T, c *peer.Client) { expireAtOnce(t, c, keys) },
		"FLUSHALL":       func(t *testing.T, c *peer.Client) { harness.Must(t, c, "FLUSHALL", "SYNC") },
		"FLUSHALL ASYNC": func(t *testing.T, c *peer.Client) { harness.Must(t, c, "FLUSHALL", "ASYNC") },
	} {
		t.Run(name, func(t *testing.T) {
			p, c := harness.StartCached(t, "--maxmemory", "400mb")
			hour := func(int) time.Duration { return time.Hour }
			harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(200), TTL: hour}, 0, keys)
			full, err := p.RSS()
			if err != nil || full < 100<<20 {
				t.Fatalf("RSS of %d keys is %.1f MiB, %v", keys, mib(full), err)
			}
			b := watch(t, p)
			drop(t, c)
			if n := harness.Must(t, c, "DBSIZE").(int64); n != 0 {
				t.Errorf("%d keys are left", n)
			}
			eventually(t, p, overhead+20<<20, "after "+name)
			b.check(t, 400<<20+overhead)
		})
	}
}

// expireAtOnce gives all keys of a load the same second to end in, and waits until they
// are gone though nobody reads them.
func expireAtOnce(t *testing.T, c *peer.Client, keys int) {
	soon := time.Now().Add(3 * time.Second)
	for i := range keys {
		c.Queue("PEXPIREAT", peer.Keys20(i), strconv.FormatInt(soon.UnixMilli(), 10))
		if i%1000 < 999 {
			continue
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range 1000 {
			if n, err := c.Read(); err != nil || n != int64(1) {
				t.Fatalf("PEXPIREAT: %v, %v", n, err)
			}
		}
	}
	for end := soon.Add(30 * time.Second); harness.Must(t, c, "DBSIZE").(int64) != 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return
		}
	}
}

// TestClientsBuffersCountIntoMaxmemory lets clients hold replies they do not
// read: values give way, the process does not grow.
func TestClientsBuffersCountIntoMaxmemory(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c := harness.StartCached(t, "--maxmemory", "64mb")
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, 40_000)
	harness.Must(t, c, "SET", "big", strings.Repeat("v", 200<<10))
	b := watch(t, p)
	for range 40 {
		greedy := harness.Dial(t, p)
		for range 100 {
			greedy.Queue("GET", "big")
		}
		if err := greedy.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(2 * time.Second)
	b.check(t, 64<<20+overhead)
	if v := harness.Must(t, c, "PING"); v != "PONG" {
		t.Error(fmt.Sprint(v))
	}
}

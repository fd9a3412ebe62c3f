package operations

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// beside is what a process takes beside maxmemory: its program and its runtime.
const beside = 24 << 20

// TestTheSmallestNodeBoundsThemAll gives one node of three little memory, while it runs.
// A follower cannot refuse what is committed: writes are refused by those that lead before
// it has too much, or old keys give way. So it is, too, if they have no bound themselves.
func TestTheSmallestNodeBoundsThemAll(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const bound = 32 << 20
	r := testcluster.Run(t, options(3))
	first, small := r.Node(0).Client(t), r.Node(1).Client(t)
	figure := func(name string) int64 {
		info, err := small.Info("memory", "cluster")
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.ParseInt(info[name], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	third, err := peer.Dial(r.Node(2).ClusterAddr()) // answers MOVED for what others lead
	if err != nil {
		t.Fatal(err)
	}
	defer third.Close()
	var keys []string // led by the third: the small node has no say in them
	for i := 0; len(keys) < 600; i++ {
		key := fmt.Sprint("big:", i)
		if _, err := third.Do("GET", key); err == nil {
			keys = append(keys, key)
		} else if !strings.HasPrefix(err.Error(), "MOVED") {
			t.Fatal(err)
		}
	}
	value := strings.Repeat("x", 100<<10)
	for _, own := range []string{"268435456", "0"}[:suite.Rounds(1, 2)] {
		for _, policy := range []string{"noeviction", "allkeys-lru"} {
			t.Run(own+" "+policy, func(t *testing.T) {
				must(t, small, "CONFIG", "SET", "maxmemory", fmt.Sprint(bound))
				must(t, first, "CONFIG", "SET", "maxmemory", own, "maxmemory-policy", policy)
				must(t, r.Node(2).Client(t), "CONFIG", "SET", "maxmemory", own)
				for end := time.Now().Add(5 * time.Second); figure("used_memory") > bound/2 && time.Now().Before(end); {
					time.Sleep(10 * time.Millisecond) // what was flushed goes
				}
				time.Sleep(250 * time.Millisecond) // and the others hear of it
				var refused error
				used, rss := int64(0), int64(0)
				refusals := 0
				for i := 0; i < len(keys) && refusals < 20; i++ { // more than twice what there is room for
					if _, err := first.Do("SET", keys[i], value); err != nil {
						refused = err
						refusals++
					}
					if i%5 == 0 || refused != nil {
						used, rss = max(used, figure("used_memory")), max(rss, figure("used_memory_rss"))
					}
					if refusals == 1 && used < bound*7/8 {
						t.Errorf("%v, with %d bytes used of %d", refused, used, bound)
					}
				}
				if evicts := policy != "noeviction"; evicts && refused != nil || !evicts && (refusals < 20 || !strings.HasPrefix(refused.Error(), "OOM")) {
					t.Errorf("a node has no more room: %v", refused)
				}
				if kept, err := first.Int("DBSIZE"); err != nil || kept < 100 {
					t.Errorf("%d values of 100 KB are kept in %d bytes, %v", kept, bound, err)
				}
				if policy == "noeviction" { // what is deleted makes room at once
					must(t, first, append([]string{"DEL"}, keys[:30]...)...)
					must(t, first, "SET", keys[0], value)
				}
				if log := figure("cached_cluster_log_bound_bytes"); log != bound/16 {
					t.Errorf("the logs may hold %d bytes", log)
				}
				if used > bound || rss > bound+beside {
					t.Errorf("%d bytes are used, %d resident, where the bound is %d", used, rss, bound)
				}
				t.Logf("%.1f MB are used, and %.1f resident", float64(used)/(1<<20), float64(rss)/(1<<20))
				must(t, first, "FLUSHALL")
			})
		}
	}
}

func must(t *testing.T, c *peer.Client, args ...string) {
	t.Helper()
	if _, err := c.Do(args...); err != nil {
		t.Fatalf("%.200v: %v", args, err)
	}
}

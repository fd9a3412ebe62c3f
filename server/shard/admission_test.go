package shard_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

const (
	fullMemory = 16 << 20
	fillValue  = 10_000
)

// withFullCluster runs a test on three nodes whose memory is filled with the keys old0, old1 and so on.
func withFullCluster(t *testing.T, policy string, test func(t *testing.T, f *fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 200*time.Microsecond)
		for _, n := range f.nodes {
			if err := n.ks.SetPolicy(policy); err != nil {
				t.Fatal(err)
			}
			n.ks.SetMaxMemory(fullMemory)
		}
		time.Sleep(time.Second)
		f.write("old", fullMemory)
		test(t, f)
	})
}

// write sets keys with a prefix until their values add up to bytes, or until a write is refused.
// It returns how many keys were not set.
func (f *fake) write(prefix string, bytes int) (refused int) {
	c, value := f.client(0), strings.Repeat("v", fillValue)
	for i := range bytes / fillValue {
		if c.do("SET", fmt.Sprint(prefix, i), value) != "+OK" {
			refused = bytes/fillValue - i
			break
		}
	}
	time.Sleep(time.Second)
	return refused
}

// present returns how many of the keys from write still exist.
func (f *fake) present(prefix string, bytes int) (n int) {
	c := f.client(0)
	for i := range bytes / fillValue {
		if c.do("EXISTS", fmt.Sprint(prefix, i)) == ":1" {
			n++
		}
	}
	return n
}

func (f *fake) evictedBytes() int64 { return f.nodes[0].ks.Stats().Evicted * fillValue }

func (f *fake) checkWithinMaxMemory(t *testing.T) {
	t.Helper()
	for _, n := range f.nodes {
		if over := n.ks.Over(); over > 0 {
			t.Errorf("%s is %d bytes over maxmemory", n.id, over)
		}
	}
}

// tagLedBy returns a hash tag whose partition a node leads.
func (f *fake) tagLedBy(n int) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); f.leader(layout.New(parts).Of([]byte(tag))) == f.nodes[n] {
			return tag
		}
	}
}

func TestNewKeysOfOneTagEvictOldKeysOfOtherLeaders(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-adaptive"} {
		withFullCluster(t, policy, func(t *testing.T, f *fake) {
			f.write("{t}", fullMemory/2)
			if got, all := f.present("{t}", fullMemory/2), fullMemory/2/fillValue; got < all*95/100 {
				t.Errorf("%s: %d of the %d newest keys are left", policy, got, all)
			}
			f.checkWithinMaxMemory(t)
		})
	}
}

func TestConcurrentLargeWritesEvictOnlyWhatTheyNeed(t *testing.T) {
	withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
		const size = fullMemory / 8
		before := f.evictedBytes()
		var writers sync.WaitGroup
		for i := range f.nodes {
			writers.Go(func() {
				if got := f.client(i).do("SET", f.tagLedBy(i), strings.Repeat("v", size)); got != "+OK" {
					t.Errorf("SET on node %d: %s", i, got)
				}
				f.checkWithinMaxMemory(t)
			})
		}
		writers.Wait()
		time.Sleep(time.Second)
		if evicted := f.evictedBytes() - before; evicted > 3*size*9/8 {
			t.Errorf("%d bytes were evicted for %d", evicted, 3*size)
		}
	})
}

func TestWriteThatCannotFitIsRefusedImmediatelyAndEvictsNothing(t *testing.T) {
	for policy, size := range map[string]int{"allkeys-lru": fullMemory * 3 / 4, "volatile-lru": fullMemory / 8} {
		withFullCluster(t, policy, func(t *testing.T, f *fake) {
			for i := range 100 {
				f.client(0).do("EXPIRE", fmt.Sprint("old", i), "1000")
			}
			time.Sleep(time.Second)
			before, begun := f.evictedBytes(), time.Now()
			got := f.client(1).do("SET", "large", strings.Repeat("v", size))
			if !strings.HasPrefix(got, "-OOM") || !strings.Contains(got, "raise maxmemory") || time.Since(begun) > 10*time.Millisecond {
				t.Errorf("%s: %q after %s of virtual time", policy, got, time.Since(begun))
			}
			time.Sleep(time.Second)
			if evicted := f.evictedBytes() - before; evicted != 0 {
				t.Errorf("%s: %d bytes were evicted", policy, evicted)
			}
		})
	}
}

func TestWritesContinueWhileTheColdestLeaderCannotEvict(t *testing.T) {
	for name, fault := range map[string]func(*node){
		"it receives no reports": func(n *node) { n.hung.Store(true) },
		"its log is full":        func(n *node) { n.full.Store(true) },
	} {
		withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
			fault(f.nodes[2])
			if refused := f.write(f.tagLedBy(0), fullMemory/4); refused > 0 {
				t.Errorf("%s: %d writes were refused", name, refused)
			}
			f.checkWithinMaxMemory(t)
		})
	}
}

func TestDeletionAtAnotherLeaderMakesRoomImmediately(t *testing.T) {
	withFullCluster(t, "noeviction", func(t *testing.T, f *fake) {
		c, key, value := f.client(0), f.tagLedBy(0), strings.Repeat("v", 2*fillValue)
		if got := c.do("SET", key, value); !strings.HasPrefix(got, "-OOM") {
			t.Fatalf("SET on a full cluster: %s", got)
		}
		for i, left := 0, 6; left > 0; i++ {
			if old := fmt.Sprint("old", i); f.leader(layout.New(parts).Of([]byte(old))) == f.nodes[1] {
				c.do("DEL", old)
				left--
			}
		}
		if got := c.do("SET", key, value); got != "+OK" {
			t.Errorf("SET after DEL: %s", got)
		}
	})
}

func TestOneQueueCanUseItsWholeQuota(t *testing.T) {
	withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
		c := f.client(1)
		for prefix, quota := range map[string]string{"bytes:": "1mb", "percent:": "6%"} {
			c.do("PREFIX", "SET", prefix, "QUOTA", quota, "POLICY", "noeviction")
			for i := 0; i < 1000 && c.do("RPUSH", prefix+"jobs", strings.Repeat("v", 4000))[0] == ':'; i++ {
			}
		}
		for _, u := range c.n.ks.PrefixUses() {
			if u.Bytes < u.Quota*99/100 || u.Bytes > u.Quota || u.Quota < 1e6 {
				t.Errorf("%s holds %d bytes of its quota of %d", u.Name, u.Bytes, u.Quota)
			}
		}
	})
}

func TestFullClusterEvictsOnlyWhatItMust(t *testing.T) {
	withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
		time.Sleep(time.Second)
		if refused := f.write("new", fullMemory/2); refused > 0 {
			t.Errorf("%d writes were refused", refused)
		}
		f.checkWithinMaxMemory(t)
		if held := f.nodes[0].ks.Dataset(); held < fullMemory*9/10 {
			t.Errorf("only %d bytes are left", held)
		}
	})
}

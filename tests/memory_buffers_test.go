package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// startFull starts a standalone node and fills it. kept returns the percentage of those keys that is left.
func startFull(t *testing.T, mb int) (p *peer.Process, c *peer.Client, kept func() int64) {
	p, c = startCached(t, "--maxmemory", fmt.Sprint(mb, "mb"))
	mustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, mb*1100)
	before := must(t, c, "DBSIZE").(int64)
	return p, c, func() int64 { return 100 * must(t, c, "DBSIZE").(int64) / before }
}

func TestOversizedValueGetsErrorAndEvictsNothing(t *testing.T) {
	t.Parallel()
	p, c := startCached(t, "--maxmemory", "32mb")
	mustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, 24_000)
	for _, size := range []int{16 << 20, 40 << 20} {
		_, err := c.Do("SET", "big", strings.Repeat("v", size))
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "OOM ") || !strings.Contains(text, "'maxmemory' 33554432") {
			t.Errorf("SET of %d bytes: %v", size, err)
		}
	}
	if n := must(t, c, "DBSIZE"); n != int64(24_000) {
		t.Errorf("%d of 24000 keys are left", n)
	}
	must(t, c, "SET", "big", strings.Repeat("v", 15<<20))
}

func TestStalledSubscriberDisplacesLessThanAQuarter(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c, kept := startFull(t, 128)
	must(t, dial(t, p), "SUBSCRIBE", "ch")
	message := strings.Repeat("m", 10_000)
	for range 80 {
		for range 50 {
			must(t, c, "PUBLISH", "ch", message)
		}
		time.Sleep(50 * time.Millisecond) // at most 10 MB per second
	}
	if n := kept(); n < 75 {
		t.Errorf("%d %% of the keys are left, want 75 %%", n)
	}
}

package store

import (
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/value"
)

// Whatever was in a collection, it is freed in steps that leave nothing, none of which
// holds the lock for long (judged by `make soak`).
func TestALargeCollectionIsFreedInShortSteps(t *testing.T) {
	suite.Extended(t)
	if testing.Short() {
		t.Skip("fills a million elements")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	l := &longest{t, map[string][]int64{}}
	c := newCollections(t, Options{Stripes: 1})
	for round := range suite.Rounds(2, 8) { // so that there are more steps than outliers
		members := 50_000
		if round == 0 {
			members = suite.Rounds(200_000, 1_000_000)
		}
		for i := range members {
			s := value.OpenSet(c.open("set", Set), &wide)
			s.Add(strconv.AppendInt([]byte("member:"), int64(i), 10))
		}
		long := make([]byte, 300<<10)
		for i := range 2000 {
			h := value.OpenHash(c.open("hash", Hash), &wide)
			size := 600 + i%7*2000 // blocks and runs
			if i%100 == 0 {
				size = len(long)
			}
			h.Set(strconv.AppendInt(nil, int64(i), 10), long[:size], c.now+1)
		}
		for _, key := range []string{"set", "hash"} {
			l.time("Delete a large collection", func() { c.db.Delete([]byte(key)) })
		}
		for more := true; more; {
			more = false
			l.time("free its chunks, compact", func() { more = c.ks.stripes[0].maintain() })
			l.time("release its runs", func() { more = c.ks.arena.Release(releaseStep) || more })
		}
	}
	l.report()
	c.gone()
}

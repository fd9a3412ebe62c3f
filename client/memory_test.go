package client_test

import (
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestABlockedCallTakesLessThan600KB(t *testing.T) {
	if suite.RunsAlone(t) {
		return
	}
	const calls = 40
	c, ctx := cachetest.NewServer(t).Client(), timeout(t)
	before := liveHeap()
	var blocked sync.WaitGroup
	for range calls {
		blocked.Go(func() {
			if _, err := c.Do(ctx, "BLPOP", "jobs", 0); err != nil {
				t.Error(err)
			}
		})
	}
	for info := ""; !strings.Contains(info, "blocked_clients:"+strconv.Itoa(calls)); time.Sleep(time.Millisecond) {
		v, err := c.Do(ctx, "INFO", "clients")
		must(t, err)
		info, err = v.Text()
		must(t, err)
	}
	if each := (liveHeap() - before) / calls; each > 600_000 {
		t.Errorf("%d bytes a call", each)
	}
	for range calls {
		_, err := c.Do(ctx, "RPUSH", "jobs", "job")
		must(t, err)
	}
	blocked.Wait()
}

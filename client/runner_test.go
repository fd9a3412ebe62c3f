package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestRunnersAreReusedAndEndWhenIdle(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		k, _ := stallingCache(t, isLoad, 0, Policy{TTL: time.Minute})
		for range 10 {
			k.c.workOnRunner(func() { time.Sleep(time.Millisecond) })
		}
		for range 12 {
			time.Sleep(runnerIdle * 3 / 11)
			k.c.workOnRunner(func() {})
		}
		synctest.Wait()
		k.c.runners.mu.Lock()
		if idle := len(k.c.runners.idle); idle != 1 {
			t.Errorf("%d runners are left for one caller", idle)
		}
		k.c.runners.mu.Unlock()
		k.c.workers.Wait() // deadlocks if the last runner stays
	})
}

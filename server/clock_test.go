package server

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestALoneNodeRecoversFromClockSteps(t *testing.T) {
	suite.Long(t)
	for name, args := range map[string][]string{"standalone": nil, "cluster": {"--cluster-enabled", "yes"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var ahead atomic.Int64
			wall := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			srv := buildWith(t, Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true, WallClock: wall}, args...)
			if err := srv.Listen(); err != nil {
				t.Fatal(err)
			}
			if err := srv.OpenCluster(); err != nil {
				t.Fatal(err)
			}
			c := dial(t, srv)
			servertest.Eventually(t, "the node takes writes", func() bool { return c.Text("SET plain v") == "OK" })
			step := func(to time.Duration) {
				ahead.Store(int64(to))
				servertest.Eventually(t, "EXAT follows the wall clock", func() bool {
					c.Do(fmt.Sprint("SET token v EXAT ", wall().Unix()+300))
					ttl := c.Do("TTL token").Int
					return 200 < ttl && ttl <= 300
				})
				c.Expect("SET lock v PX 20", "OK")
				servertest.Eventually(t, "the lock expires", func() bool { return c.Do("EXISTS lock").Int == 0 })
			}
			c.Expect("SET {token}expired v EX 1800", "OK")
			ahead.Store(int64(24 * time.Hour))
			c.Expect("SET {token}session v EX 1800", "OK") // before the node has noticed the step
			step(24 * time.Hour)
			for _, to := range []time.Duration{0, time.Hour} {
				step(to)
				c.Expect("EXISTS {token}expired", "(integer) 0", "EXISTS plain", "(integer) 1")
				if ttl := c.Do("TTL {token}session").Int; ttl < 1500 || ttl > 1800 {
					t.Errorf("with the clock ahead by %s, the session's TTL is %d", to, ttl)
				}
			}
			ahead.Store(int64(72 * time.Hour)) // further than the clock was set back
			c.Expect("SET {token}session v EX 1800", "OK")
			step(72 * time.Hour)
			c.Expect("EXISTS {token}session", "(integer) 1")
			seconds, _ := strconv.ParseInt(string(c.Do("TIME").Elems[0].Str), 10, 64)
			if off := wall().Sub(time.Unix(seconds, 0)); off.Abs() > time.Minute {
				t.Errorf("TIME is behind the wall clock by %s", off)
			}
		})
	}
}

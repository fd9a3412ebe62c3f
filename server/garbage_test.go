package server

import (
	"fmt"
	"strings"
	"testing"
)

// Cron does not run in this test, so only the writer can free the garbage.
func TestRefillUsesGarbageBeforeLiveKeys(t *testing.T) {
	const fill = `EVAL "local s = string.rep('x', 1000) for i = 1, 6000 do redis.call(%s, i, s) end return 1" 0`
	for _, policy := range []string{"allkeys-lru", "volatile-ttl", "noeviction"} {
		for remove, write := range map[string]string{"FLUSHDB": "'SET'", "UNLINK hash": "'HSET', 'hash'"} {
			t.Run(policy+"/"+remove, func(t *testing.T) {
				srv := startIsolated(t, "--maxmemory", "10mb", "--maxmemory-policy", policy)
				c := dial(t, srv)
				c.Do("SELECT 1")
				c.Expect(`EVAL "for i = 1, 2000 do redis.call('SETEX', i, 3600, i) end return 1" 0`, "(integer) 1",
					"SELECT 0", "OK", fmt.Sprintf(fill, write), "(integer) 1")
				c.Do(remove)
				for i := range 70 {
					c.Expect(fmt.Sprintf("SETRANGE page%d 99999 x", i), "(integer) 100000")
				}
				c.Expect("DBSIZE", "(integer) 70", "SELECT 1", "OK", "DBSIZE", "(integer) 2000")
				if n := srv.ks.Resident(); n > 12<<20 {
					t.Errorf("%d bytes are resident", n)
				}
			})
		}
	}
}

func TestQuotaReusesFlushedKeysBeforeLiveKeys(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "noeviction"} {
		c := dial(t, startIsolated(t))
		c.Expect("PREFIX SET page: QUOTA 3000000 POLICY "+policy, "OK", "SELECT 1", "OK",
			`EVAL "for i = 1, 2000 do redis.call('SET', 'page:' .. i, i) end return 1" 0`, "(integer) 1", "SELECT 0", "OK")
		grow, write := "SETRANGE page:%d 99999 x", "APPEND page:%d "+strings.Repeat("x", 100_000)
		for _, line := range []string{write, write, grow, callArguments + write} {
			for i := range 25 {
				c.Expect(fmt.Sprintf(line, i), "(integer) 100000")
			}
			c.Expect("DBSIZE", "(integer) 25", "FLUSHDB ASYNC", "OK")
		}
		c.Expect("SELECT 1", "OK", "DBSIZE", "(integer) 2000")
	}
}

package session_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// ttlWrites each give the key $k a TTL of ten minutes.
var ttlWrites = []string{
	"SET $k v EX 600",
	"SET $k v NX PX 600000",
	"SETEX $k 600 v",
	"SET $k v; EXPIRE $k 600",
	"SET $k v; GETEX $k EX 600",
	"MSETEX 2 $k v other$k v NX EX 600",
	"INCREX $k EX 600",
	"HSET $k f v; HEXPIRE $k 600 FIELDS 1 f",
	"HSET $k f v; HEXPIRE $k 600 FIELDS 1 f NX",
	"HSETEX $k EX 600 FIELDS 1 f v",
	"LEASEFILL $k * VALUE v EX 600 JITTER 10",
	"MULTI; SET $k v EX 600; EXEC",
	"MULTI; SET other$k v; SET $k v EX 600; EXEC",
	"SET other$k v EX 600; RENAME other$k $k",
	`SET $k v; EVAL "redis.call('restore', KEYS[1], 600000, redis.call('dump', KEYS[1]), 'replace')" 1 $k`,
}

func TestForwardStepShortensNoNewTTLAndABriefOneExpiresNothing(t *testing.T) {
	suite.Long(t)
	for _, partitions := range []string{"standalone", "auto", "16"} {
		t.Run(partitions, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, args := 1, []string{"--appendonly", "yes"}
				if partitions != "standalone" {
					nodes, args = 3, append(args, "--partitions", partitions)
				}
				var ahead atomic.Int64
				v := newVirtual(t, nodes, args...)
				v.adjust = func(_ int, o *Options) {
					o.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
				}
				v.start()
				defer v.close()
				checkBriefSteps(v.clients[nodes-1], &ahead)
				checkLastingStep(v, &ahead)
			})
		})
	}
}

func checkBriefSteps(c *client, ahead *atomic.Int64) {
	c.Expect("SET session v EX 1800", "OK")
	for _, lasts := range []time.Duration{50 * time.Millisecond, 3 * time.Second} {
		ahead.Store(int64(time.Hour))
		c.Expect("SET during v EX 60", "OK")
		time.Sleep(lasts)
		ahead.Store(0)
		c.Expect("SET after v EX 5", "OK")
		time.Sleep(7 * time.Second)
		c.Expect("EXISTS session during", "(integer) 2", "EXISTS after", "(integer) 0")
	}
}

func checkLastingStep(v *virtualNodes, ahead *atomic.Int64) {
	c := v.clients[0]
	ahead.Store(int64(time.Hour))
	for i, lines := range append([]string{"LEASE claimed FOR 60000; LEASEHOLD 60000 held"}, ttlWrites...) {
		for line := range strings.SplitSeq(strings.ReplaceAll(lines, "$k", fmt.Sprint("k", i-1)), "; ") {
			if r := c.Do(line); r.Kind == protocol.ErrorKind {
				v.t.Fatalf("%s: %s", line, r.Str)
			}
		}
	}
	c.Expect("SET deleted v", "OK", "EXPIRE deleted 0", "(integer) 1", "EXISTS deleted", "(integer) 0")
	time.Sleep(7 * time.Second)
	if got := flatten(c.Do("LEASE claimed WAIT 1")); got != "-" { // the wait times out
		v.t.Errorf("LEASE of a claimed key replied %q", got)
	}
	check := func(when string) {
		c := v.clients[0]
		c.Expect("EXISTS session", "(integer) 0")
		if got := flatten(c.Do("LEASE held WAIT 1")); !strings.HasPrefix(got, "bypass") {
			v.t.Errorf("%s, LEASE of a held key replied %q", when, got)
		}
		for i, lines := range ttlWrites {
			ttl := c.Do(fmt.Sprint("TTL k", i)).Int
			if ttl == -1 {
				ttl = c.Do(fmt.Sprint("HTTL k", i, " FIELDS 1 f")).Elems[0].Int
			}
			if ttl < 480 || ttl > 600 {
				v.t.Errorf("%s, the TTL of %q is %d", when, lines, ttl)
			}
		}
	}
	check("after the step")
	v.restart()
	check("after replaying the log")
}

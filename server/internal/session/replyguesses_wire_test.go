package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// waitsAtFullLanes sends a request to the first node while its reply lanes are full, and reports whether it waited.
func waitsAtFullLanes(v *virtualNodes, request string) bool {
	const full = 100 * time.Millisecond
	release := servertest.FillReplyLane(v.servers[0].Keyspace.Reservations())
	defer release()
	defer time.AfterFunc(full, release).Stop()

	began := time.Now()
	v.clients[0].Do(request)
	return time.Since(began) >= full
}

func TestScriptWithShortRepliesWaitsOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 1, "--maxmemory", "16mb")
		defer v.close()
		v.clients[0].Do("SET k " + strings.Repeat("x", 60_000))

		const script = `EVAL "return redis.call('STRLEN', KEYS[1])" 1 k`
		if !waitsAtFullLanes(v, script) {
			t.Error("the first script on a large key did not wait")
		}
		if waitsAtFullLanes(v, script) {
			t.Error("the script waited again after a short reply")
		}
	})
}

func TestRepeatedLargeReplySavesARoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 5 * time.Millisecond
		v := newVirtual(t, 2, "--maxmemory", "128mb", "--partitions", "1")
		v.network = sim.New(sim.Options{MinDelay: delay})
		v.start()
		defer v.close()
		v.clients[0].Do("RPUSH k " + strings.Repeat("x", 200_000))

		// One of the two clients is not on the leader.
		rotate := func() time.Duration {
			began := time.Now()
			for _, c := range v.clients {
				c.Do("RPOPLPUSH k k")
			}
			return time.Since(began)
		}
		if first, second := rotate(), rotate(); first-second < delay {
			t.Errorf("the first replies took %v, and the next ones %v", first, second)
		}
	})
}

func TestScriptWithUndeclaredKeysWaitsBehindTheLatestReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 1, "--maxmemory", "128mb")
		defer v.close()

		// This reply fills only the largest lane, which the least guess would not enter.
		const unsent = 100 * time.Millisecond
		latest := v.servers[0].Keyspace.Reservations().NewReplyTurn(64 << 20)
		latest.Take()
		time.AfterFunc(unsent, latest.Release)

		began := time.Now()
		v.clients[0].Do(`EVAL "return redis.call('GET', ARGV[1])" 0 k`)
		if waited := time.Since(began); waited < unsent {
			t.Errorf("the script waited for only %v", waited)
		}
	})
}

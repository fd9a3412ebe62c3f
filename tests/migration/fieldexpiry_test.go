//go:build unix

package migration

import (
	"bytes"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestHashFieldSurvivesDelayedRenewal(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startRedis(t, newerServer(t, "Redis8")), startCluster(t).Node(0).Addr()
	source, target := dial(t, from), dial(t, to)
	m := migrate(t, from, to, patient)
	m.await("caught up")

	keys := []string{"idle", "busy"}
	must(t, m.cmd.Process.Signal(syscall.SIGSTOP))
	for _, key := range keys {
		source.do("EVAL", `redis.call('HSETEX', KEYS[1], 'PX', 100, 'FIELDS', 2, 'renewed', 41, 'expired', 1)
			redis.call('EXPIRE', KEYS[1], 2000)
			redis.call('HINCRBY', KEYS[1], 'renewed', 1)
			redis.call('HEXPIRE', KEYS[1], 1000, 'FIELDS', 1, 'renewed')`, "1", key)
	}
	time.Sleep(200 * time.Millisecond)
	must(t, m.cmd.Process.Signal(syscall.SIGCONT))

	// The busy hash changes until the source is fenced.
	writer, acknowledged := dial(t, from), make(chan int, 1)
	writer.run("HSET busy count 0")
	go func() {
		for n := 0; ; n++ {
			if _, err := writer.Do("HINCRBY", "busy", "count", "1"); err != nil {
				acknowledged <- n
				return
			}
		}
	}()
	m.cutOver()
	target.expect("HGET busy count", strconv.Itoa(<-acknowledged))
	for _, key := range keys {
		target.expect("HGET "+key+" renewed", "42")
		for _, line := range []string{"HPEXPIRETIME " + key + " FIELDS 2 renewed expired", "PEXPIRETIME " + key} {
			target.expect(line, source.run("%s", line))
		}
	}
}

func TestThePauseRechecksOnlyHashesWithExpiredFields(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, newerServer(t, "Redis8")), startStandalone(t)
	source, writer := dial(t, from), dial(t, from)
	keys := []string{"plain", "distant", "expired"}
	for _, key := range keys {
		source.run("HSET %s count 0 timed v", key)
	}
	source.run("HEXPIRE distant 100000 FIELDS 1 timed")
	var paused atomic.Bool
	var read sync.Map // the keys that were read during the pause
	m := migrate(t, intercept(t, from, func(request []byte) {
		if bytes.Contains(request, []byte("\nPAUSE\r")) && !paused.Swap(true) {
			writer.expect("HPEXPIRE expired 100 FIELDS 1 timed", "[1]")
			for _, key := range keys {
				writer.expect("HINCRBY "+key+" count 1", "1")
			}
		}
		for _, key := range keys {
			if paused.Load() && bytes.Contains(request, []byte("\n"+key+"\r")) {
				read.Store(key, true)
			}
		}
	}), to, "--cutover", patient)
	m.exits(0, "Cutover complete")
	for _, key := range keys {
		if _, got := read.Load(key); got != (key == "expired") {
			t.Errorf("the hash %q was read during the pause: %v", key, got)
		}
		dial(t, to).expect("HGET "+key+" count", "1")
	}
}

//go:build unix

package migration

import (
	"bytes"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// intercept returns the address of a proxy for addr. The proxy passes each request to inspect, which
// may delay it or change it in place.
func intercept(t *testing.T, addr string, inspect observer) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(conn, addr, inspect)
		}
	}()
	return listener.Addr().String()
}

// overwrite replaces the first occurrence of old with a text of the same length.
func overwrite(request []byte, old, text string) {
	if i := bytes.Index(request, []byte(old)); i >= 0 {
		copy(request[i:], text)
	}
}

// expectSame checks that commands have the same replies on both sides.
func expectSame(source, target client, commands ...string) {
	source.t.Helper()
	for _, command := range commands {
		target.expect(command, source.run("%s", command))
	}
}

func TestKeysThatDifferAreCopiedAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("MSET changed v missing v same v ttl v")
	source.run("RPUSH order a b")
	m := migrate(t, from, to, "--flush-target", patient) // which permits deleting the extra key
	m.await("caught up")
	for _, line := range []string{"SET changed w", "SET extra v", "DEL missing", "LMOVE order order LEFT RIGHT", "EXPIRE ttl 1000"} {
		target.run("%s", line)
	}
	m.request("cutover")
	m.await("Cutover complete")
	m.exits(0, "\n5 keys were copied again")
	expectSame(source, target, "MGET changed missing same extra", "LRANGE order 0 -1", "TTL ttl")
}

func TestAKeyThatStillDiffersIsSkippedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source := dial(t, from)
	source.run("MSET damaged v plain v")
	damaging := intercept(t, to, func(request []byte) { overwrite(request, "DUMP\r\n$7\r\ndamaged", "DUMP\r\n$7\r\nmissing") })
	migrate(t, from, damaging, "--cutover", patient).exits(1, `keys: "damaged" in database 0.`)
	source.expect("SET plain w", "OK")

	migrate(t, from, damaging, "--cutover", "--skip-unsupported", "--flush-target", patient).exits(0, `Skipping key "damaged"`)
	dial(t, to).expect("KEYS *", "[plain]")
}

func TestRoundingDifferencesAreCopiedAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source := dial(t, from)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	for i := range 200 {
		source.run("GEOADD places %f %f %d", float64(i)*0.37, float64(i)*0.29, i)
	}
	source.run("GEOSEARCHSTORE near places FROMLONLAT 15 37 BYRADIUS 20000 km STOREDIST")
	m.cutOver()
	target := dial(t, to)
	for i := range 200 {
		want, _ := strconv.ParseFloat(source.run("ZSCORE near %d", i), 64)
		if got, err := strconv.ParseFloat(target.run("ZSCORE near %d", i), 64); err != nil || got != want {
			t.Errorf("the distance of %d is %v, want %v (%v)", i, got, want, err)
		}
	}
}

func TestARejectedSnapshotValueIsCopiedAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source := dial(t, from)
	source.run("RPUSH list a b")
	var rejected atomic.Bool
	rejecting := intercept(t, to, func(request []byte) {
		if bytes.Contains(request, []byte("RESTORE\r\n$4\r\nlist")) && !rejected.Swap(true) {
			overwrite(request, "ABSTTL", "BROKEN")
		}
	})
	migrate(t, from, rejecting, "--cutover", patient).exits(0, "1 keys were copied again")
	expectSame(source, dial(t, to), "LRANGE list 0 -1")
}

// No comparison runs in this test, so the replayer alone has to find the keys.
func TestKeysDerivedFromARejectedWriteAreCopiedAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	target.run("SET first wrong-type")
	for _, line := range []string{"MULTI", "SADD first a b", "COPY first second", "RENAME second third", "MOVE third 1", "SWAPDB 1 2", "SUNIONSTORE union first", "EXEC"} {
		source.run("%s", line)
	}
	reaches := func(command string) func() bool {
		return func() bool { return target.run("%s", command) == "set" }
	}
	await(t, "the rejected key", reaches("TYPE first"))
	await(t, "the union", reaches("TYPE union"))
	target.run("SELECT 2")
	await(t, "the moved key", reaches("TYPE third"))
	target.expect("SCARD third", "2")
}

func TestKeysOfACommandThatTheTargetLacksAreCopiedAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, newerServer(t, "Redis8")), startRedis(t, systemRedis(t))
	source, target := dial(t, from), dial(t, to)
	for _, line := range []string{"XADD s 1 f v", "XADD s 2 f v", "XADD s 3 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"} {
		source.run("%s", line)
	}
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source.run("XTRIM s MAXLEN 1 DELREF")
	await(t, "the trimmed stream", func() bool { return target.run("XLEN s") == "1" })
	m.cutOver()
	expectSame(source, target, "XRANGE s - +", "XPENDING s g")
}

// The source knows BITOP and SWAPDB only under other names, which it also replicates.
func TestAnUnknownCommandIsRepairedOnlyIfItHasKeys(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--rename-command", "BITOP", "COMBINE", "--rename-command", "SWAPDB", "EXCHANGE"), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("MSET a 1 b 2")
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source.run("COMBINE OR result a b")
	await(t, "the result", func() bool { return target.run("EXISTS result") == "1" })
	target.expect("GET result", "3")
	source.run("EXCHANGE 0 1")
	m.exits(1, "the target rejected EXCHANGE")
}

// The list grows before every DUMP, and a writer appends to it all the time.
func TestAConstantlyChangingKeyIsCopiedExactly(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{ // order: the subtests are independent
		"redis":  func(t *testing.T) string { return startRedis(t, systemRedis(t)) },
		"cached": func(t *testing.T) string { return startStandalone(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := start(t), startStandalone(t)
			source, target, writer := dial(t, from), dial(t, to), dial(t, from)
			var mu sync.Mutex // guards writer and pushed
			var pushed int
			push := func() {
				mu.Lock()
				defer mu.Unlock()
				pushed++
				writer.Do("RPUSH", "hot", strconv.Itoa(pushed)) //nolint:errcheck // the lists are compared
			}
			var stopped atomic.Bool
			dumped := make(chan struct{}, 1)
			m := migrate(t, intercept(t, from, func(request []byte) {
				if bytes.Contains(request, []byte("DUMP\r\n$3\r\nhot")) && !stopped.Load() {
					push()
					select {
					case dumped <- struct{}{}:
					default:
					}
				}
			}), to, patient)
			m.await("caught up")
			target.run("SET hot wrong-type")
			push()
			var writing sync.WaitGroup
			writing.Go(func() {
				for i := 0; i < 20_000 && !stopped.Load(); i++ {
					push()
				}
			})
			if name == "redis" {
				await(t, "the second copy", func() bool { return target.run("TYPE hot") == "list" })
			} else { // the copy succeeds only when the writers have stopped
				await(t, "a DUMP", func() bool { return len(dumped) > 0 })
			}
			stopped.Store(true)
			writing.Wait()

			// Compare before the cutover, whose own comparison would repair an inexact copy.
			source.run("RPUSH hot last")
			await(t, "the last element", func() bool {
				last, err := target.Do("LINDEX", "hot", "-1")
				return err == nil && last == "last"
			})
			expectSame(source, target, "LLEN hot", "LRANGE hot 0 -1")
			m.request("cutover")
			m.exits(0, "1 keys were copied again")
		})
	}
}

// Two lists exchange elements until the source is fenced, so each keeps making the other stale.
func TestStaleKeysOfABusyClusterAreCopiedByTheCutover(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startCluster(t).Node(0).Addr(), startRedis(t, systemRedis(t))
	source, target, writer := dial(t, from), dial(t, to), dial(t, from)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	target.run("SET {hot}a wrong-type")
	source.run("RPUSH {hot}a first")
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := range 20_000 {
			script := "redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT')"
			if _, err := writer.Do("EVAL", script, "2", "{hot}a", "{hot}b", strconv.Itoa(i)); err != nil {
				return
			}
		}
	})
	m.cutOver()
	writing.Wait()
	expectSame(source, target, "LRANGE {hot}a 0 -1", "LRANGE {hot}b 0 -1")
}

package session_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// TestShardedClusterAnswersAsOneServer has five nodes, so that each lacks some partitions.
func TestShardedClusterAnswersAsOneServer(t *testing.T) {
	if servertest.UnderRace {
		t.Skip("too slow under the race detector")
	}
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 5, "16")
		defer g.close()
		defer g.kill()
		g.order, g.keys = []int{0, 1, 2, 3, 4}, strings.NewReplacer()
		g.await("a healthy cluster", g.healthy)
		g.dial(0).await("PREFIX SETDB 1 POLICY allkeys-adaptive", "OK")

		pipelinesShareRoundTrips(g)
		g.network.Set(sim.Options{Seed: 1, MinDelay: linkDelay / 10, MaxDelay: 5 * linkDelay})
		for name, write := range orderedWrites {
			if torn := tornReads(g, write); len(torn) > 0 {
				t.Errorf("%s: %d reads saw a later write and missed an earlier one, such as %s", name, len(torn), torn[0])
			}
		}
		if n := partialFlushes(g); n > 0 {
			t.Errorf("%d reads saw a part of a flush", n)
		}

		// The same checks must fail once the user has given up strictness.
		g.dial(0).await(`CONFIG SET strict-keys ""`, "OK")
		time.Sleep(time.Second)
		// A read has to fall between the parts of a write, which a single round does not guarantee.
		torn, partial := 0, 0
		for round := 0; round < 20 && (torn == 0 || partial == 0); round++ {
			torn += len(tornReads(g, orderedWrites["pipeline"]))
			partial += partialFlushes(g)
		}
		if torn == 0 || partial == 0 {
			t.Errorf("without strict keys, the checks noticed %d torn reads and %d partial flushes", torn, partial)
		}
	})
}

const orderedKeyCount = 8

// eachKey joins a format for the keys k0, k1 and so on.
func eachKey(format, separator string) string {
	var parts []string
	for i := range orderedKeyCount {
		parts = append(parts, strings.ReplaceAll(format, "KEY", fmt.Sprint("k", i)))
	}
	return strings.Join(parts, separator)
}

// orderedWrites set the keys to the number # in ascending order. A newline waits for the replies.
var orderedWrites = map[string]string{
	"one at a time": eachKey("SET KEY #", "\n"),
	"pipeline":      eachKey("SET KEY #", ";"),
	"MSET":          "MSET " + eachKey("KEY #", " "),
	"scripts":       eachKey("EVAL redis.call(ARGV[1],KEYS[1],#) 1 KEY SET", "\n"),
}

// readWhile sends reads from all nodes in the cache database while write runs, and returns the replies.
func readWhile(g *faultyCluster, reads []string, write func(*pipedClient)) (replies []string) {
	var mu sync.Mutex
	var readers sync.WaitGroup
	writer, done := g.dial(0), make(chan struct{})
	writer.do("SELECT 1; MSET " + eachKey("KEY 0", " "))
	for _, read := range reads {
		for _, p := range g.dialAll("SELECT 1") {
			readers.Go(func() {
				for {
					select {
					case <-done:
						return
					case <-time.After(3 * linkDelay):
					}
					reply := p.do(read)
					mu.Lock()
					replies = append(replies, strings.ReplaceAll(reply, ";", ""))
					mu.Unlock()
				}
			})
		}
	}

	write(writer)
	close(done)
	readers.Wait()
	return replies
}

// tornReads returns the replies that one server could not have given. It reads the keys in descending order, so no
// value may be lower than the one before it.
func tornReads(g *faultyCluster, write string) (torn []string) {
	reads := []string{"MGET k7 k6 k5 k4 k3 k2 k1 k0", "GET k7; GET k6; GET k5; GET k4; MGET k3 k2; GET k1; GET k0"}
	replies := readWhile(g, reads, func(writer *pipedClient) {
		for n := 1; n <= 6; n++ {
			for commands := range strings.SplitSeq(strings.ReplaceAll(write, "#", fmt.Sprint(n)), "\n") {
				writer.do(commands)
			}
			time.Sleep(20 * linkDelay)
		}
	})

	for _, reply := range replies {
		previous := 0
		for _, word := range strings.Fields(reply) {
			n, err := strconv.Atoi(word)
			if err != nil || n < previous {
				torn = append(torn, reply)
				break
			}
			previous = n
		}
	}
	return torn
}

// partialFlushes counts the transactions that see some of the keys while they are flushed.
func partialFlushes(g *faultyCluster) (partial int) {
	replies := readWhile(g, []string{"MULTI; EXISTS " + eachKey("KEY", " ") + "; EXEC"}, func(writer *pipedClient) {
		for _, flush := range []string{"FLUSHDB", "FLUSHALL", "FLUSHDB ASYNC", "FLUSHALL SYNC"} {
			writer.expect(flush+"; DBSIZE", "OK; 0")
			writer.do("MULTI; MSET " + eachKey("KEY 0", " ") + "; EXEC")
		}
	})
	for _, reply := range replies {
		if reply != "OK QUEUED 0" && reply != fmt.Sprint("OK QUEUED ", orderedKeyCount) {
			partial++
		}
	}
	return partial
}

// pipelinesShareRoundTrips checks that keeping the order does not cost a round trip per command.
func pipelinesShareRoundTrips(g *faultyCluster) {
	const commands = 100
	p, subscriber := g.dial(1), g.dial(2)
	subscriber.do("SUBSCRIBE news")
	p.do("PUBLISH news first") // claims the channel
	for _, c := range []struct{ format, reply string }{
		{"SET page:%d v", "OK"}, {"GET page:%d", "v"}, {"EXPIRE page:%d 100", "1"}, {"PUBLISH news %d", "1"},
	} {
		var pipeline string
		for i := range commands {
			pipeline += fmt.Sprintf(c.format+";", i)
		}
		time.Sleep(20 * linkDelay)
		began := time.Now()
		p.expect(pipeline, strings.Repeat(c.reply+"; ", commands-1)+c.reply)
		if took := time.Since(began); took > commands*linkDelay/2 {
			g.t.Errorf("a pipeline of %q took %v", c.format, took)
		}
	}

	// A command that fails affects no other, and a refusal keeps its place among the replies.
	p.expect("SET a 1; SET b 2; LPUSH a x; SET c 3; INCR b; GET c", "OK; OK; WRONGTYPE; OK; 3; 3")
	p.expect("PUBLISH news a; PUBLISH nobody b; PUBLISH news; PUBLISH news c; GET c", "1; 0; ERR; 1; 3")
}

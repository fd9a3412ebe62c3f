package clustered

import (
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func readsSeeAcknowledgedWrites(g *leasedCluster) {
	writers, readers := g.dialAll(), append(g.dialAll(), g.dialAll("CLIENT CONSISTENCY LEASE")...)
	for n := range 12 {
		writers[n%3].do(numbered("SET $a #; SET $b #; SET $c #", n))
		for _, r := range readers {
			r.expect("GET $a; GET $b; GET $c; MGET $a $b $c", numbered("#; #; #; # # #", n))
		}
	}
}

func pipelinesKeepTheOrderOfAKey(g *leasedCluster) {
	for _, p := range g.dialAll() {
		p.expect("GET $a; INCR $a; GET $b; GET $a; SET $b x; INCR $b; APPEND $b y; GET $c; MGET $a $b; DEL $a $b; GET $b",
			"-; 1; -; 1; OK; ERR; 2; -; 1 xy; 2; -")
	}
}

func refusedWritesHaveNoEffect(g *leasedCluster) {
	conns := g.dialAll()
	conns[0].do("PREFIX SET $a QUOTA 16k POLICY noeviction; SET $a kept")
	for _, p := range conns {
		g.Await("the rule", func() bool { return strings.Contains(p.try("PREFIX LIST"), g.expand("$a")) })
	}
	for _, p := range conns {
		p.expect("SET $a2 "+strings.Repeat("x", 20_000)+"; SET $b 1; EXISTS $a2; GET $a", "OOM; OK; 0; kept")
	}
	conns[0].do("PREFIX DEL $a")
}

func handOffsFollowEarlierWrites(g *leasedCluster) {
	producers, workers := g.dialAll(), g.dialAll()
	const list, set = "LPOS $a job", "SINTERCARD 1 $a"
	for _, c := range []struct{ setup, handOff, probe string }{
		{"", "LPUSH $a job", list},
		{"", "RPUSH $a job", list},
		{"LPUSH $a x", "LPUSHX $a job", list},
		{"LPUSH $a x", "RPUSHX $a job", list},
		{"LPUSH $a x", "LINSERT $a BEFORE x job", list},
		{"LPUSH $a2 job", "LMOVE $a2 $a LEFT LEFT", list},
		{"LPUSH $a2 job", "RPOPLPUSH $a2 $a", list},
		{"LPUSH $a2 job", "BLMOVE $a2 $a LEFT LEFT 0", list},
		{"SADD $a2 job", "SMOVE $a2 $a job", set},
		{"", "SADD $a job", set},
		{"", "ZADD $a 1 job", "ZCARD $a"},
		{"", "XADD $a * job 1", "XLEN $a"},
		{"", "MULTI; SET $a job; EXEC", "GET $a"},
		{"", "EVAL redis.call('SET',KEYS[1],1) 1 $a", "GET $a"},
	} {
		for i, p := range producers {
			g.runs++
			p.do("PING;" + c.setup)
			w := workers[(i+1)%3]
			before := w.try(c.probe)
			p.send("SET $b 1; SET $c 1;" + c.handOff)
			for end := time.Now().Add(testcluster.Timeout); w.try(c.probe) == before; {
				if time.Now().After(end) {
					g.t.Fatalf("%s had no effect", c.handOff)
				}
			}
			w.expect("GET $b; GET $c", "1; 1")
			p.replies()
		}
	}
}

// checkSnapshots runs writes and MGETs concurrently on all nodes. Every MGET must be valid.
func (g *leasedCluster) checkSnapshots(writes string, valid func(values []string) bool) {
	g.runs++
	writers, readers := g.dialAll(), g.dialAll()
	for n := range 6 {
		writers[n%3].send(numbered(writes, n))
		for i := range 12 {
			for _, got := range readers[i%3].do("MGET $a $b $c; MGET $a $b $c") {
				if !valid(strings.Fields(got)) {
					g.t.Fatalf("during %s, MGET returned %s", writes, got)
				}
			}
		}
		writers[n%3].replies()
	}
}

func allEqual(values []string) bool { return len(slices.Compact(values)) == 1 }

func transactionsAreIsolated(g *leasedCluster) {
	g.checkSnapshots("MULTI; INCR $a; INCR $b; INCR $c; EXEC;"+
		"EVAL redis.call('INCR',KEYS[1])redis.call('INCR',KEYS[2])redis.call('INCR',KEYS[3]) 3 $a $b $c", allEqual)
	g.checkSnapshots("MSETNX $a # $b # $c #; MULTI; FLUSHALL; EXEC", allEqual)
}

func strictPipelinesAreOrderedAndAtomic(g *leasedCluster) {
	g.checkSnapshots("SET $c #; SET $b #; SET $a #", slices.IsSorted)
	g.checkSnapshots("MSET $a # $b # $c #; DEL $a $b $c; MSET $a # $b # $c #; UNLINK $a $b $c", allEqual)
}

func blockedClientsTakeOneElementEach(g *leasedCluster) {
	producers, workers := g.dialAll(), g.dialAll()
	for _, p := range producers {
		p.expect("RPUSH $c 3; RPUSH $b 2; BLPOP $a $b $c 0; BLPOP $a $b $c 0", "1; 1; $b 2; $c 3")
		for i, w := range workers {
			w.send("GET $a2; BLPOP $a $b $c 0")
			g.Await("a blocked client", func() bool { return producers[i].info("clients", "blocked_clients") > 0 })
		}
		p.do("RPUSH $a 1; RPUSH $b 2; RPUSH $c 3")
		var got []string
		for _, w := range workers {
			got = append(got, strings.Fields(w.replies()[1])[1])
		}
		if slices.Sort(got); strings.Join(got, "") != "123" {
			g.t.Fatalf("the workers took %q", got)
		}
	}
	pushWakesTheEarliestWorker(g.t, g.InProcess, workerKeys{g.expand("$a"), g.expand("$b"), g.expand("$c")})
}

func levelsLimitStaleness(g *leasedCluster) {
	local, bounded := g.dialAll("CLIENT CONSISTENCY LOCAL"), g.dialAll("CLIENT CONSISTENCY BOUNDED 20")
	for n, p := range slices.Concat(local, bounded) {
		p.expect(numbered("SET $a #; GET $a; SET $b #; GET $b", n), numbered("OK; #; OK; #", n))
		local[(n+1)%3].expect("MULTI; GET $b; EXEC", numbered("OK; QUEUED; #", n))
		time.Sleep(21 * time.Millisecond) // the old values are now out of bounds
		for _, r := range bounded {
			r.expect("GET $a; GET $b", numbered("#; #", n))
		}
	}
}

// nodeFails stops the node that orders messages.
func nodeFails(g *leasedCluster) {
	slices.SortFunc(g.Nodes, func(a, b *server.Server) int { return strings.Compare(a.Node().ID(), b.Node().ID()) })
	conns := g.dialAll("SET $a old; SET $b old; SET $c old")
	g.dialAll("SUBSCRIBE $a")
	for _, p := range conns {
		p.await("PUBSUB NUMSUB $a", "$a 3")
	}
	trackers := g.dialAll("HELLO 3; CLIENT TRACKING ON NOLOOP; MGET $a $b $c")
	moved := slices.DeleteFunc([]string{"$a", "$b", "$c"}, func(key string) bool { return g.Leader(g.expand(key)) != 0 })
	g.Nodes[0].Node().Close()
	g.Nodes, conns, trackers = g.Nodes[1:], conns[1:], trackers[1:]
	for i, p := range conns {
		p.await("GET $a; GET $b; GET $c; PUBSUB NUMSUB $a; PUBLISH $b x", "old; old; old; $a 2; 0")
		for _, key := range moved {
			trackers[i].awaitInvalidation(key, "a new leader")
		}
	}
	g.runs++
	for _, p := range conns {
		p.await("SET $a 1; SET $b 1; SET $c 1", "OK; OK; OK")
	}
	strictMessagesHaveOneOrder(g)
}

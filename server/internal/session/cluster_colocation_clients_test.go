package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

func TestClusterPortAndCachesAcrossMove(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := startSplitCluster(t)
		defer g.close()
		defer g.kill()
		move := func(cases ...splitCase) {
			first, command := g.runs+1, "NODE COLOCATE"
			checks := g.prepareCases(append(cases, scanCursors, trackedReads, subscribers)...)
			for run := first; run <= g.runs; run++ {
				command += fmt.Sprintf(" r%d:", run)
			}
			if got := g.clients[1].Text(command); !strings.Contains(got, `"changes":true`) {
				t.Fatalf("the move returned %s", got)
			}
			for _, check := range checks {
				check()
			}
		}
		move(blockedCommands)
		checkDividedSlot(g, "r1:")
		g.split()
		awaitStableLeaders(g)
		move(blockedCommands, movedKeysLoseCachesAndClaims)
		checkDividedSlot(g, fmt.Sprintf("r%d:", g.runs))
	})
}

func TestClusterPortWithRulesFromCreation(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := &splitCluster{faultyCluster: &faultyCluster{order: []int{0, 1, 2, 3}, keys: strings.NewReplacer()}}
		g.virtualNodes = newVirtual(t, 4, "--partitions", "16", "--colocate", "*,!plain:")
		g.network.Set(sim.Options{MinDelay: linkDelay})
		g.start()
		defer g.close()
		defer g.kill()
		awaitStableLeaders(g)
		checkDividedSlot(g, "job:")
	})
}

func awaitStableLeaders(g *splitCluster) {
	g.await("stable leaders", func() bool {
		before := fmt.Sprint(g.servers[0].Node().Topology().Partitions)
		time.Sleep(5 * time.Second)
		return g.healthy() && g.servers[0].Node().Meta().CheckColocation() == nil && before == fmt.Sprint(g.servers[0].Node().Topology().Partitions)
	})
}

func movedKeysLoseCachesAndClaims(g *splitCluster, node int) func() {
	tracker, waiter, key := g.dial(node), g.dial(node), "$k"
	for protocol.Slot([]byte(g.keys.Replace(key))) >= protocol.Slots/2 {
		key += "k"
	}
	tracker.do("HELLO 3; CLIENT TRACKING ON; LEASE " + key + " FOR 600000")
	waiter.send("LEASE " + key + " WAIT 600000")
	tracker.do("GET $a")
	return func() {
		tracker.expectPush("invalidate $a", time.Second)
		waiter.expectReplies("load")
	}
}

// checkDividedSlot uses a colocated key $c and another key $p of the same slot. If there are several partitions, the
// slot's leader does not lead the last one.
func checkDividedSlot(g *splitCluster, prefix string) {
	find := func(prefix string, accept func(key string, slot uint16) bool) string {
		for i := range 1 << 20 {
			if key := fmt.Sprint(prefix, i); accept(key, protocol.Slot([]byte(key))) {
				return key
			}
		}
		g.t.Fatalf("no suitable key begins with %s", prefix)
		return ""
	}
	g.dial(0).expect("FLUSHALL", "OK")
	owner := g.leaderOf(find("", func(_ string, slot uint16) bool { return slot == protocol.Slots-1 }))
	colocated := find(prefix, func(key string, slot uint16) bool {
		return slot < protocol.Slots/2 && (!g.partitioned() || g.leaderOf(key) != owner)
	})
	slot := protocol.Slot([]byte(colocated))
	plain := find("plain:", func(_ string, other uint16) bool { return other == slot })
	g.keys = strings.NewReplacer("$c", colocated, "$p", plain, "$s", fmt.Sprint(slot))
	port := func(node int) *pipedClient { return g.dialAddr(node, g.servers[node].AddrCluster()) }
	leader := g.leaderOf(plain)
	p, anywhere := port(leader), g.dial(0)

	p.expect("MSET $c 1 $p 2; MGET $c $p; RENAME $c $p; COPY $p $c", "OK; 1 2; OK; 1")
	p.expect("WATCH $c $p; MULTI; INCR $c; INCR $p; EXEC", "OK; OK; QUEUED; QUEUED; 2 2")
	p.expect(`EVAL "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])" 2 $c $p`, "6")
	p.expect("MGET $c $cx", "CROSSSLOT")
	p.expect("CLUSTER COUNTKEYSINSLOT $s; CLUSTER GETKEYSINSLOT $s 9; CLUSTER GETKEYSINSLOT $s 1", "2; $c $p; $c")
	p.expect("CLUSTER SLOT-STATS SLOTSRANGE $s $s", "$s key-count 2")
	port(owner).expect("KEYS $c; GET $c; MULTI; GET $c; EXEC", "$c; 3; OK; QUEUED; 3")
	for node, srv := range g.servers {
		if node != leader && node != owner {
			port(node).expect("GET $c; DBSIZE", "MOVED; 0")
		}
		g.dialAddr(node, srv.AddrReplica()).await("READONLY; GET $c; MGET $c $p", "OK; 3; 3 3")
	}
	for _, options := range []string{"", " SLOT $s"} {
		if got := clusterScanAll(anywhere, options); got != g.keys.Replace("$p $c") {
			g.t.Errorf("CLUSTERSCAN%s found %q", options, got)
		}
	}

	worker, subscriber := port(leader), port(leader)
	subscriber.do("SSUBSCRIBE $c")
	p.expect("DEL $c $p", "2")
	worker.send("BLPOP $p $c 0; BLPOP $c 0")
	time.Sleep(20 * linkDelay)
	p.do("RPUSH $c 1 2; SPUBLISH $c x")
	worker.expectReplies("$c 1; $c 2")
	subscriber.expectPush("smessage $c x", time.Second)

	p.expect("RPUSH $c 1; MSET {$c}1 near {$p}1 far; SORT $c GET {$c}*; SORT $c GET {$p}*", "1; OK; near; ERR")
	anywhere.expect("SORT $c GET {$p}*; MULTI; SORT $c GET {$p}*; EXEC", "far; OK; QUEUED; far")
	if got := clusterScanAll(anywhere, " MATCH {$c}*"); got != g.keys.Replace("{$c}1") {
		g.t.Errorf("CLUSTERSCAN of a hash tag found %q", got)
	}
	for node := range g.servers {
		port(node).expect("FLUSHALL", "OK")
	}
	anywhere.expect("DBSIZE", "0")
}

func clusterScanAll(p *pipedClient, options string) string {
	var keys []string
	for n, cursor := 0, "0"; n < 100 && (n == 0 || cursor != "0"); n++ {
		words := strings.Fields(p.do("CLUSTERSCAN " + cursor + options))
		cursor, keys = words[0], append(keys, words[1:]...)
	}
	return strings.Join(slices.DeleteFunc(keys, func(key string) bool { return key == "-" }), " ")
}

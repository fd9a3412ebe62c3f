package session_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
)

func TestKeysKeepTheirStateAcrossAMove(t *testing.T) {
	for partitions, nodes := range map[string]int{"auto": 3, "16": 4} {
		t.Run(partitions, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &splitCluster{faultyCluster: &faultyCluster{order: []int{0, 1, 2, 3}[:nodes], keys: strings.NewReplacer()}}
				g.virtualNodes = newVirtual(t, nodes, "--partitions", partitions, "--maxmemory", "4gb", "--notify-keyspace-events", "Kxh")
				g.network.Set(sim.Options{MinDelay: linkDelay})
				g.start()
				defer g.close()
				defer g.kill()
				g.await("resting replicas", func() bool { return g.servers[0].Node().Meta().CheckColocation() == nil })
				for _, change := range []string{"* !other", "!*"} {
					checks := g.prepareCases(valuesOfEveryType, watchesAndTokens, blockedCommands, keyMetadata, subscribers, scanCursors, trackedReads)
					stop := sendPipelines([]*client{newClient(t, g.ports[0].Dial()), newClient(t, g.ports[nodes-1].Dial())})
					time.Sleep(10 * linkDelay)
					if plan, err := g.servers[1].Node().Colocate(t.Context(), change); err != nil || plan.Total.Keys+plan.Released.Keys == 0 {
						t.Errorf("plan %+v, error %v", plan, err)
					}
					stop()
					for _, check := range checks {
						check()
					}
					g.dial(0).expect("FLUSHALL", "OK")
				}
				refusesALargeMove(g)
			})
		})
	}
}

func valuesOfEveryType(g *splitCluster, node int) func() {
	var many string
	for i := range 300 {
		many += fmt.Sprint(" ", i, " m", i)
	}
	p := g.dial(node)
	written := p.do("SELECT 3; SET $int 12 EX 600; SETRANGE $long 700000 x; RPUSH $list" + many + "; SADD $set" + many + "; ZADD $zset" + many +
		"; HSET $hash" + many + "; HEXPIRE $hash 600 FIELDS 1 7; EXPIRE $hash 900; PFADD $hll a b; BF.ADD $bloom a; JSON.SET $json . [1,2]" +
		"; XADD $stream 1-0 f v; XGROUP CREATE $stream g 0; XREADGROUP GROUP g c STREAMS $stream >; XGROUP CREATE $empty g 0 MKSTREAM")
	const read = "GET $int; PEXPIRETIME $int; BITPOS $long 1; LRANGE $list 0 -1; SORT $set ALPHA; ZRANGE $zset 0 -1 WITHSCORES; HLEN $hash; " +
		"HPEXPIRETIME $hash FIELDS 2 7 8; PEXPIRETIME $hash; PFCOUNT $hll; BF.EXISTS $bloom a; JSON.GET $json; XINFO STREAM $stream FULL; XINFO GROUPS $empty"
	before := p.do(read)
	if strings.Contains(written+before, "ERR") {
		g.t.Errorf("a command failed: %s; %s", written, before)
	}
	return func() {
		if after := p.do(read); after != before {
			g.t.Errorf("got %s\nwant %s", after, before)
		}
		p.expect("DBSIZE", fmt.Sprint(11*len(g.servers)))
	}
}

func watchesAndTokens(g *splitCluster, node int) func() {
	p, watcher := g.dial(node), g.dial(node)
	watcher.expect("WATCH $w; MULTI; INCR $w", "OK; OK; QUEUED")
	p.expect("INCR $w", "1")
	token := strings.Fields(p.do("LEASE $page FOR 600000"))[1]
	p.do("INVALIDATETAG $tag")
	return func() {
		watcher.expect("EXEC", "-")
		if got := p.do("LEASEFILL $page " + token + " VALUE stale EX 600 TAGS 1 $tag"); got == "ERR" {
			g.t.Errorf("token %q is malformed", token)
		}
		p.expect("GET $page", "-")
	}
}

func refusesALargeMove(g *splitCluster) {
	p, node := g.dial(0), g.servers[0].Node()
	p.expect("SETRANGE other:large 2000000 x", "2000001")
	g.configure("cluster-max-write", "1048576")
	before := node.Meta().Colocation
	if _, err := node.Colocate(g.t.Context(), "other:"); !strings.Contains(fmt.Sprint(err), "cached migrate") || !reflect.DeepEqual(node.Meta().Colocation, before) {
		g.t.Errorf("error %v; the rules are %q", err, node.Meta().Colocation.Rules)
	}
}

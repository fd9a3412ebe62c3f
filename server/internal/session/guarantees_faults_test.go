package session_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/pubsub"
)

// leaderBecomesUnreachable isolates a follower, which therefore learns of no other leader.
func leaderBecomesUnreachable(g *faultyCluster) {
	g.dialAll("SUBSCRIBE $a")
	conns, trackers := g.dialAll("PING"), g.dialAll("HELLO 3; CLIENT TRACKING ON NOLOOP")
	for _, p := range conns {
		p.await("PUBSUB NUMSUB $a", "$a 3")
	}
	g.acquireLeases()
	for _, p := range trackers {
		p.expect("GET $a; GET $b", "old; old")
	}
	g.isolate(1)
	began := time.Now()
	conns[0].expect("SET $a newer; GET $a", "OK; newer")
	conns[2].expect("SET $a new; GET $a", "OK; new")
	if took := time.Since(began); took > 200*time.Millisecond+10*linkDelay {
		g.t.Errorf("writes waited %v for the holder of a read lease", took)
	}
	conns[1].send("GET $a")
	for _, p := range trackers {
		p.expectPush("invalidate $a", 1800*time.Millisecond-time.Since(began)) // the timeout is checked every 300 ms
	}
	if got := conns[1].replies(); got != "LOADING" {
		g.t.Errorf("the isolated node replied %s", got)
	}
	time.Sleep(pubsub.StaleAfter + time.Second - time.Since(began))
	conns[0].expect("PUBSUB NUMSUB $a", "$a 2")
	conns = g.healAndRedial()
	g.dial(1).do("SUBSCRIBE $a") // the isolated node has disconnected its subscriber
	for _, p := range conns {
		p.await("GET $a; PUBSUB NUMSUB $a", "new; $a 3")
	}
}

func quorumIsLost(g *faultyCluster) {
	conns, publishers := g.dialAll(preciseErrors), g.dialAll(preciseErrors)
	local := g.dialAll("CLIENT CONSISTENCY LOCAL; SET $a old")
	g.dialAll("READONLY; GET $a")
	g.acquireLeases()
	g.isolate(0)
	g.isolate(1)
	for i, p := range conns {
		p.send(fmt.Sprintf("INCR $a%d; INCR $a%d", i, i))
		publishers[i].send("PING; PUBLISH c m")
	}
	var outcomes []string
	for i, p := range conns {
		outcomes = append(outcomes, p.replies())
		if got := publishers[i].replies(); got != "PONG; -" { // the outcome is unknown
			g.t.Errorf("node %d: PUBLISH as the quorum is lost: %s", i, got)
		}
	}
	g.await("the nodes to close their clients", func() bool {
		return !slices.ContainsFunc(conns, func(p *pipedClient) bool { return !p.closed() })
	})
	time.Sleep(2 * time.Second) // the outage has then lasted for more than two timeouts
	bounded := g.dialAll("READONLY")
	for i, p := range g.dialAll(preciseErrors) {
		began := time.Now()
		p.expect("SET $a new; GET $b; PUBLISH c m; MULTI; SET $b new; SET $c new; EXEC; ECHO end", "CLUSTERDOWN; CLUSTERDOWN; CLUSTERDOWN; OK; QUEUED; QUEUED; "+g.execRefusal()+"; end")
		if took := time.Since(began); took >= 2*time.Second {
			g.t.Errorf("node %d waited %v for an impossible election", i, took)
		}
		local[i].expect("GET $a; MGET $b $c", "old; old old")
		bounded[i].expect("GET $a; GET $b", "LOADING; LOADING")
	}
	for i, p := range g.healAndRedial() {
		p.await("GET $a; GET $b; GET $c", "old; old; old")
		unknown, applied := strings.Count(outcomes[i], "UNKNOWNOUTCOME"), 0
		g.await("a write", func() bool {
			_, err := fmt.Sscan(p.do(fmt.Sprintf("INCRBY $a%d 0", i)), &applied)
			return err == nil
		})
		if applied > unknown || unknown+strings.Count(outcomes[i], "CLUSTERDOWN") != 2 {
			g.t.Errorf("node %d: %d increments were applied after the replies %s", i, applied, outcomes[i])
		}
	}
}

// otherPartitionsKeepWorking isolates two of five nodes. Only the partitions with replicas on both may fail.
func otherPartitionsKeepWorking(g *faultyCluster) {
	g.order, g.keys = []int{0, 1, 2, 3, 4}, strings.NewReplacer()
	var t *cluster.Topology
	g.await("a stable placement", func() bool {
		t = g.servers[0].Node().Topology()
		time.Sleep(5 * time.Second)
		return g.healthy() && slices.EqualFunc(t.Partitions, g.servers[0].Node().Topology().Partitions,
			func(a, b cluster.Partition) bool { return slices.Equal(a.Replicas, b.Replicas) })
	})
	holds := func(node cluster.NodeID, partition int) bool {
		return slices.ContainsFunc(t.Partitions[partition].Replicas, func(r cluster.Replica) bool { return r.Node == node })
	}
	keys := make([]string, len(t.Partitions))
	for n := 0; slices.Contains(keys, ""); n++ {
		keys[t.Layout().Durable().OfSlot(int(protocol.Slot(fmt.Append(nil, n))))] = fmt.Sprint(n)
	}
	first, second := t.Partitions[0].Replicas[0].Node, t.Partitions[0].Replicas[1].Node
	var working []string
	for partition, key := range keys {
		if !holds(first, partition) || !holds(second, partition) {
			working = append(working, key)
		}
	}
	if len(working) < 2 {
		g.t.Fatalf("the replicas are not spread: %+v", t.Partitions)
	}
	conns := g.dialAll("PING")
	conns[0].await("SET "+keys[0]+" old", "OK")
	g.await("read leases", func() bool {
		began := time.Now()
		for i, p := range conns {
			var reads []string
			for partition, key := range keys {
				if holds(virtualID(i), partition) {
					reads = append(reads, strings.Repeat("GET {"+key+"}-;", 20))
				}
			}
			p.send(strings.Join(reads, "") + "PING")
		}
		for _, p := range conns {
			p.replies()
		}
		return time.Since(began) < linkDelay
	})
	g.network.Pause(first)
	g.network.Pause(second)
	time.Sleep(3 * time.Second) // for the elections
	for i, p := range conns {
		if virtualID(i) == first || virtualID(i) == second {
			continue
		}
		commands, want := "GET "+keys[0], "LOADING"
		for _, key := range working {
			commands += fmt.Sprintf("; SET %s %d; GET %[1]s", key, i)
			want += fmt.Sprint("; OK; ", i)
		}
		p.expect(commands+"; SET "+keys[0]+" new", want+"; LOADING")
		p.expect("MULTI; DEL "+strings.Join(working, " ")+"; EXEC", fmt.Sprint("OK; QUEUED; ", len(working)))
	}
	for _, p := range g.healAndRedial() {
		p.await("GET "+keys[0], "old")
	}
}

// healAndRedial returns new connections to a healed cluster, because isolated nodes have closed the old ones.
func (g *faultyCluster) healAndRedial() []*pipedClient {
	g.network.HealAll()
	g.await("a healthy cluster", g.healthy)
	return g.dialAll("PING")
}

// execRefusal returns the error of a transaction on $b and $c that finds no leader.
func (g *faultyCluster) execRefusal() string {
	t := g.servers[0].Node().Topology()
	partition := func(key string) int {
		return t.Layout().Durable().OfSlot(int(protocol.Slot([]byte(g.keys.Replace(key)))))
	}
	if partition("$b") == partition("$c") {
		return "CLUSTERDOWN"
	}
	return "TRYAGAIN"
}

// powerFails drops the unsynced WAL data of all nodes immediately after the last acknowledgement.
func powerFails(g *faultyCluster) {
	for i, p := range g.dialAll("PING") {
		p.expect("MULTI; INCR $bn; INCR $cn; EXEC; RPUSH $aqueue job", fmt.Sprintf("OK; QUEUED; QUEUED; %[1]d %[1]d; %[1]d", i+1))
	}
	for i, disk := range g.disks {
		g.network.Crash(virtualID(i))
		g.disks[i] = disk.Crash(true, nil)
	}
	g.kill()
	g.boots++
	g.restart()
	for _, p := range g.dialAll("PING") {
		p.await("GET $a; LLEN $aqueue; MGET $bn $cn", "old; 3; 3 3")
	}
}

func clocksStep(g *faultyCluster) {
	conns := g.dialAll("SET $a v EX 600")
	step := func(to time.Duration, nodes int) {
		g.acquireLeases()
		for i := range nodes {
			g.offsets[g.order[i]].Store(int64(to))
		}
	}
	expectTTL := func(key, when string) {
		time.Sleep(7 * time.Second)
		for i, p := range conns {
			var ttl int
			got := p.do("GET " + key + "; TTL " + key)
			if _, err := fmt.Sscanf(got, "v; %d", &ttl); err != nil || ttl < 500 || ttl > 600 {
				g.t.Errorf("node %d: after %s, the value and TTL are %s", i, when, got)
			}
		}
	}
	step(time.Hour, 1)
	expectTTL("$a", "a step of one clock")
	step(2*time.Hour, 3)
	conns[1].await("SET $b v EX 600", "OK")
	expectTTL("$b", "a forward step")
	for _, p := range conns {
		p.expect("GET $a; GET $c", "-; old")
	}
	step(0, 3)
	expectTTL("$b", "a backward step")
	step(2*time.Hour, 3)
	expectTTL("$b", "undoing a backward step")
}

// cautiousSettingsApply restarts the nodes with strict-reads and cluster-write-timeout.
func cautiousSettingsApply(g *faultyCluster) {
	g.args = append(g.args, "--strict-reads", "yes", "--cluster-write-timeout", "3s")
	g.kill()
	g.restart()
	conns, leased := g.dialAll("PING"), g.dialAll("CLIENT CONSISTENCY LEASE")
	readsLocally := func(p *pipedClient) bool {
		began := time.Now()
		return p.do("GET $a; GET $a") == "old; old" && time.Since(began) < linkDelay
	}
	g.await("a read under a lease", func() bool { return slices.ContainsFunc(leased, readsLocally) })
	if slices.ContainsFunc(conns, readsLocally) {
		g.t.Error("a strict read relied on a lease")
	}
	g.isolate(0)
	g.isolate(1)
	time.Sleep(2 * time.Second)
	for _, p := range conns {
		p.send("SET $a new; GET $a")
	}
	began := time.Now()
	for i, p := range conns {
		if got := p.replies(); got != "LOADING; LOADING" || time.Since(began).Round(time.Second) != 3*time.Second {
			g.t.Errorf("node %d replied %s after %v", i, got, time.Since(began))
		}
	}
}

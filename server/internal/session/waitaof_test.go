package session_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestWaitAOFAndReplicaReadsInVirtualTime(t *testing.T) {
	if servertest.UnderRace {
		t.Skip("too slow under the race detector")
	}
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions+" partitions", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// Only WAITAOF can get a write onto disk with this policy.
				g := startFaultyCluster(t, 3, partitions, "--appendfsync", "no")
				defer g.close()
				defer g.kill()
				for _, part := range []func(*faultyCluster){
					replicaPortSeesAcknowledgedWrites, // first, because a follower gets no lease for a while after a fault
					waitAOFCountsSyncedReplicas, replicaPortReadsWithoutALease, waitAOFSkipsAFailedFollower,
				} {
					g.prepare()
					part(g)
				}
			})
		})
	}
}

func (g *faultyCluster) dialClusterPort(i int) *pipedClient {
	i = g.order[i]
	return g.dialPort(g.listeners[i].Find(g.servers[i].AddrCluster()))
}

func (g *faultyCluster) dialReplicaPort(i int) *pipedClient {
	i = g.order[i]
	p := g.dialPort(g.listeners[i].Find(g.servers[i].AddrReplica()))
	p.expect("READONLY", "OK")
	return p
}

// nodesWithSynced returns how many nodes' WALs would contain text after a power failure.
func (g *faultyCluster) nodesWithSynced(text string) (n int) {
	for _, disk := range g.disks {
		if disk.HasSynced(text) {
			n++
		}
	}
	return n
}

func waitAOFCountsSyncedReplicas(g *faultyCluster) {
	for i, p := range []*pipedClient{g.dialClusterPort(0), g.dial(1)} {
		for followers := range 3 {
			value := fmt.Sprintf("synced-%d-%d", i, followers)
			p.expect(fmt.Sprintf("SET $a %s; WAITAOF 1 %d 0", value, followers), fmt.Sprint("OK; 1 ", followers))
			if n := g.nodesWithSynced(value); n < 1+followers {
				g.t.Errorf("WAITAOF reported the leader and %d followers, but %d nodes have the write on disk", followers, n)
			}
		}

		p.expect("SET $a unsynced", "OK")
		if n := g.nodesWithSynced("unsynced"); i == 0 && n != 0 {
			g.t.Fatalf("%d nodes have synced without WAITAOF, so the test proves nothing", n)
		}
		p.expect("MULTI; WAITAOF 1 1 0; EXEC", "OK; QUEUED; 0 0")
	}
}

// Redisson pipelines each lock script with a WAITAOF for all replicas that INFO lists, and fails if none has synced.
func waitAOFSkipsAFailedFollower(g *faultyCluster) {
	g.isolate(1)
	time.Sleep(3 * time.Second)
	p := g.dialClusterPort(0)
	for asked := 1; asked <= 3; asked++ {
		began := time.Now()
		p.expect(fmt.Sprintf("SET $a new; WAITAOF 1 %d 1000", asked), "OK; 1 1")
		if took := time.Since(began); took > 500*time.Millisecond {
			g.t.Errorf("WAITAOF for %d replicas waited %v for a failed node", asked, took)
		}
	}

	// Without any follower, the reply comes at the timeout.
	p.expect("SET $a new", "OK")
	g.isolate(0)
	p.expect("WAITAOF 1 1 50", "1 0")
}

func replicaPortSeesAcknowledgedWrites(g *faultyCluster) {
	time.Sleep(20 * time.Second) // until the leases of prepare have ended
	writer, readers := g.dial(0), []*pipedClient{g.dialReplicaPort(1), g.dialReplicaPort(2)}
	for i := range 200 {
		writer.expect(fmt.Sprint("SET $a ", i, " EX ", 1000+10*i), "OK")
		readers[i%2].expect([]string{"GET $a", "MGET $a"}[i/2%2], fmt.Sprint(i))
	}

	// Keys that are not changing are still read locally, also by commands that a lease does not cover.
	time.Sleep(300 * time.Millisecond) // a heartbeat brings the last commit index
	for _, p := range readers {
		began := time.Now()
		p.expect("GET $a-; TTL $a-", "-; -2")
		if took := time.Since(began); took >= linkDelay {
			g.t.Errorf("reads of an unchanged key took %v", took)
		}
	}
}

func replicaPortReadsWithoutALease(g *faultyCluster) {
	p := g.dialReplicaPort(1)
	for range 50 {
		p.expect("GET $a", "old")
		time.Sleep(10 * time.Millisecond)
	}

	g.isolate(1)
	time.Sleep(300 * time.Millisecond) // longer than a lease, but within readonly-max-age
	p.expect("GET $a", "old")
}

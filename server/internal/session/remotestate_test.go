package session_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// The failing node coordinates transactions, holds read leases and has begun a backup.
func TestRemoteStateEndsWithItsOwner(t *testing.T) {
	suite.Long(t)
	for name, fail := range map[string]func(*faultyCluster, int){
		"hang":  func(g *faultyCluster, i int) { g.network.Pause(virtualID(i)) },
		"crash": func(g *faultyCluster, i int) { g.servers[i].Node().Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startFaultyCluster(t, 3, "16")
				defer g.close()
				defer g.kill()
				g.prepare()
				const homeKey, cut = "{06S}", 7 // the key is in slot 0
				owner := g.leaderOf(homeKey)
				p, survivor := g.dialPort(g.ports[owner]), g.dialPort(g.ports[(owner+1)%3])
				p.do("GET $a; WATCH $a $b $c")
				if nodes, err := g.servers[owner].Cluster.Shards.Cut(cut); len(nodes) < 2 {
					t.Fatalf("the cut is on %v: %v", nodes, err)
				}
				p.send("MULTI; MSET " + homeKey + " new $a new $b new $c new; EXEC")
				time.Sleep(linkDelay * 3 / 2) // a participant has locked its partition
				fail(g, owner)

				time.Sleep(4 * time.Second)
				survivor.expect("MGET $a $b $c; MULTI; MSET $a 1 $b 1 $c 1; EXEC", "old old old; OK; QUEUED; OK")
				time.Sleep(7 * time.Second)
				for i, srv := range g.servers {
					if c := srv.Cluster.Shards.ClaimCut(cut); c != nil {
						c.Close()
						t.Errorf("node %d still holds the backup's snapshots", i)
					}
				}
			})
		})
	}
}

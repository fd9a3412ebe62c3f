package session_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

// These tests change the kind of database 1, and split both kinds. Database 0 must keep its keys throughout.

// kindKeys are in several partitions after a split.
const kindKeys = "a b c d e f g h"

func startKindCluster(t *testing.T, partitions string, args ...string) *faultyCluster {
	g := startFaultyCluster(t, 3, partitions, args...)
	g.order, g.keys = []int{0, 1, 2}, strings.NewReplacer()
	g.dial(0).await("PREFIX SETDB 1 POLICY allkeys-lru", "OK")
	g.fill(0, "job")
	return g
}

func (g *faultyCluster) fill(db int, value string) {
	g.t.Helper()
	g.dial(0).await(fmt.Sprintf("SELECT %d; MSET %s %s", db, strings.ReplaceAll(kindKeys, " ", " "+value+" "), value), "OK; OK")
}

// expectKeys checks on every node that all kindKeys have a value, which is "-" if they must not exist.
func (g *faultyCluster) expectKeys(db int, value string) {
	g.t.Helper()
	want := strings.TrimSpace(strings.Repeat(value+" ", len(strings.Fields(kindKeys))))
	for _, p := range g.dialAll("PING") {
		var got string
		g.await("an answer", func() bool {
			got = p.do(fmt.Sprintf("SELECT %d; MGET %s", db, kindKeys))
			return got != "OK; CLUSTERDOWN" && got != "OK; TRYAGAIN"
		})
		if got != "OK; "+want {
			g.t.Fatalf("database %d has %q, want %q", db, got, want)
		}
	}
}

func (g *faultyCluster) cutPower() {
	for i, disk := range g.disks {
		g.network.Crash(virtualID(i))
		g.disks[i] = disk.Crash(true, nil)
	}
	g.kill()
	g.boots++
	g.restart()
}

// changeLayout repeats a command until the cluster accepts it, and waits for the moves that follow.
func (g *faultyCluster) changeLayout(command string) {
	g.t.Helper()
	admin := g.dial(1)
	g.await(command, func() bool {
		reply := admin.do(command)
		return reply == "OK" || strings.HasPrefix(reply, "{")
	})
	next := g.servers[1].Node().Meta().Layout()
	g.await("a healthy cluster in the new layout", func() bool {
		return g.healthy() && !slices.ContainsFunc(g.servers, func(srv *Server) bool { return !srv.Node().Topology().Layout().Equal(next) })
	})
}

func TestSwitchEmptiesOnlyItsDatabase(t *testing.T) {
	for _, partitions := range []string{"auto", "1", "16"} {
		t.Run(partitions, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startKindCluster(t, partitions)
				defer g.close()
				defer g.kill()
				g.fill(1, "old")
				admin := g.dial(1)
				admin.expect("NODE SETKIND CACHE 0; NODE SETKIND CACHE 2; NODE SETKIND CACHE 16; NODE SETKIND DISK 1", "ERR; ERR; ERR; ERR")
				admin.expect("PREFIX SET lock: POLICY noeviction; SELECT 1; SET lock:1 x", "OK; OK; OK")
				admin.await("NODE SETKIND CACHE 1", "ERR")
				g.expectKeys(1, "old")
				admin.expect("DEL lock:1", "1")

				worker, reader, near := g.dial(2), g.dial(2), g.dial(0)
				worker.send("BLPOP queue 0")
				reader.send("SELECT 1; BLPOP list 0")
				g.changeLayout("NODE SETKIND CACHE 1")
				g.expectKeys(1, "-")
				admin.expect("RPUSH list x; SELECT 0; RPUSH queue y", "1; OK; 1")
				worker.expectReplies("queue y")
				reader.expectReplies("OK; list x")

				g.fill(1, "cached")
				admin.expect("PREFIX DELDB 1; PREFIX SETDB 1 POLICY volatile-or-string; PREFIX SETDB 1 POLICY allkeys-lfu; NODE SETKIND CACHE 1", "ERR; ERR; OK; OK")
				g.expectKeys(1, "cached")
				near.do("HELLO 3")
				near.expect("CLIENT TRACKING ON; SELECT 1; GET a", "OK; OK; cached")
				g.changeLayout("NODE SETKIND DURABLE 1")
				near.expectPush("invalidate -", time.Second)
				g.expectKeys(1, "-")
				g.fill(1, "durable")
				g.changeLayout("NODE COLOCATE a") // its settle entry must not flush again
				g.cutPower()
				g.expectKeys(1, "durable")
				g.changeLayout("NODE SETKIND CACHE 1")
				g.expectKeys(1, "-")
				g.expectKeys(0, "job")
			})
		})
	}
}

func TestSwitchSurvivesAPowerCutAtEachStep(t *testing.T) {
	steps := []struct {
		name    string
		reached func(srv *Server, decided uint64) bool
	}{
		{"begun", func(srv *Server, _ uint64) bool { return srv.Node().Meta().Colocating() }},
		{"paused", func(srv *Server, _ uint64) bool { return srv.SplitPause.Closed() }},
		{"sealed", func(srv *Server, _ uint64) bool { return srv.Cluster.Shards.Sealed() }},
		{"committed", func(srv *Server, decided uint64) bool { return srv.Node().Meta().Colocation.Decided > decided }},
		{"settled", func(srv *Server, decided uint64) bool {
			return srv.Cluster.Shards.Colocation().Decided > decided && srv.Cluster.Shards.Settled(0)
		}},
	}
	for _, split := range []bool{false, true} {
		t.Run(fmt.Sprint("split ", split), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startKindCluster(t, "auto")
				defer g.close()
				defer g.kill()
				if split {
					g.changeLayout("NODE SPLIT")
				}
				outcomes := map[layout.Kind]int{}
				for _, step := range steps {
					g.fill(1, step.name)
					g.await("a cluster at rest", func() bool { return g.servers[1].Node().Meta().CheckColocation() == nil })
					decided, admin := g.servers[1].Node().Meta().Colocation.Decided, g.dial(1)
					admin.send("NODE SETKIND CACHE 1")
					for end := time.Now().Add(5 * time.Second); !slices.ContainsFunc(g.servers, func(srv *Server) bool { return step.reached(srv, decided) }); {
						if time.Sleep(linkDelay / 4); time.Now().After(end) {
							t.Fatalf("the switch has not %s: %s", step.name, admin.replies())
						}
					}
					g.cutPower()

					g.await("a decision", func() bool { return !g.servers[1].Node().Meta().Colocating() })
					kind, want := g.servers[1].Node().Meta().Layout().KindIn(1), step.name
					if outcomes[kind]++; kind == layout.Cache {
						want = "-"
					}
					g.expectKeys(1, want)
					g.changeLayout("NODE SETKIND DURABLE 1")
					g.expectKeys(1, want)
					g.expectKeys(0, "job")
				}
				if outcomes[layout.Durable] == 0 || outcomes[layout.Cache] == 0 {
					t.Errorf("the outcomes are %v, want aborts and commits", outcomes)
				}
			})
		})
	}
}

func TestKindsSplitSeparatelyAndKeepTheirKeys(t *testing.T) {
	for _, order := range [][]layout.Kind{{layout.Cache, layout.Durable}, {layout.Durable, layout.Cache}} {
		t.Run(order[0].String()+" first", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startKindCluster(t, "auto", "--evict-db", "1")
				defer g.close()
				defer g.kill()
				g.fill(1, "page")
				g.changeLayout("NODE COLOCATE a b")
				counts := [2]int{1, 1}
				for i, kind := range order {
					var waiting []*pipedClient
					for db := range 2 {
						waiting = append(waiting, g.dial(2))
						waiting[db].send(fmt.Sprintf("SELECT %d; BLPOP queue 0", db))
					}
					reports := g.servers[1].Cluster.Shards.UsageKind()
					g.changeLayout("NODE SPLIT " + kind.String())
					if g.servers[1].Cluster.Shards.UsageKind() == reports {
						t.Error("a delayed memory report would be taken for a current one")
					}
					counts[kind] = layout.SplitCount
					if l := g.servers[1].Cluster.Shards.Layout(); [2]int{l.Durable().Count(), l.Cache().Count()} != counts {
						t.Fatalf("there are %d durable and %d cache partitions, want %v", l.Durable().Count(), l.Cache().Count(), counts)
					}
					for db, p := range waiting {
						g.dial(0).await(fmt.Sprintf("SELECT %d; RPUSH queue x", db), "OK; 1")
						p.expectReplies("OK; queue x")
					}
					g.expectKeys(0, "job")
					g.expectKeys(1, "page")
					g.changeLayout("NODE COLOCATE " + []string{"c !a", "d !b"}[i])
					g.expectKeys(0, "job")
					g.expectKeys(1, "page")
				}

				g.cutPower()
				g.expectKeys(0, "job")
				g.expectKeys(1, "-")
				g.fill(1, "new")
				g.expectKeys(1, "new")
			})
		})
	}
}

// A power cut right after the commit makes each node replay the parent and split it again.
func TestInterruptedDurableSplitFinishesBesideACache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startKindCluster(t, "auto", "--evict-db", "1")
		defer g.close()
		defer g.kill()
		g.await("a cluster that can split", func() bool { return g.servers[1].Node().CheckSplit(t.Context(), layout.Durable) == nil })
		g.dial(1).send(`NODE SPLIT COLOCATE ""`)
		for end := time.Now().Add(5 * time.Second); g.servers[1].Node().Meta().CanSplit(); time.Sleep(linkDelay / 4) {
			if time.Now().After(end) {
				t.Fatal("the split was not committed")
			}
		}
		g.cutPower()
		g.expectKeys(0, "job")
		g.fill(1, "page")
		g.expectKeys(1, "page")
	})
}

func TestCacheKeepsItsKeysIfItsLeaderCrashesDuringASplit(t *testing.T) {
	for step, reached := range map[string]func(*Server) bool{
		"sealed":    func(srv *Server) bool { return srv.Cluster.Shards.Sealed() },
		"committed": func(srv *Server) bool { return !srv.Node().Meta().Cache.Split.Unsplit() },
		"opened": func(srv *Server) bool {
			return srv.Cluster.Shards.Layout().Cache().Count() > 1 && !srv.SplitPause.Closed()
		},
	} {
		t.Run(step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startKindCluster(t, "auto", "--evict-db", "1")
				defer g.close()
				defer g.kill()
				g.fill(1, "page")
				g.await("a cache that can split", func() bool { return g.servers[1].Node().CheckSplit(t.Context(), layout.Cache) == nil })
				leader := g.servers[1].Node().Topology().Partition(layout.SplitCount).Leader
				victim := slices.IndexFunc(g.servers, func(srv *Server) bool { return srv.Node().ID() == leader })
				g.dial((victim + 1) % 3).send("NODE SPLIT")
				for end := time.Now().Add(5 * time.Second); !reached(g.servers[victim]); time.Sleep(linkDelay / 4) {
					if time.Now().After(end) {
						t.Fatal("the step was not reached")
					}
				}

				g.network.Crash(leader)
				g.disks[victim] = g.disks[victim].Crash(false, nil)
				g.servers[victim].Node().Close()
				if err := g.servers[victim].Close(t.Context()); err != nil {
					t.Fatal(err)
				}
				g.startNode(victim)
				if err := g.servers[victim].Recover(); err != nil {
					t.Fatal(err)
				}
				g.await("a healthy cluster", g.healthy)
				g.expectKeys(0, "job")
				g.expectKeys(1, "page")
			})
		})
	}
}

// The home of a transaction remembers its outcome. If a crash empties the home, a participant that has prepared a
// deletion must not keep the key.
func TestDeletedKeysStayDeletedIfTwoNodesCrashAtAnyStepOfATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startKindCluster(t, "auto", "--evict-db", "1")
		defer g.close()
		defer g.kill()
		g.changeLayout("NODE SPLIT")

		for delay, acknowledged := time.Duration(0), false; !acknowledged; delay += linkDelay {
			if delay > 50*linkDelay {
				t.Fatal("the deletion was never acknowledged")
			}
			g.fill(1, "old")
			client := g.dial(2)
			client.expect("SELECT 1", "OK")
			client.send("DEL " + kindKeys)
			time.Sleep(delay)
			synctest.Wait()
			acknowledged = len(client.in) > 0

			// The third node has a replica of two thirds of the partitions, and continues with them.
			g.crash(0, func() { g.crash(1, func() {}) })
			g.await("a healthy cluster", g.healthy)

			// The reply may also have come after the crash. Only an error allows keys to remain.
			if _, err := strconv.Atoi(client.replies()); err == nil || acknowledged {
				g.expectKeys(1, "-")
			}
			g.expectKeys(0, "job")
		}
	})
}

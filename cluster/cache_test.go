package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
)

const (
	cachePartition = 16
	longestPause   = 2 * time.Second
)

// cacheCluster is a cluster with one durable partition, one cache partition and the default timings.
type cacheCluster struct {
	*testing.T
	net   *sim.Sim
	nodes []*nodetest.Peer // those that run and are connected
}

func startCacheCluster(t *testing.T, net *sim.Sim, ids string, configure func(*cluster.Options)) *cacheCluster {
	c := &cacheCluster{T: t, net: net}
	c.form(ids, configure, nodetest.Start)
	return c
}

// form starts a node for each letter of ids, and writes a job and a page.
func (c *cacheCluster) form(ids string, configure func(*cluster.Options), start func(*testing.T, cluster.Options) *nodetest.Peer) {
	t, net, replicas := c.T, c.net, 3
	for _, id := range strings.Split(ids, "") {
		o := cluster.Options{
			NodeID: id, Dir: t.TempDir(), Durable: true, Heartbeat: 500 * time.Millisecond, OpenBus: net.Open,
			StartUnsplit: true, SplitDelay: -1, Splitter: nodetest.Splitter{}, CacheDatabases: []int{1},
		}
		if len(c.nodes) > 0 {
			o.Join = []string{c.nodes[0].Addr()}
		}
		if configure != nil {
			configure(&o)
		}
		c.nodes, replicas = append(c.nodes, start(t, o)), cmp.Or(o.Replicas, replicas)
	}
	nodetest.Eventually(t, time.Minute, "the cluster has formed", nodetest.Formed(min(replicas, len(ids)), c.nodes...))
	nodetest.Add(t, c.nodes, 0, "job")
	nodetest.Add(t, c.nodes, cachePartition, "page")
}

func withCacheCluster(t *testing.T, ids string, configure func(*cluster.Options), test func(*cacheCluster)) {
	nodetest.Virtual(t, func(t *testing.T) { test(startCacheCluster(t, nodetest.Network(t), ids, configure)) })
}

func (c *cacheCluster) settle() {
	c.Helper()
	nodetest.Eventually(c.T, time.Minute, "all replicas are in place", func() string {
		if st := c.nodes[0].Status(c.Context()); st.Cache == nil || st.Cache.Led < st.Cache.Count {
			return nodetest.DescribeStatus(st)
		}
		return nodetest.Formed(min(c.nodes[0].Meta().Replicas, len(c.nodes)), c.nodes...)()
	})
}

// holders returns the leader of a partition, followed by its other replicas.
func (c *cacheCluster) holders(p int) (list []*nodetest.Peer) {
	for _, n := range c.nodes {
		if n.Readable(p) {
			list = slices.Insert(list, 0, n)
		} else if n.Replicas.Hosts(p) {
			list = append(list, n)
		}
	}
	return list
}

func (c *cacheCluster) omit(gone ...*nodetest.Peer) {
	c.nodes = slices.DeleteFunc(slices.Clone(c.nodes), func(n *nodetest.Peer) bool { return slices.Contains(gone, n) })
}

func (c *cacheCluster) crash(victims ...*nodetest.Peer) {
	for _, n := range victims {
		c.net.Crash(n.ID())
	}
	for _, n := range victims {
		n.Close()
	}
	c.omit(victims...)
}

func (c *cacheCluster) restart(stopped ...*nodetest.Peer) {
	stopped = slices.Clone(stopped)
	nodetest.RestartAll(c.T, stopped)
	c.nodes = append(c.nodes, stopped...)
}

// expectKept checks that the cache accepts a write within longestPause after an event, and still has its page.
func (c *cacheCluster) expectKept(event time.Time) {
	c.Helper()
	nodetest.Add(c.T, c.nodes, cachePartition, "other")
	if pause := time.Since(event); pause > longestPause {
		c.Errorf("the cache paused for %s", pause)
	}
	c.expect(1, 0)
}

func (c *cacheCluster) expect(pages, resets int) {
	c.Helper()
	got := nodetest.Read(c.T, c.nodes, cachePartition, "page")
	if st := c.holders(cachePartition)[0].Status(c.Context()); got != pages || st.Cache.Resets != resets || len(st.Lost) > 0 {
		c.Fatalf("%d pages after %d resets, want %d after %d; losses: %v", got, st.Cache.Resets, pages, resets, st.Lost)
	}
}

// expectNoOldReplica waits for a new epoch of cachePartition, and checks that no old page can be read at the moment when
// it first serves.
func (c *cacheCluster) expectNoOldReplica(everyone []*nodetest.Peer, old uint64) {
	c.Helper()
	const p = cachePartition
	nodetest.Eventually(c.T, time.Minute, "a new cache serves", func() string {
		if slices.ContainsFunc(c.nodes, func(n *nodetest.Peer) bool { return n.Readable(p) && n.Epoch(p) > old }) {
			return ""
		}
		return "the partition has no leader in a new epoch"
	})

	for _, n := range everyone {
		if n.Toy.Get(p, "page") > 0 && (n.Applied(p) > 0 || n.LeaseHolds(p) || slices.Contains(c.nodes, n)) {
			c.Errorf("node %s still has the old partition %d", n.ID(), p)
		}
	}
}

func TestCacheSurvivesOneFailure(t *testing.T) {
	for _, failure := range []string{"crash", "hang"} {
		for role, name := range []string{"leader", "follower"} {
			t.Run(failure+" of the "+name, func(t *testing.T) {
				withCacheCluster(t, "abc", nil, func(c *cacheCluster) {
					time.Sleep(3 * time.Second) // a new follower's election timeout is random
					victim, event := c.holders(cachePartition)[role], time.Now()
					if failure == "crash" {
						c.crash(victim)
					} else {
						c.net.Pause(victim.ID())
						c.omit(victim)
					}
					c.expectKept(event)

					time.Sleep(8 * time.Second)
					if st := c.nodes[0].Status(c.Context()); st.Cache.Healthy != 1 {
						c.Errorf("the third node has not rebuilt the replica:\n%s", nodetest.DescribeStatus(st))
					}
					c.expect(1, 0)
				})
			})
		}
	}
}

func TestCacheSurvivesARollingRestart(t *testing.T) {
	for _, durable := range []bool{true, false} {
		t.Run(fmt.Sprint("WAL ", durable), func(t *testing.T) {
			withCacheCluster(t, "abc", func(o *cluster.Options) { o.Durable = durable }, func(c *cacheCluster) {
				for _, n := range slices.Clone(c.nodes) {
					if err := n.Drain(c.Context()); err != nil {
						c.Fatal(err)
					}
					if r := n.Meta().Partitions[cachePartition].Find(n.ID()); r != nil && r.Role != meta.Learner {
						c.Errorf("node %s exits with a replica in the role %s", n.ID(), r.Role)
					}
					c.crash(n)
					c.expectKept(time.Now())

					c.restart(n)
					nodetest.Eventually(c.T, time.Minute, "the node is ready", func() string { _, why := c.nodes[2].Ready(); return why })
					if part := c.nodes[2].Meta().Partitions[cachePartition]; len(part.Replicas) != 2 || !part.Resting() {
						c.Errorf("node %s is ready while the cache has the replicas %+v", n.ID(), part.Replicas)
					}
				}
			})
		})
	}
}

func TestFullStopEmptiesOnlyTheCache(t *testing.T) {
	for _, test := range []struct {
		ids      string
		replicas int
		durable  bool
	}{{"a", 3, true}, {"ab", 3, true}, {"abc", 1, true}, {"abc", 2, false}, {"abc", 3, true}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			withCacheCluster(t, test.ids, func(o *cluster.Options) { o.Replicas, o.Durable = test.replicas, test.durable }, func(c *cacheCluster) {
				nodetest.Add(c.T, c.nodes, cachePartition, "a cached value")
				stopped := c.nodes
				for _, n := range stopped {
					c.net.Crash(n.ID())
				}
				for _, n := range stopped {
					if err := n.SaveAndClose(false); err != nil {
						c.Fatal(err)
					}
					expectNoFileWith(c.T, n.Opts.Dir, "a cached value")
				}

				c.nodes = nil
				c.restart(stopped...)
				c.settle()
				c.expect(0, 1)
				if got := nodetest.Read(c.T, c.nodes, 0, "job"); got != 1 {
					c.Errorf("%d jobs, want 1", got)
				}
			})
		})
	}
}

func expectNoFileWith(t *testing.T, dir, text string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if strings.Contains(string(content), text) {
			t.Errorf("%s contains %q", path, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCacheRestartsEmptyWhenBothVotersAreCutOff(t *testing.T) {
	withCacheCluster(t, "abcde", nil, func(c *cacheCluster) {
		everyone, voters := c.nodes, c.holders(cachePartition)
		c.omit(voters...)
		c.net.Partition([]string{voters[0].ID(), voters[1].ID()}, []string{c.nodes[0].ID(), c.nodes[1].ID(), c.nodes[2].ID()})
		c.expectNoOldReplica(everyone, 1)
		c.expect(0, 1)

		c.net.HealAll()
		c.nodes = everyone
		c.settle()
		c.expect(0, 1)
	})
}

// The fenced replica lacks the writes that the survivor has acknowledged alone, so it must not continue.
func TestFencedCacheReplicaDoesNotOutliveItsSurvivor(t *testing.T) {
	withCacheCluster(t, "abcde", nil, func(c *cacheCluster) {
		time.Sleep(3 * time.Second)
		everyone, voters := c.nodes, c.holders(cachePartition)
		c.net.Pause(voters[0].ID())
		c.omit(voters[0])
		nodetest.Add(c.T, c.nodes, cachePartition, "page") // the survivor has no time to resync another node
		c.crash(voters[1])
		c.net.Resume(voters[0].ID())
		c.nodes = append(c.nodes, voters[0])
		c.expectNoOldReplica(slices.DeleteFunc(everyone, func(n *nodetest.Peer) bool { return n == voters[1] }), 1)
		c.expect(0, 1)
	})
}

func TestCacheMovesToTheSentinelMaster(t *testing.T) {
	withCacheCluster(t, "abc", nil, func(c *cacheCluster) {
		third := c.nodes[slices.IndexFunc(c.nodes, func(n *nodetest.Peer) bool { return !n.Replicas.Hosts(cachePartition) })]
		c.commit(meta.Command{Kind: meta.Designate, ID: third.ID(), Generation: third.Incarnation()})
		nodetest.Eventually(c.T, time.Minute, "the master leads the cache", func() string {
			if holders := c.holders(cachePartition); len(holders) != 2 || !third.Readable(cachePartition) {
				return nodetest.DescribeStatus(third.Status(c.Context()))
			}
			return ""
		})
		c.expect(1, 0)
	})
}

func (c *cacheCluster) commit(cmd meta.Command) {
	c.Helper()
	if err := c.nodes[0].Metadata.CommitMeta(c.Context(), cmd); err != nil {
		c.Fatal(err)
	}
}

func TestRemovedNodeHandsOverItsCacheReplica(t *testing.T) {
	withCacheCluster(t, "abcd", nil, func(c *cacheCluster) {
		leader := c.holders(cachePartition)[0]
		c.omit(leader)
		c.commit(meta.Command{Kind: meta.Remove, ID: leader.ID()})
		nodetest.Eventually(c.T, time.Minute, "the node has left", func() string {
			if c.nodes[0].Meta().Nodes[leader.ID()] != nil {
				return "it is a member"
			}
			return ""
		})
		c.settle()
		c.expect(1, 0)
	})
}

func TestRecoverStartsAnEmptyCache(t *testing.T) {
	withCacheCluster(t, "abc", nil, func(c *cacheCluster) {
		lost := c.holders(cachePartition)
		c.crash(lost...)
		ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
		defer cancel()
		if err := c.nodes[0].Recover(ctx, []string{lost[0].ID(), lost[1].ID()}); err != nil {
			c.Fatal(err)
		}
		if got := nodetest.Read(c.T, c.nodes, cachePartition, "page"); got != 0 {
			c.Errorf("%d pages, want 0", got)
		}
	})
}

func TestIdleCacheWritesNoMetadata(t *testing.T) {
	withCacheCluster(t, "abc", nil, func(c *cacheCluster) {
		time.Sleep(5 * time.Second)
		_, before := c.nodes[0].MetaEnd()
		time.Sleep(20 * time.Second)
		if _, after := c.nodes[0].MetaEnd(); after != before {
			c.Errorf("the metadata log has grown from %d to %d entries", before, after)
		}

		st := c.nodes[0].Status(c.Context())
		if cache := st.Cache; st.State != "ok" || st.Count != 1 || st.Healthy != 1 || st.Tolerance.Failures != 1 ||
			cache.Count != 1 || cache.Copies != 2 || cache.Healthy != 1 || st.Partitions[1].Kind != "cache" || st.Partitions[1].Slots != [2]int{0, 16383} {
			c.Errorf("the status is %+v, with the cache %+v", st, cache)
		}
		request := cluster.FsyncRequest{Partitions: func(*cluster.Topology) []int { return []int{cachePartition} }, Abandoned: func() bool { return false }}
		if synced := c.nodes[0].Fsync(c.Context(), request); synced != (cluster.Synced{}) {
			c.Errorf("Fsync of the cache returns %+v", synced)
		}
	})
}

func TestFiguresCountCachePartitionsWithOneCopy(t *testing.T) {
	for name, test := range map[string]struct {
		nodes          string
		replicas, want int
	}{"a single node": {"a", 3, 0}, "one replica": {"abc", 1, 0}, "a crash": {"abc", 3, 1}} {
		t.Run(name, func(t *testing.T) {
			withCacheCluster(t, test.nodes, func(o *cluster.Options) { o.Replicas = test.replicas }, func(c *cacheCluster) {
				holders := c.holders(cachePartition)
				if got := holders[0].Figures().CacheOneCopy; got != 0 {
					c.Errorf("got %d in a healthy cluster", got)
				}

				for _, follower := range holders[1:] {
					c.crash(follower)
				}
				time.Sleep(3 * time.Second) // after the fencing, and before the rebuild
				if got := holders[0].Figures().CacheOneCopy; got != test.want {
					c.Errorf("got %d, want %d", got, test.want)
				}
			})
		})
	}
}

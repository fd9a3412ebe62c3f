package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/layout"
)

// split splits the cache, waits until its replicas have spread, and gives each new partition a page.
func (c *cacheCluster) split() {
	c.Helper()
	nodetest.Eventually(c.T, time.Minute, "the cache is split", func() string {
		if err := c.nodes[0].Split(c.Context(), layout.Cache); err != nil {
			return err.Error()
		}
		return ""
	})
	time.Sleep(15 * time.Second)
	c.settle()
	for _, p := range c.nodes[0].Meta().Layout().Cache().AllExcept(cachePartition) {
		nodetest.Add(c.T, c.nodes, p, "page")
	}
}

// lostWith returns the cache partitions that have replicas only on the given nodes.
func (c *cacheCluster) lostWith(nodes ...*nodetest.Peer) (lost []int) {
	for p := range c.nodes[0].Meta().Layout().Cache().All() {
		if !slices.ContainsFunc(c.holders(p), func(n *nodetest.Peer) bool { return !slices.Contains(nodes, n) }) {
			lost = append(lost, p)
		}
	}
	return lost
}

// expectOnlyLost checks that the given cache partitions have restarted empty, and that all others have their page.
func (c *cacheCluster) expectOnlyLost(lost []int) {
	c.Helper()
	for p := range c.nodes[0].Meta().Layout().Cache().All() {
		if pages := nodetest.Read(c.T, c.nodes, p, "page"); (pages == 0) != slices.Contains(lost, p) {
			c.Errorf("partition %d has %d pages; the partitions %v have lost their replicas", p, pages, lost)
		}
	}
}

// With Options.Strict no leader has a lease, so the cleanup must not depend on one.
func TestSplitCacheEmptiesOnlyTheLostPartitions(t *testing.T) {
	withCacheCluster(t, "abcde", func(o *cluster.Options) { o.Strict = true }, func(c *cacheCluster) {
		c.split()
		everyone, voters := c.nodes, c.holders(cachePartition)
		lost := c.lostWith(voters...)
		c.omit(voters...)
		c.net.Partition([]string{voters[0].ID(), voters[1].ID()}, []string{c.nodes[0].ID(), c.nodes[1].ID(), c.nodes[2].ID()})

		c.expectNoOldReplica(everyone, voters[0].Epoch(cachePartition))
		c.expectOnlyLost(lost)
		c.expect(0, len(lost))
	})
}

func TestSplitCacheSurvivesACrashAndARollingRestart(t *testing.T) {
	withCacheCluster(t, "abc", nil, func(c *cacheCluster) {
		c.split()
		for i, n := range append(slices.Clone(c.nodes), nil) {
			if i == 3 {
				n = c.nodes[0] // it crashes
				time.Sleep(5 * time.Second)
			} else if err := n.Drain(c.Context()); err != nil {
				c.Fatal(err)
			}
			event := time.Now()
			c.crash(n)
			for p := range n.Meta().Layout().Cache().All() {
				if nodetest.Read(c.T, c.nodes, p, "page") != 1 {
					c.Fatalf("partition %d is empty after the stop of node %s", p, n.ID())
				}
			}
			c.expectKept(event)

			c.restart(n)
			nodetest.Eventually(c.T, time.Minute, "the node is ready", func() string { _, why := c.nodes[2].Ready(); return why })
		}
	})
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// clusterShape is the size and the configuration of a cluster.
type clusterShape struct {
	name     string
	nodes    int
	settings []string
	split    bool // the cache is split before the measurement, or the durable data if there is no cache database
}

var (
	onePartition      = clusterShape{name: "three nodes", nodes: 3, settings: []string{"--partitions", "auto", "--cluster-secret", secret.New().Text()}}
	sixteenPartitions = clusterShape{name: "16 partitions", nodes: 3, settings: []string{"--partitions", "16"}}
	sixNodes          = clusterShape{name: "six nodes", nodes: 6, settings: append([]string{"--evict-db", cacheDB, "--appendonly", "no"}, onePartition.settings...), split: true}
	sixNodesSplit     = clusterShape{name: "six nodes, split", nodes: 6, settings: onePartition.settings, split: true}
)

const (
	cacheDB     = "1"
	oneNodeName = "one node"
	// shapeSeparator separates the workload from the deployment in the name of a row.
	shapeSeparator = " / "
)

// colocated returns sixNodesSplit with colocation rules.
func colocated(prefixes string) clusterShape {
	s := sixNodesSplit
	s.name, s.settings = "six nodes, colocated", append([]string{"--colocate", prefixes}, s.settings...)
	return s
}

func (b *bench) startShape(s clusterShape, delay time.Duration, settings ...string) (target, error) {
	t, err := b.startCluster(s.nodes, delay, slices.Concat(s.settings, settings)...)
	if err == nil && s.split {
		if err = split(t.cluster); err != nil {
			t.close()
		}
	}
	if err != nil {
		return t, fmt.Errorf("start %s: %w", s.name, err)
	}
	return t, nil
}

// split splits the kind of partition that growth splits, unless it has split by itself, and waits until the cluster has settled.
func split(c *testcluster.Cluster) error {
	err := c.Await("the split", testcluster.Timeout, func(n *testcluster.Node) error {
		if s, err := n.Status(); err != nil || s.Count > 1 || s.Cache != nil && s.Cache.Count > 1 {
			return err
		}
		_, err := n.Do("NODE", "SPLIT")
		return cmp.Or(err, errors.New("the node still has one partition"))
	})
	if err != nil {
		return err
	}
	return c.AwaitSettled(testcluster.Timeout)
}

// addShapes adds clusters whose clients use all nodes.
func (b *bench) addShapes(servers *lineup, shapes []clusterShape, delay time.Duration, settings ...string) error {
	for _, s := range shapes {
		t, err := b.startShape(s, delay, settings...)
		if err != nil {
			return err
		}
		if err := servers.add(s.name, t, s.nodes); err != nil {
			return err
		}
	}
	return nil
}

package main

import "slices"

const spreadChapter = "spread"

// layout is a cluster and the number of its nodes that clients connect to.
type layout struct {
	clusterShape
	entryNodes int
}

var layouts = []layout{{onePartition, 3}, {sixteenPartitions, 3}, {sixNodesSplit, 6}, {sixNodesSplit, 1}}

func (l layout) loads() []commandLoad {
	single, mget, script := keyspace.getAndSet(1), multiKey(10).with("MGET [ key:$k ]"), twoKeyScript()
	script.movesLeaders = l.name == sixteenPartitions.name
	suffix := shapeSeparator + l.name
	if l.entryNodes == 1 {
		suffix += ", one address"
	}
	// Multi-key requests come last, because they can bring leaders together.
	return withSuffix(slices.Concat(single, keyspace.getAndSet(16), mget, []commandLoad{script}), suffix)
}

// spread measures the layouts in which nodes must forward requests.
func (b *bench) spread() error {
	var primaries lineup
	defer primaries.close()
	if err := b.addPrimaries(&primaries, 0); err != nil {
		return err
	}
	return b.compareLayouts(primaries, nil)
}

// compareLayouts compares each layout with the baselines, and with the same layout of another build unless that is nil.
func (b *bench) compareLayouts(baselines lineup, other *bench) error {
	for _, l := range layouts {
		if !slices.ContainsFunc(l.loads(), func(c commandLoad) bool { return b.timed.selects(c.name()) }) {
			continue
		}
		if err := b.compareLayout(l, baselines, other); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) compareLayout(l layout, baselines lineup, other *bench) error {
	var servers lineup
	defer servers.close()
	if err := b.addCluster(&servers, "cached", l.clusterShape, l.entryNodes); err != nil {
		return err
	}
	if other != nil {
		if err := other.addCluster(&servers, anotherBuild, l.clusterShape, l.entryNodes); err != nil {
			return err
		}
	}
	if l.entryNodes == 1 {
		servers[0].convergeTimeout = b.timed.converge
	}
	b.compareLoads(spreadChapter, l.loads(), slices.Concat(servers, baselines))
	return nil
}

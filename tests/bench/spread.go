package main

import "slices"

const spreadChapter = "spread"

// layout is the size of a cluster and the number of its nodes that clients connect to.
type layout struct {
	name              string
	nodes, entryNodes int
	partitions        string
}

var layouts = []layout{
	{"three addresses", 3, 3, "16"},
	{"three addresses, `partitions auto`", 3, 3, "auto"},
	{"six nodes, six addresses", 6, 6, "16"},
	{"six nodes, one address", 6, 1, "16"},
}

func (l layout) loads() []commandLoad {
	single := keyspace.getAndSet(1)
	mget, script := multiKey(10, 0).with("MGET [ key:$k ]"), twoKeyScript().withGoal(0)
	if l.nodes == 3 {
		single[0].goal, mget[0].goal, script.goal = 1.3, 1.5, 6
		script.movesLeaders = true
	}
	// Multi-key requests come last, because they can bring leaders together.
	return withSuffix(slices.Concat(single, keyspace.getAndSet(16), mget, []commandLoad{script}), ", "+l.name)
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
		if other != nil && l.partitions == "auto" {
			continue // the other build may not have this setting
		}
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
	if err := b.addCluster(&servers, "cached", l.nodes, l.entryNodes, "--partitions", l.partitions); err != nil {
		return err
	}
	if other != nil {
		if err := other.addCluster(&servers, anotherBuild, l.nodes, l.entryNodes, "--partitions", l.partitions); err != nil {
			return err
		}
	}
	if l.entryNodes == 1 {
		servers[0].convergeTimeout = b.timed.converge
	}
	b.compareLoads(spreadChapter, l.loads(), slices.Concat(servers, baselines))
	return nil
}

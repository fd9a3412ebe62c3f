package main

import "slices"

const throughputChapter = "throughput"

// keyspace is the data of the GET and SET workloads.
var keyspace = commandLoad{size: 100, unit: "B", keys: manyKeys, perKey: "SET key:$i $v", reuse: true}

func (l commandLoad) getAndSet(depth int) []commandLoad {
	return l.pipelined(depth).with("GET key:$k", "SET key:$k $v")
}

func throughputLoads() []commandLoad {
	large, crowded := keyspace, keyspace
	large.size, crowded.conns = 1000, 500
	counters := commandLoad{keys: manyKeys, perKey: "SET key:$i 1000", reuse: true}
	return slices.Concat(
		keyspace.getAndSet(1), crowded.getAndSet(1), keyspace.getAndSet(16), keyspace.getAndSet(64),
		keyspace.with("SET EX = SET key:$k $v EX 1000"),
		counters.with("INCR key:$k", "EXPIRE key:$k 1000"),
		large.getAndSet(16),
	)
}

// throughput measures the most common commands on a standalone node, and the noise of that measurement.
func (b *bench) throughput() error {
	specs := b.standaloneSpecs()
	twin := specs[1]
	twin.Name = secondInstance
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(append(specs, twin)); err != nil {
		return err
	}
	b.compareLoads(throughputChapter, throughputLoads(), servers)
	return nil
}

package main

import "fmt"

const (
	patternsChapter = "patterns"
	idleWorkers     = 2000
)

// patternLoads returns two application patterns, each in a small and a large form that should cost about the same.
func patternLoads() []commandLoad {
	poll := func(queues int, unit string) commandLoad {
		l := commandLoad{size: queues, unit: unit, depth: 1, conns: idleWorkers, perRun: idleWorkers}
		return l.with("idle BRPOP = BRPOP [ queue:$j ] 1")[0]
	}
	flipBit := func(bytes int, size string) commandLoad {
		lastBit := 8*bytes - 1
		l := commandLoad{keys: lastBit, depth: 1, setup: fmt.Sprint("SETBIT bitmap ", lastBit, " 1"), suffix: ", bitmap of " + size}
		return l.script("script with SETBIT", "1 bitmap $k",
			"return redis.call('SETBIT', KEYS[1], ARGV[1], 1 - redis.call('GETBIT', KEYS[1], ARGV[1]))")
	}
	return []commandLoad{poll(1, "empty queue"), poll(20, "empty queues"), flipBit(1<<10, "1 KiB"), flipBit(16<<20, "16 MiB")}
}

// patterns measures a default cluster whose clients use all nodes.
func (b *bench) patterns() error {
	var servers lineup
	defer servers.close()
	if err := b.addCluster(&servers, "cached", 3, 3); err != nil {
		return err
	}
	products := bench{rivals: b.rivalsOf(chapter{baselines: allProducts})}
	if err := products.addPrimaries(&servers); err != nil {
		return err
	}
	b.compareLoads(patternsChapter, patternLoads(), servers)
	return nil
}

package main

import (
	"fmt"
	"slices"
	"strconv"
)

const (
	sizesChapter   = "sizes"
	sizesMaxmemory = 256 << 20
)

var sizesSettings = []string{"--maxmemory", strconv.Itoa(sizesMaxmemory)}

// sizedLoad is a web tier workload with larger values.
type sizedLoad struct {
	size int
	full bool // the data exceeds maxmemory
}

func sizedLoads(full bool) []sizedLoad {
	return []sizedLoad{{1000, full}, {10_000, full}, {100_000, full}, {1_000_000, full}}
}

func (l sizedLoad) load() webLoad { return webLoad{min(4000, 80_000_000/l.size), 20} }

func (l sizedLoad) setting() webSetting {
	if l.full {
		return webSetting{suffix: fullMemory.suffix, data: commandLoad{size: l.size, keys: sizesMaxmemory / 10 * 13 / l.size}}
	}
	return webSetting{data: commandLoad{size: l.size, keys: sizesMaxmemory / 4 / l.size}}
}

func (l sizedLoad) name() string {
	return fmt.Sprintf("%s KB, %s per second%s", whole(float64(l.size/1000)), whole(float64(l.load().rate)), l.setting().suffix)
}

// prepare replaces all keys with those of the workload.
func (l sizedLoad) prepare(p *endpoint) error {
	if _, err := p.do("FLUSHALL", "SYNC"); err != nil {
		return err
	}
	if err := p.prepareWeb(l.setting()); err != nil || !l.full {
		return err
	}
	_, err := p.keysAfterEviction(l.setting().data.keys)
	return err
}

// valueSizes measures values of up to 1 MB, on one node and on three.
func (b *bench) valueSizes() error {
	var single, replicated lineup
	defer single.close()
	defer replicated.close()
	if err := single.addStandalone(b.standaloneSpecs(sizesSettings...)); err != nil {
		return err
	}
	single[0].name = oneNodeName
	if err := b.addCaches(&replicated, sizesSettings...); err != nil {
		return err
	}
	for _, servers := range []lineup{single, replicated} {
		for _, l := range slices.Concat(sizedLoads(false), sizedLoads(true)) {
			b.measureRow(sizesChapter, l.name()+shapeSeparator+servers[0].name, func() error { return b.compareSize(l, servers) })
		}
	}
	return nil
}

// addCaches adds a cluster with one partition and the first rival with two replicas, each with an eviction policy.
func (b *bench) addCaches(servers *lineup, settings ...string) error {
	if err := b.addShapes(servers, []clusterShape{onePartition}, 0, settings...); err != nil {
		return err
	}
	return (&bench{rivals: b.rivals[:1]}).addPrimaries(servers, 0, append([]string{"--maxmemory-policy", redisPolicy}, settings...)...)
}

// compareSize reports no p99, because a run has too few large requests.
func (b *bench) compareSize(l sizedLoad, servers lineup) error {
	for _, p := range servers {
		if err := l.prepare(p); err != nil {
			return fmt.Errorf("fill %s: %w", p.name, err)
		}
	}
	sides, err := b.interleaveWeb(servers, l.setting(), l.load(), b.timed.warmUp, b.timed.webRun*2/3)
	if err != nil {
		return err
	}
	shown := []string{coresUnit, getMedianUnit, setMedianUnit}
	if servers[0].cluster != nil {
		shown = slices.Insert(shown, 1, busiestUnit)
	}
	b.addWebRows(sizesChapter, l.name(), shown, sides[0], sides[1])
	return nil
}

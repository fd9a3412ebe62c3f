package main

import "time"

const (
	idleChapter = "idle"
	idleCPUUnit = "CPU per node, % of a core"
	idleRSSUnit = "RSS per node, MiB"
)

// idle measures empty servers whose clients send nothing. It observes all servers at the same time.
func (b *bench) idle() error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(b.standaloneSpecs()); err != nil {
		return err
	}
	servers[0].name = oneNodeName
	if err := b.addShapes(&servers, []clusterShape{onePartition, sixteenPartitions}, 0); err != nil {
		return err
	}
	if err := b.addPrimaries(&servers, 0); err != nil {
		return err
	}
	time.Sleep(b.timed.adapt)
	sides := each(servers, func(p *endpoint) webSide { return webSide{name: p.name} })
	for range b.pairs {
		if err := observeIdle(servers, sides, 2*b.timed.webRun); err != nil {
			return err
		}
	}
	for _, pair := range []struct{ ours, baseline int }{{0, 1}, {2, 4}, {3, 4}} {
		b.addWebRows(idleChapter, "no requests", []string{idleCPUUnit, idleRSSUnit}, sides[pair.ours], sides[pair.baseline])
	}
	return nil
}

// observeIdle adds a run of duration d to each side.
func observeIdle(servers lineup, sides []webSide, d time.Duration) (err error) {
	before := make([][]time.Duration, len(servers))
	for i, p := range servers {
		if before[i], err = p.cpu(); err != nil {
			return err
		}
	}
	time.Sleep(d)
	for i, p := range servers {
		used, _, err := p.cpuSince(before[i])
		if err != nil {
			return err
		}
		rss, err := p.meanRSS()
		if err != nil {
			return err
		}
		percent := 100 * used.Seconds() / d.Seconds() / float64(len(p.nodes))
		sides[i].runs = append(sides[i].runs, webResult{byUnit: map[string]float64{idleCPUUnit: percent, idleRSSUnit: mebibytes(rss)}})
	}
	return nil
}

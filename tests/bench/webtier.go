package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	webTierChapter = "webtier"
	// Below warmUpRate requests per second, the warm-up is longer, because a cluster needs enough requests to adapt.
	warmUpRate = 3000
)

// The units of the web tier's rows.
const (
	coresUnit     = "Cores, all servers"
	busiestUnit   = "Cores, busiest node"
	getMedianUnit = "GET p50 ms"
	getTailUnit   = "GET p99 ms"
	setMedianUnit = "SET p50 ms"
	setTailUnit   = "SET p99 ms"
)

var webUnits = []string{coresUnit, busiestUnit, getMedianUnit, getTailUnit, setMedianUnit, setTailUnit}

// webLoad is an open-loop mix of GETs and SETs.
type webLoad struct {
	rate       int // requests per second
	setPercent int
}

func (l webLoad) name() string {
	mix := fmt.Sprintf("%d %% SET", l.setPercent)
	switch l.setPercent {
	case 0:
		mix = "GET only"
	case 100:
		mix = "SET only"
	}
	return fmt.Sprintf("%s per second, %s", number(float64(l.rate)), mix)
}

// typicalLoad is the workload that compares layouts and networks.
var typicalLoad = webLoad{5000, 10}

func mixedLoads() []webLoad { return []webLoad{{1000, 10}, typicalLoad, {15_000, 10}} }

// webSetting is a configuration of the servers, with the workloads that run on it.
type webSetting struct {
	suffix string      // the end of the rows' names
	data   commandLoad // the number of keys and the size of their values
	full   bool        // memory is full, and every SET adds a key
	delay  time.Duration
	loads  []webLoad
}

var (
	ampleMemory = webSetting{data: webKeys, loads: append(mixedLoads(), webLoad{5000, 0}, webLoad{5000, 100})}
	fullMemory  = webSetting{suffix: ", full memory", data: webKeys, full: true, loads: mixedLoads()}
)

// webTier measures unsaturated servers whose clients are spread over all nodes.
func (b *bench) webTier() error {
	if err := b.compareWebSetting(ampleMemory, onePartition); err != nil {
		return err
	}
	if err := b.compareWebSetting(fullMemory, onePartition); err != nil {
		return err
	}
	return b.compareWebSetting(webSetting{data: webKeys, loads: []webLoad{typicalLoad}}, sixNodesSplit)
}

func (b *bench) compareWebSetting(s webSetting, shapes ...clusterShape) error {
	if !slices.ContainsFunc(s.loads, func(l webLoad) bool { return b.timed.selects(l.name() + s.suffix) }) {
		return nil
	}
	servers, err := b.startWebTier(s, b.rivals, shapes...)
	if err != nil {
		return err
	}
	defer servers.close()
	for _, l := range s.loads {
		b.measureRow(webTierChapter, l.name()+s.suffix, func() error { return b.compareWebLoad(s, l, servers) })
	}
	return nil
}

// startWebTier starts and fills a cluster of each shape, and a primary with two replicas for each rival.
func (b *bench) startWebTier(s webSetting, rivals []rival, shapes ...clusterShape) (servers lineup, err error) {
	defer func() {
		if err != nil {
			servers.close()
		}
	}()
	var settings []string
	if s.full {
		settings = fullSettings
	}
	if err := b.addShapes(&servers, shapes, s.delay, settings...); err != nil {
		return servers, err
	}
	if err := (&bench{rivals: rivals}).addPrimaries(&servers, s.delay, settings...); err != nil {
		return servers, err
	}
	for _, p := range servers {
		if err := p.prepareWeb(s); err != nil {
			return servers, fmt.Errorf("fill %s: %w", p.name, err)
		}
	}
	return servers, nil
}

// compareWebLoad compares each server with the last one.
func (b *bench) compareWebLoad(s webSetting, l webLoad, servers lineup) error {
	warmUp := b.timed.warmUp * time.Duration(max(1, warmUpRate/l.rate))
	sides, err := b.interleaveWeb(servers, s, l, warmUp, b.timed.webRun)
	if err != nil {
		return err
	}
	last := len(sides) - 1
	for _, ours := range sides[:last] {
		b.addWebRows(webTierChapter, l.name()+s.suffix, webUnits, ours, sides[last])
	}
	return nil
}

// webSide holds the results of one deployment, by round.
type webSide struct {
	name string
	runs []webResult
}

func (s webSide) values(unit string) []float64 {
	return each(s.runs, func(r webResult) float64 { return r.byUnit[unit] })
}

func (s webSide) caveat() string {
	if median(each(s.runs, func(r webResult) float64 { return r.unsent })) > 0.01 {
		return s.name + " did not keep up"
	}
	return ""
}

// interleaveWeb is inTurns for an open-loop workload.
func (b *bench) interleaveWeb(servers lineup, s webSetting, l webLoad, warmUp, run time.Duration) (sides []webSide, err error) {
	results, err := inTurns(b.pairs, servers, func(p *endpoint) (webResult, error) { return p.runWarmWeb(s, l, warmUp, run) })
	for i, runs := range results {
		sides = append(sides, webSide{servers[i].name, runs})
	}
	return sides, err
}

// addWebRows adds a row for each of the units that the workload has. With an empty baseline, the rows have no ratio.
func (b *bench) addWebRows(chapter, what string, units []string, ours, baseline webSide) {
	for _, unit := range units {
		if _, measured := ours.runs[0].byUnit[unit]; measured {
			w := pairedRow(chapter, what+shapeSeparator+ours.name, unit, [2][]float64{ours.values(unit), baseline.values(unit)})
			w.Best, w.Caveat = baseline.name, cmp.Or(ours.caveat(), baseline.caveat())
			b.report.add(w)
		}
	}
}

// each returns the results of f for the elements of list.
func each[T, U any](list []T, f func(T) U) (results []U) {
	for _, element := range list {
		results = append(results, f(element))
	}
	return results
}

// webTierTable returns one table for all workloads, including those that lack GETs or SETs.
func webTierTable(rows []row) string {
	t := table{corner: "Workload"}
	for _, w := range rows {
		t.set(w.label(), w.Unit, cell(w))
	}
	return t.markdown()
}

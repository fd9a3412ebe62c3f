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
	getMedianUnit = "GET p50 ms"
	getTailUnit   = "GET p99 ms"
	setMedianUnit = "SET p50 ms"
	setTailUnit   = "SET p99 ms"
)

var webUnits = []string{coresUnit, getMedianUnit, getTailUnit, setMedianUnit, setTailUnit}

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

func mixedLoads() []webLoad { return []webLoad{{1000, 10}, {5000, 10}, {15_000, 10}} }

// webSetting is a configuration of the servers, with the workloads that run on it.
type webSetting struct {
	suffix string // the end of the rows' names
	full   bool   // memory is full, and every SET adds a key
	delay  time.Duration
	loads  []webLoad
}

var (
	ampleMemory  = webSetting{loads: append(mixedLoads(), webLoad{5000, 0}, webLoad{5000, 100})}
	fullMemory   = webSetting{suffix: ", full memory", full: true, loads: mixedLoads()}
	distantNodes = webSetting{suffix: ", 1 ms between nodes", delay: time.Millisecond, loads: mixedLoads()}
)

// webGoals limits the ratios to the best baseline, for each shape. With 16 partitions, a ratio of up to firstStep
// meets a goal in part.
var webGoals = []struct {
	what, unit               string
	sixteen, firstStep, auto float64
}{
	{"1,000 per second, 10 % SET", coresUnit, 1.5, 2, 1.7},
	{"5,000 per second, 10 % SET", coresUnit, 1.5, 2, 1.7},
	{"15,000 per second, 10 % SET", coresUnit, 1.5, 2, 1.7},
	{"5,000 per second, 10 % SET", getMedianUnit, 1.2, 0, 1.2},
	{"5,000 per second, 10 % SET", getTailUnit, 2, 0, 2},
	{"5,000 per second, SET only", coresUnit, 2, 0, 2},
}

// webTier measures unsaturated servers whose clients are spread over all nodes.
func (b *bench) webTier() error {
	if b.timed.webRun <= 0 {
		return fmt.Errorf("-web-run is %s; set a positive duration", b.timed.webRun)
	}
	for _, s := range []webSetting{ampleMemory, fullMemory, distantNodes} {
		if !slices.ContainsFunc(s.loads, func(l webLoad) bool { return b.timed.selects(l.name() + s.suffix) }) {
			continue
		}
		servers, err := b.startWebTier(s, clusterShapes[:2], b.rivals)
		if err != nil {
			return fmt.Errorf("start the servers%s: %w", s.suffix, err)
		}
		for _, l := range s.loads {
			b.measureRow(webTierChapter, l.name()+s.suffix, func() error { return b.compareWebLoad(s, l, servers) })
		}
		servers.close()
	}
	return nil
}

// startWebTier starts and fills a cluster of each shape, and a primary with two replicas for each rival.
func (b *bench) startWebTier(s webSetting, shapes []clusterShape, rivals []rival) (servers lineup, err error) {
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

func (b *bench) compareWebLoad(s webSetting, l webLoad, servers lineup) error {
	results, err := inTurns(b.pairs, servers, func(p *endpoint) (webResult, error) {
		warmUp := b.timed.warmUp * time.Duration(max(1, warmUpRate/l.rate))
		if p.cluster == nil {
			warmUp /= 10 // a baseline does not adapt to its traffic
		}
		if warmUp > 0 {
			if _, err := p.runWeb(s, l, warmUp); err != nil {
				return webResult{}, fmt.Errorf("warm-up: %w", err)
			}
		}
		return p.runWeb(s, l, b.timed.webRun)
	})
	if err != nil {
		return err
	}
	clusters := max(1, slices.IndexFunc(servers, func(p *endpoint) bool { return p.cluster == nil })) // with -beside, the baseline is a cluster
	for i := range clusters {
		for _, w := range webRows(l.name()+s.suffix, slices.Concat(servers[i:i+1], servers[clusters:]), slices.Concat(results[i:i+1], results[clusters:])) {
			b.report.add(w)
		}
	}
	return nil
}

// webRows compares the first server with the best of the others, for each unit that the workload has.
func webRows(what string, servers lineup, results [][]webResult) (rows []row) {
	var caveat string
	for i, runs := range results {
		if median(each(runs, func(r webResult) float64 { return r.unsent })) > 0.01 {
			caveat = cmp.Or(caveat, servers[i].name+" did not keep up")
		}
	}
	for _, unit := range webUnits {
		if _, measured := results[0][0].byUnit[unit]; !measured {
			continue
		}
		values := each(results, func(runs []webResult) []float64 {
			return each(runs, func(r webResult) float64 { return r.byUnit[unit] })
		})
		medians := each(values[1:], median)
		best := 1 + slices.Index(medians, slices.Min(medians))
		w := pairedRow(webTierChapter, what+shapeSeparator+servers[0].name, unit, [2][]float64{values[0], values[best]})
		w.Best, w.Caveat = servers[best].name, caveat
		for _, g := range webGoals {
			if g.what == what && g.unit == unit && w.Best != anotherBuild {
				w.Target, w.Met = limit(w.Ratio, g.sixteen, g.firstStep)
				if servers[0].name == autoPartitions {
					w.Target, w.Met = limit(w.Ratio, g.auto, 0)
				}
			}
		}
		rows = append(rows, w)
	}
	return rows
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
	for _, w := range rows {
		t.addGoal(w.label(), w.verdict())
	}
	return t.markdown()
}

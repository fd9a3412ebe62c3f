package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// timedOptions holds the flags of the chapters whose runs are calibrated to a duration.
type timedOptions struct {
	rows     *regexp.Regexp
	run      time.Duration
	converge time.Duration
	webRun   time.Duration
	appRun   time.Duration
	warmUp   time.Duration
	adapt    time.Duration
	tlsConns int
}

func (o *timedOptions) registerFlags() {
	flag.Func("rows", "measure the rows that match this `regexp` instead of those of the page, and save nothing", func(s string) (err error) {
		o.rows, err = regexp.Compile(s)
		return err
	})
	flag.DurationVar(&o.run, "run", 0, "calibrated chapters: server CPU `time` per run (default: 20ms for commands, 40ms for features, 750ms for oneaddress and spread, otherwise 500ms)")
	flag.DurationVar(&o.converge, "converge", 40*time.Second, "longest `time` to wait for leaders to move to the node that the clients use")
	flag.DurationVar(&o.webRun, "web-run", 1500*time.Millisecond, "open-loop chapters: `duration` of a run")
	flag.DurationVar(&o.appRun, "app-run", 20*time.Second, "production: `duration` of a run")
	flag.DurationVar(&o.warmUp, "warm-up", time.Second, "open-loop chapters and spread: `duration` of the unmeasured load before each run; libraries: scales the warm-up")
	flag.IntVar(&o.tlsConns, "tls-conns", 5000, "tls: the larger `number` of connections, which also scales the runs")
	flag.DurationVar(&o.adapt, "adapt", 5*time.Second, "spread: `duration` of the unmeasured load before a workload that can move leaders")
}

func (o *timedOptions) selects(name string) bool { return o.rows == nil || o.rows.MatchString(name) }

// runTime returns the server CPU time of one run in a chapter.
func (o *timedOptions) runTime(chapter string) time.Duration {
	if chapter == commandsChapter {
		return cmp.Or(o.run, 20*time.Millisecond)
	}
	if chapter == featuresChapter {
		return cmp.Or(o.run, 40*time.Millisecond)
	}
	if chapter == oneAddressChapter || chapter == spreadChapter {
		return cmp.Or(o.run, 750*time.Millisecond) // several servers share it
	}
	return cmp.Or(o.run, 500*time.Millisecond)
}

// measureRow runs measure if the row is selected. A failure is reported on the page and fails the
// run, but does not stop the chapter.
func (b *bench) measureRow(chapter, name string, measure func() error) {
	if !b.timed.selects(name) {
		return
	}
	if err := measure(); err != nil {
		say("%v", err)
		b.report.skip("%s: the workload \"%s\" failed.", chapter, name)
		b.violations = append(b.violations, fmt.Sprintf("%s: %s: %v", chapter, name, err))
	}
}

func (b *bench) compareStandalone(chapter string, loads []commandLoad, settings ...string) error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(b.standaloneSpecs(settings...)); err != nil {
		return err
	}
	b.compareLoads(chapter, loads, servers)
	return nil
}

func (b *bench) compareLoads(chapter string, loads []commandLoad, servers lineup) {
	for _, l := range loads {
		b.measureRow(chapter, l.name(), func() error { return b.compareLoad(chapter, l, servers) })
	}
}

// compareLoad measures a workload on every server that has its command.
func (b *bench) compareLoad(chapter string, l commandLoad, servers lineup) error {
	e := &expander{load: l}
	var capable lineup
	for i, p := range servers {
		err := p.prepare(e)
		if err != nil {
			err = fmt.Errorf("setup: %w", err)
		} else {
			_, err = p.run(e, p.requests)
		}
		if err != nil && i > 0 && strings.Contains(err.Error(), "unknown command") {
			continue
		} else if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		capable = append(capable, p)
	}
	if len(capable) < 2 && chapter != featuresChapter {
		return errors.New("no baseline server has the command")
	}
	if l.movesLeaders {
		for _, p := range capable {
			if err := p.warmUp(e, b.timed.adapt); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	sides, err := b.interleave(capable, func(p *endpoint) (outcome, error) {
		if chapter == spreadChapter {
			if err := p.warmUp(e, b.timed.warmUp); err != nil {
				return outcome{}, err
			}
		}
		return p.runFor(e, b.timed.runTime(chapter))
	})
	if err != nil {
		return err
	}
	b.addLoadRows(chapter, l.name(), servers[0], sides)
	return nil
}

// addLoadRows adds a row for each metric of a closed-loop workload.
func (b *bench) addLoadRows(chapter, what string, ours *endpoint, sides []*contender) {
	if chapter == featuresChapter {
		b.report.add(featureRow(what, sides))
		return
	}
	sides = b.addNoise(chapter, what, sides)
	for metric := range units {
		if chapter == commandsChapter && metric != cpuMetric || metric == busiestMetric && len(ours.nodes) == 1 {
			continue
		}
		r := bestRow(chapter, what, metric, sides)
		r.Caveat = ours.caveat()
		b.report.add(r)
	}
}

// inTurns measures every server once per round, and rotates their order. It returns the results by server.
func inTurns[T any](rounds int, servers lineup, measure func(*endpoint) (T, error)) ([][]T, error) {
	results := make([][]T, len(servers))
	for round := range rounds {
		for turn := range servers {
			i := (round + turn) % len(servers)
			if err := servers[i].converge(); err != nil {
				return nil, err
			}
			result, err := measure(servers[i])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", servers[i].name, err)
			}
			results[i] = append(results[i], result)
		}
	}
	return results, nil
}

// interleave is inTurns for the closed-loop workloads of a chapter.
func (b *bench) interleave(servers lineup, measure func(*endpoint) (outcome, error)) (sides []*contender, err error) {
	results, err := inTurns(b.pairs, servers, measure)
	for i, outcomes := range results {
		sides = append(sides, &contender{name: servers[i].name})
		for _, o := range outcomes {
			sides[i].record(o)
		}
	}
	return sides, err
}

// Indexes into units and contender.got.
const (
	rateMetric = iota
	cpuMetric
	busiestMetric
	latencyMetric
)

func (c *contender) record(o outcome) {
	for metric, v := range []float64{o.rps, o.usec, o.busiest, o.p99} {
		c.got[metric] = append(c.got[metric], v)
	}
}

// bestRow compares the first side with the other side that has the best median of a metric.
func bestRow(chapter, what string, metric int, sides []*contender) row {
	best := slices.MinFunc(sides[1:], func(x, y *contender) int {
		if metric == rateMetric {
			x, y = y, x
		}
		return cmp.Compare(median(x.got[metric]), median(y.got[metric]))
	})
	r := pairedRow(chapter, what, units[metric], [2][]float64{sides[0].got[metric], best.got[metric]})
	r.Best = best.name
	return r
}

// pairedRow is the row of a figure that was taken of both sides in turn: ours first.
func pairedRow(chapter, what, unit string, got [2][]float64) row {
	return row{Chapter: chapter, What: what, Unit: unit, RawOurs: got[0], RawPeer: got[1],
		Ours: median(got[0]), Peer: median(got[1]), Ratio: median(ratios(got[0], got[1]))}
}

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	librariesChapter = "libraries"
	libraryDelay     = 500 * time.Microsecond
	libraryConns     = 48
	libraryRun       = 700 * time.Millisecond
)

// clusterShape is a cluster that is measured in turns with others.
type clusterShape struct {
	name       string
	nodes      int
	partitions string
}

// The names of the shapes.
const (
	sixteenPartitions = "16 partitions"
	autoPartitions    = "`partitions auto`"
	sixNodes          = "Six nodes"
)

var clusterShapes = []clusterShape{{sixteenPartitions, 3, "16"}, {autoPartitions, 3, "auto"}, {sixNodes, 6, "16"}}

// shapeGoals holds the lowest acceptable ratio for each of clusterShapes, or 0 for none.
type shapeGoals [3]float64

// libraries measures the command sequences of common libraries, with a delay between the servers.
func (b *bench) libraries() error {
	var servers lineup
	defer servers.close()
	if err := b.addShapes(&servers, clusterShapes, libraryDelay); err != nil {
		return err
	}
	if err := b.addPrimaries(&servers, libraryDelay); err != nil {
		return err
	}
	patterns := libraryPatterns()
	if err := warmUpClusters(servers, patterns[0], 5*b.timed.warmUp); err != nil {
		return err
	}
	for _, l := range patterns {
		b.measureRow(librariesChapter, l.name, func() error {
			if err := warmUpClusters(servers, l, b.timed.warmUp/2); err != nil {
				return err
			}
			return b.compareShapes(librariesChapter, l.name, l.goals, servers, func(p *endpoint) (outcome, error) {
				return p.runPattern(l, libraryRun)
			})
		})
	}
	return nil
}

func warmUpClusters(servers lineup, l libraryPattern, d time.Duration) error {
	for _, p := range servers[:len(clusterShapes)] {
		if _, err := p.runPattern(l, d); err != nil {
			return fmt.Errorf("%s: warm-up: %w", p.name, err)
		}
	}
	return nil
}

func (b *bench) addShapes(servers *lineup, shapes []clusterShape, delay time.Duration, settings ...string) error {
	for _, s := range shapes {
		t, err := b.startCluster(s.nodes, delay, append([]string{"--partitions", s.partitions}, settings...)...)
		if err != nil {
			return err
		}
		if err := servers.add(s.name, t, s.nodes); err != nil {
			return err
		}
	}
	return nil
}

// shapeSeparator separates the workload from the cluster in the name of a row.
const shapeSeparator = " / "

// compareShapes interleaves all servers, and adds a row for each pair of a cluster and a baseline.
func (b *bench) compareShapes(chapter, what string, goals shapeGoals, servers lineup, measure func(*endpoint) (outcome, error)) error {
	sides, err := b.interleave(servers, measure)
	if err != nil {
		return err
	}
	firstBaseline := slices.IndexFunc(servers, func(p *endpoint) bool { return p.cluster == nil })
	for i, ours := range sides[:firstBaseline] {
		for _, baseline := range sides[firstBaseline:] {
			w := bestRow(chapter, what+shapeSeparator+ours.name, rateMetric, []*contender{ours, baseline})
			if w.PeerIs, w.Best = baseline.name, ""; goals[i] > 0 {
				w.Target, w.Met = floor(w.Ratio, goals[i], 0)
			}
			b.report.add(w)
		}
	}
	return nil
}

// shapesTable renders the rows of compareShapes, with a column for each baseline and each cluster.
func shapesTable(rows []row) string {
	t := table{corner: "Operations per second"}
	for _, w := range rows {
		what, _, _ := strings.Cut(w.What, shapeSeparator)
		t.set(what, w.PeerIs, number(w.Peer))
	}
	for _, w := range rows {
		what, shape, _ := strings.Cut(w.What, shapeSeparator)
		byBaseline := slices.DeleteFunc(slices.Clone(rows), func(other row) bool { return other.What != w.What })
		relative := each(byBaseline, func(r row) string { return times(r.Ratio) })
		t.set(what, shape, fmt.Sprintf("%s (%s)", number(w.Ours), strings.Join(relative, ", ")))
		if weakest := slices.MinFunc(byBaseline, byRatio); weakest.Target != "" {
			t.set(what, "Goal, "+strings.ToLower(shape), strings.TrimPrefix(weakest.verdict(), w.Unit+" "))
		}
	}
	return t.markdown()
}

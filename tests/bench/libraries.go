package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	librariesChapter = "libraries"
	libraryDelay     = 500 * time.Microsecond
	libraryConns     = 48
	libraryRun       = 500 * time.Millisecond
)

// libraryShapes colocates the keys that the transactions, two-key scripts and queues of libraryPatterns use.
var libraryShapes = []clusterShape{onePartition, sixNodes, sixNodesSplit, colocated("session: user: job: finished cart: updates queue")}

// libraries measures the command sequences of common libraries, with a delay between the servers.
func (b *bench) libraries() error {
	var servers lineup
	defer servers.close()
	if err := b.addShapes(&servers, libraryShapes, libraryDelay); err != nil {
		return err
	}
	if err := b.addPrimaries(&servers, libraryDelay); err != nil {
		return err
	}
	patterns := libraryPatterns()
	if err := warmUpClusters(servers, patterns[0], 3*b.timed.warmUp); err != nil {
		return err
	}
	for _, l := range patterns {
		b.measureRow(librariesChapter, l.name, func() error {
			if err := warmUpClusters(servers, l, b.timed.warmUp/2); err != nil {
				return err
			}
			return b.compareShapes(librariesChapter, l.name, servers, func(p *endpoint) (outcome, error) {
				return p.runPattern(l, libraryRun)
			})
		})
	}
	return nil
}

func warmUpClusters(servers lineup, l libraryPattern, d time.Duration) error {
	for _, p := range servers[:len(libraryShapes)] {
		if _, err := p.runPattern(l, d); err != nil {
			return fmt.Errorf("%s: warm-up: %w", p.name, err)
		}
	}
	return nil
}

// compareShapes interleaves all servers, and adds a row for each cluster. The last server is the baseline.
func (b *bench) compareShapes(chapter, what string, servers lineup, measure func(*endpoint) (outcome, error)) error {
	sides, err := b.interleave(servers, measure)
	if err != nil {
		return err
	}
	last := len(sides) - 1
	for _, ours := range sides[:last] {
		b.report.add(bestRow(chapter, what+shapeSeparator+ours.name, rateMetric, []*contender{ours, sides[last]}))
	}
	return nil
}

// shapesTable renders the rows of compareShapes, with a column for the baseline and for each cluster.
func shapesTable(rows []row) string {
	t := table{corner: "Operations per second"}
	for _, w := range rows {
		what, shape, _ := strings.Cut(w.What, shapeSeparator)
		t.set(what, w.Best, number(w.Peer))
		t.set(what, shape, cell(w))
	}
	return t.markdown()
}

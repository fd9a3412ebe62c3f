package main

import (
	"fmt"
	"slices"
)

// steadyTable renders the hit ratios by policy, with the highest RSS of any policy and node.
func steadyTable(results []cacheResult) string {
	t, peak := table{corner: "Hit ratio, %"}, map[string]float64{}
	for _, r := range results {
		name := fmt.Sprintf("%s, %dmb, %s", r.Workload, r.MaxmemoryMiB, r.Label)
		t.set(name, r.Policy, fmt.Sprintf("%.1f", r.HitPercent))
		peak[name] = max(peak[name], r.PeakRSSMiB)
	}
	for _, name := range t.rows {
		t.set(name, "Peak RSS, MiB", fmt.Sprintf("%.0f", peak[name]))
	}
	return t.markdown()
}

func (f *failoverResult) markdown() string {
	if f == nil {
		return ""
	}
	setup, seconds := f.Series[0], f.Seconds[intervals-1]
	return fmt.Sprintf("\nThe chart shows the workload %s at %s GETs per second, with `maxmemory %dmb`. After a node was killed, the cluster's hit ratio never fell more than "+
		"%.1f percentage points below that of a standalone node. The cluster's slowest batch of requests took %.1f s.\n\n![Hit ratio over time for one node, three nodes and Redis](%s)\n",
		setup.Workload, number(float64(f.Requests)/seconds), setup.MaxmemoryMiB, max(0, slices.Max(f.gaps()[killInterval:])), f.LongestBatch, chartPath("failover"))
}

// chart plots the hit ratios. A second panel shows their difference from the single node,
// because a trace's own phases move the hit ratio more than a failover does.
func (f *failoverResult) chart() string {
	var s svg
	var ratios, differences [][]float64
	for i, series := range f.Series {
		x := float64(50 + i*(chartWidth-50)/len(f.Series))
		s.line(seriesColors[i%len(seriesColors)], 3, x, 18, x+22, 18)
		s.text(x+28, 22, "start", series.Label+", "+series.Policy)
		difference := slices.Clone(series.Intervals)
		for k, single := range f.Series[0].Intervals {
			difference[k] -= single
		}
		ratios, differences = append(ratios, series.Intervals), append(differences, difference)
	}
	f.panel(&s, "Hit ratio, %", 64, 280, ratios)
	f.panel(&s, "Difference from one node, points", 340, 490, differences)
	s.text(chartWidth/2, 528, "middle", "minutes")
	return s.document(540)
}

func (f *failoverResult) panel(s *svg, title string, top, bottom float64, curves [][]float64) {
	all := slices.Concat(curves...)
	x := axis{0, f.Seconds[intervals-1] / 60, 50, chartWidth - 20}
	y := axis{slices.Min(all) - 1, slices.Max(all) + 1, bottom, top}
	killed, restarted := x.at(f.Seconds[killInterval-1]/60), x.at(f.Seconds[restartInterval-1]/60)
	s.rect(killed, top, restarted-killed, bottom-top, gridColor)
	s.text((killed+restarted)/2, top-8, "middle", "node down")
	s.text(x.start, top-8, "start", title)
	for _, v := range y.ticks() {
		s.line(gridColor, 1, x.start, y.at(v), x.end, y.at(v))
		s.text(x.start-8, y.at(v)+4, "end", fmt.Sprintf("%.4g", v))
	}
	s.line(inkColor, 1, x.start, bottom, x.end, bottom)
	for _, v := range x.ticks() {
		s.text(x.at(v), bottom+17, "middle", fmt.Sprintf("%.4g", v))
	}
	for i, curve := range curves {
		var points []float64
		for k, v := range curve {
			points = append(points, x.at(f.Seconds[k]/60), y.at(v))
		}
		s.line(seriesColors[i%len(seriesColors)], 1.8, points...)
	}
}

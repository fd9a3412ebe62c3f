package main

import (
	"fmt"
	"slices"
	"strings"
)

// steadyTables renders the hit ratios by policy and the memory use by deployment.
func steadyTables(results []cacheResult) string {
	if len(results) == 0 {
		return ""
	}
	hits, memory := table{corner: "Hit ratio, %"}, table{corner: "Data held / peak RSS, MiB"}
	for _, r := range results {
		workload := fmt.Sprintf("%s, %dmb", r.Workload, r.MaxmemoryMiB)
		hits.set(workload+", "+r.Label, r.Policy, fmt.Sprintf("%.1f", r.HitPercent))
		data, rss := r.DataMiB, r.PeakRSSMiB
		for _, o := range results {
			if o.Workload == r.Workload && o.MaxmemoryMiB == r.MaxmemoryMiB && o.Server == r.Server {
				data, rss = min(data, o.DataMiB), max(rss, o.PeakRSSMiB)
			}
		}
		memory.set(workload, r.Label, fmt.Sprintf("%.0f / %.0f", data, rss))
	}
	return hits.markdown() + "\nEach cell of the next table shows the amount of data cached (`used_memory_dataset`), followed by the peak RSS. For each eviction policy, the benchmark measures both values on all nodes. The table shows the worst results: the smallest amount of data and the highest RSS.\n" + memory.markdown()
}

func (f *failoverResult) markdown() string {
	if f == nil {
		return ""
	}
	t := table{corner: "Deployment"}
	for _, s := range f.Series {
		name := s.Label + ", " + s.Policy
		t.set(name, "Hit % before the kill", fmt.Sprintf("%.1f", mean(s.Intervals[warmInterval:killInterval])))
		t.set(name, "Hit % after the kill", fmt.Sprintf("%.1f", mean(s.Intervals[killInterval:])))
		t.set(name, "Error replies", fmt.Sprint(s.Errors))
		t.set(name, "Peak RSS, MiB", fmt.Sprintf("%.1f", s.PeakRSSMiB))
	}
	var b strings.Builder
	setup, seconds := f.Series[0], f.Seconds[intervals-1]
	fmt.Fprintf(&b, "\n![Hit ratio over time for one node, three nodes and Redis](%s)\n%s", chartPath("failover"), t.markdown())
	fmt.Fprintf(&b, "\nThis run replayed the workload named *%s* for %.0f minutes at %s GETs per second. The nodes ran with `maxmemory %dmb`. Each node's RSS is expected to stay within %d MiB (`maxmemory` plus a fixed margin of %d MiB). ",
		setup.Workload, seconds/60, number(float64(f.Requests)/seconds), setup.MaxmemoryMiB, setup.MaxmemoryMiB+rssAllowanceMiB, rssAllowanceMiB)
	fmt.Fprintf(&b, "After a node was killed, the cluster's hit ratio never fell more than %.1f percentage points below that of a standalone node. Both hit ratios were measured over %.0f-second intervals. The cluster's slowest batch of requests took %.1f s.\n",
		max(0, slices.Max(f.gaps()[killInterval:])), seconds/intervals, f.LongestBatch)
	return b.String()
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

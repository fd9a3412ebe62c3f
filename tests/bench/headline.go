package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// headlines lists the rows of the README's table. Each summarizes the workloads of a chapter on one shape.
var headlines = []struct{ title, chapter, shape, unit string }{
	{"Common commands, one node: throughput", throughputChapter, "", units[rateMetric]},
	{"Common commands, one node: CPU time", throughputChapter, "", units[cpuMetric]},
	{"TLS, one node: CPU time", tlsChapter, "", units[cpuMetric]},
	{"Web tier, three nodes, `partitions auto`: CPU time", webTierChapter, autoPartitions, coresUnit},
	{"Web tier, three nodes, 16 partitions: CPU time", webTierChapter, sixteenPartitions, coresUnit},
	{"Application patterns, three nodes, `partitions auto`: throughput", librariesChapter, autoPartitions, units[rateMetric]},
	{"Application patterns, three nodes, 16 partitions: throughput", librariesChapter, sixteenPartitions, units[rateMetric]},
	{"Application patterns, six nodes, 16 partitions: throughput", librariesChapter, sixNodes, units[rateMetric]},
}

const headlineNotes = `
Higher throughput and lower CPU time are better. Each ratio compares ` + "`cached`" + ` with current Redis or Valkey, whichever did better. Against a cluster, they run
as a primary with two replicas. The [web tier](docs/reference/performance.md#web-tier) sends GETs and SETs to all nodes at a fixed rate. The
[application patterns](docs/reference/performance.md#application-patterns) are sessions, locks, rate limiters and queues, without hash tags.
`

// weakestFirst returns a row for each workload of a chapter on one shape, with the least favorable baseline.
func (r *report) weakestFirst(chapter, shape, unit string) (rows []row) {
	sorted := slices.SortedStableFunc(slices.Values(r.rowsOf(chapter)), byRatio)
	if unit != units[rateMetric] {
		slices.Reverse(sorted)
	}
	seen := map[string]bool{}
	for _, w := range sorted {
		if what, on, _ := strings.Cut(w.What, shapeSeparator); on == shape && w.Unit == unit && !seen[what] {
			w.What, seen[what] = what, true
			rows = append(rows, w)
		}
	}
	return rows
}

func byRatio(a, b row) int { return cmp.Compare(a.Ratio, b.Ratio) }

// headlineTable returns the README's table and its explanation.
func (r *report) headlineTable() string {
	t := table{corner: fmt.Sprintf("Relative to Redis or Valkey, on %d shared cores", r.Runs[throughputChapter].Machine.Cores)}
	for _, h := range headlines {
		if rows := r.weakestFirst(h.chapter, h.shape, h.unit); len(rows) > 0 {
			t.set(h.title, "Median", times(median(each(rows, func(w row) float64 { return w.Ratio }))))
			t.set(h.title, "Weakest", times(rows[0].Ratio))
			t.set(h.title, "Weakest workload", rows[0].What)
		}
	}
	return t.markdown() + headlineNotes
}

// weakestResults returns the README's list of the lowest relative throughputs of clusters.
func (r *report) weakestResults() string {
	var b strings.Builder
	for _, c := range []struct{ chapter, shape, setting string }{
		{oneAddressChapter, "", "With three nodes, 16 partitions and one address"},
		{spreadChapter, "", "With clients on all nodes"},
		{librariesChapter, sixNodes, "With six nodes, 16 partitions and 0.5 ms between nodes"},
		{distanceChapter, "", "With three distant nodes and 16 partitions"},
	} {
		if rows := r.weakestFirst(c.chapter, c.shape, units[rateMetric]); len(rows) > 0 {
			w := rows[0]
			fmt.Fprintf(&b, "  - %s, the workload *%s* runs at %s Redis's rate (%s per second).\n", c.setting, w.What, times(w.Ratio), grouped(fmt.Sprintf("%.0f", w.Ours)))
		}
	}
	return b.String()
}

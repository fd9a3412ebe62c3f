package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// headline returns the README's comparison: a table about the recommended setup, a paragraph about other setups, and the
// cases in which Redis is better. A result that has not been measured appears as NaN.
func (r *report) headline(reliability string) (string, error) {
	faults, err := failoverSummary(reliability)
	if err != nil {
		return "", err
	}

	redis := r.find(productionChapter, ourSetup, coresUnit).Best
	var t table
	for _, line := range []struct {
		title, unit string
		format      func(float64) string
	}{
		{"Sessions kept, of " + whole(sessionCount), sessionsUnit, whole},
		{"Pages cached", pagesUnit, whole},
		{"Time to enqueue a job, p99, ms", jobTailUnit, number},
		{"CPU cores, all servers", coresUnit, number},
		{"RAM, all servers, MiB", ramUnit, whole},
		{"Disk writes per server, MB/s", diskRateUnit, number},
	} {
		for _, column := range [][2]string{
			{"`cached`", ourSetup}, {"After `cached split`", splitSetup}, {"One Redis deployment", redis}, {"Separate Redis for the cache", redis + separateSuffix},
		} {
			t.set(line.title, column[0], line.format(r.find(productionChapter, column[1], line.unit).Ours))
		}
	}

	intro := fmt.Sprintf("[One web application](%s#production-setup) runs on the recommended setup, and on %s with the same TLS and persistence.\n"+
		"Memory is full, and all servers share %d cores. A split spreads the cache from two nodes over all three. A separate Redis for the cache needs no persistence.\n", manualPage, redis, r.Runs[productionChapter].Machine.Cores)
	return intro + t.markdown() + faults + r.weakestResults() + r.casesForRedis(), nil
}

// failoverSummary quotes the comparison with Sentinel from the reliability page.
func failoverSummary(reliability string) (string, error) {
	var columns [5][]float64
	for i, heading := range []string{
		"Failover, `cached`", "Lost writes, `cached`", "Failover, Redis", "Lost writes, Redis", "Lost writes, Redis with `min-replicas-to-write`",
	} {
		values, err := numericColumn(reliability, heading)
		if err != nil {
			return "", err
		}
		columns[i] = values
	}

	seconds := func(v float64) string { return fmt.Sprintf("%.1f", v) }
	return fmt.Sprintf("\nThe following figures are without TLS or persistence. In [%d kinds of fault](%s), `cached` failed over in %s s and\n"+
		"lost %s acknowledged writes. Redis with Sentinel took %s s and lost %s, or %s with `min-replicas-to-write`.\n",
		len(columns[0]), reliabilityPage, span(columns[0], seconds), span(columns[1], whole),
		span(columns[2], seconds), span(columns[3], whole), span(columns[4], whole)), nil
}

var unmeasuredRow = row{Ours: math.NaN(), Peer: math.NaN(), Ratio: math.NaN()}

func (r *report) find(chapter, what, unit string) row {
	for _, w := range r.rowsOf(chapter) {
		if w.What == what && w.Unit == unit {
			return w
		}
	}
	return unmeasuredRow
}

// weakestResults returns a paragraph with the lowest throughputs relative to a baseline that also waits for a replica.
// It names each workload, because the weakest one differs between deployments.
func (r *report) weakestResults() string {
	weakest := func(shape string) string {
		rows := slices.DeleteFunc(r.rowsOf(librariesChapter), func(w row) bool { return !strings.HasSuffix(w.What, shapeSeparator+shape) })
		if len(rows) == 0 {
			return times(unmeasuredRow.Ratio)
		}
		w := slices.MinFunc(rows, func(a, b row) int { return cmp.Compare(a.Ratio, b.Ratio) })
		return fmt.Sprintf("%s (%s)", times(w.Ratio), strings.TrimSuffix(w.What, shapeSeparator+shape))
	}
	return fmt.Sprintf("When Redis also waits for a replica, the lowest relative throughput of any [application pattern](%s#application-patterns)\n"+
		"is %s on three nodes and %s on six. After a split of database 0 without colocation, it is %s.\n",
		manualPage, weakest(onePartition.name), weakest(sixNodes.name), weakest(sixNodesSplit.name))
}

func (r *report) casesForRedis() string {
	const text = `
**Redis is the better choice** in these cases:

- You can afford to lose recent writes, and want the lowest CPU cost or write latency. With
  [%[2]s](%[1]s#network-delay), a write takes %.1[3]f to %.1[4]f ms, against %.1[5]f ms.
- You want the most durable keys for your RAM. At [equal total RAM](%[1]s#capacity-at-equal-total-ram), database 0 holds %[6]s as many keys as
  Redis with one replica. The cache holds %[7]s, or %[8]s after a split.
- Your replicas are in different regions, because every write waits for a round trip.
- You need modules other than JSON and Bloom filters.
- You need years of production history. Our evidence comes from fault-injection tests.
`
	delay := delayName(libraryDelay)
	write := func(deployment string) float64 {
		return r.find(distanceChapter, delay+shapeSeparator+deployment, setMedianUnit).Ours
	}
	keys := func(s capacitySetup) string { return times(r.Capacity.relativeKeys(s.label)) }
	return fmt.Sprintf(text, manualPage, delay, write(onLeader), write(onePartition.name), write(asyncRival),
		keys(threeReplicas), keys(unsplitCache), keys(splitCache))
}

// numericColumn returns the counts or seconds below a heading in a table of the reliability page.
func numericColumn(page, heading string) (values []float64, err error) {
	column := -1
	for line := range strings.Lines(page) {
		cells := each(strings.Split(line, "|"), strings.TrimSpace)
		if column < 0 {
			column = slices.Index(cells, heading)
		} else if column >= len(cells) {
			break
		} else if !strings.HasPrefix(cells[column], "--") {
			v, err := strconv.ParseFloat(strings.NewReplacer(",", "", " s", "").Replace(cells[column]), 64)
			if err != nil {
				return nil, fmt.Errorf("%s: column %q: %w", reliabilityPage, heading, err)
			}
			values = append(values, v)
		}
	}
	if len(values) == 0 {
		return nil, fmt.Errorf("%s has no column %q, which the README quotes", reliabilityPage, heading)
	}
	return values, nil
}

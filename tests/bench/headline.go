package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// headlineColumns has the headings for cached and for Redis.
var headlineColumns = [2]string{"`cached`, three nodes", "Redis with Sentinel, a primary and two replicas"}

// headline returns the README's table and its weakest results. A result that has not been measured appears as NaN.
func (r *report) headline(reliability string) (string, error) {
	limited, err := numericColumn(reliability, "Lost writes, Redis with `min-replicas-to-write`")
	if err != nil {
		return "", err
	}
	lossNotes := [2]string{"", ", or " + span(limited, whole) + " with `min-replicas-to-write`"}
	var t table
	for i, system := range []string{"`cached`", "Redis"} {
		lost, err := numericColumn(reliability, "Lost writes, "+system)
		if err != nil {
			return "", err
		}
		seconds, err := numericColumn(reliability, "Failover, "+system)
		if err != nil {
			return "", err
		}
		t.set(fmt.Sprintf("Acknowledged writes lost in a failover, [%d kinds of fault](%s)", len(lost), reliabilityPage), headlineColumns[i], span(lost, whole)+lossNotes[i])
		t.set("Failover time, median of three trials per fault", headlineColumns[i], span(seconds, func(v float64) string { return fmt.Sprintf("%.1f", v) })+" s")
	}
	add := func(title, anchor, detail, ours, theirs string) {
		name := fmt.Sprintf("[%s](%s#%s)%s", title, manualPage, anchor, detail)
		t.set(name, headlineColumns[0], ours)
		t.set(name, headlineColumns[1], theirs)
	}
	ourHits, ourPeak := r.steadySummary(threeNodes)
	hits, peak := r.steadySummary(currentRedis)
	add("Hit ratio", "hit-ratio-of-a-full-cache", ", by workload", ourHits, hits+" (the better of LRU and LFU)")
	add("Memory bound", "hit-ratio-of-a-full-cache", " of the process", fmt.Sprintf("`maxmemory` + %d MiB (%s)", rssAllowanceMiB, ourPeak), "None ("+peak+")")
	keys := r.find(perKeyChapter, densityRow, densityUnit)
	add("Keys per GiB", "memory-per-key", " of each node, 200-byte values", number(keys.Ours/1e6)+" million", number(keys.Peer/1e6)+" million")
	cpu := r.find(webTierChapter, typicalLoad.name()+shapeSeparator+recommended.name, coresUnit)
	add("CPU", "web-tier", fmt.Sprintf(" of all nodes, %s requests per second", whole(float64(typicalLoad.rate))), number(cpu.Ours)+" cores", number(cpu.Peer)+" cores")
	latency := func(deployment string) string {
		return fmt.Sprintf("%.1f ms", r.find(distanceChapter, delayName(libraryDelay)+shapeSeparator+deployment, setMedianUnit).Ours)
	}
	add("Median write latency", "network-delay", ", "+delayName(libraryDelay),
		latency(recommended.name)+", or "+latency(onLeader)+" on the leader", latency(asyncRival)+", or "+latency(waitingRival)+" with `WAIT 1`")
	return t.markdown() + r.weakestResults(), nil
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

// steadySummary formats a deployment's best hit ratio for each workload, and its highest RSS.
func (r *report) steadySummary(server string) (hits, peak string) {
	var workloads []string
	var largest cacheResult
	best := map[string]float64{}
	for _, c := range r.Steady {
		if c.Server != server {
			continue
		}
		workloads, best[c.Workload] = append(workloads, c.Workload), max(best[c.Workload], c.HitPercent)
		if c.PeakRSSMiB > largest.PeakRSSMiB {
			largest = c
		}
	}
	percents := each(slices.Compact(workloads), func(w string) string { return fmt.Sprintf("%.1f %%", best[w]) })
	return cmp.Or(strings.Join(percents, " and "), "NaN"), fmt.Sprintf("peak of %.0f MiB with `%dmb`", largest.PeakRSSMiB, largest.MaxmemoryMiB)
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
	return fmt.Sprintf("\nWhen Redis also waits for a replica, the lowest relative throughput of any [application pattern](%s#application-patterns)\n"+
		"is %s on three nodes and %s on six nodes. With [colocated prefixes](docs/operate/colocation.md), the lowest on\n"+
		"six nodes is %s. All servers shared %d cores.\n",
		manualPage, weakest(recommended.name), weakest(sixNodes.name), weakest(colocatedName), r.Runs[librariesChapter].Machine.Cores)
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

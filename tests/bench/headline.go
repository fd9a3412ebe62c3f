package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const bytesPerKey = "RSS B/key"

// headlines selects the rows that the README shows.
var headlines = []struct{ title, chapter, what string }{
	{"One node: GET", throughputChapter, "GET, 100 B"},
	{"One node: GET, pipeline 16", throughputChapter, "GET, 100 B, pipeline 16"},
	{"One node: SET, pipeline 16", throughputChapter, "SET, 100 B, pipeline 16"},
	{"Three nodes, one address: GET", oneAddressChapter, "GET, 100 B"},
	{"Three nodes, one address: SET", oneAddressChapter, "SET, 100 B"},
	{"Three nodes, one address: SET, pipeline 16", oneAddressChapter, "SET, 100 B, pipeline 16"},
}

func (r *report) find(chapter, what, unit string) (row, bool) {
	i := slices.IndexFunc(r.Rows, func(w row) bool { return w.Chapter == chapter && w.What == what && w.Unit == unit })
	if i < 0 {
		return row{}, false
	}
	return r.Rows[i], true
}

// headlineTable returns the generated part of the README, or "" if none of its rows has been measured.
func (r *report) headlineTable() string {
	t := table{corner: fmt.Sprintf("Measured on %d cores", r.machineOf(throughputChapter).Cores)}
	for _, h := range headlines {
		if rate, ok := r.find(h.chapter, h.what, units[rateMetric]); ok {
			t.set(h.title, "Requests per second", number(rate.Ours))
			t.set(h.title, "Relative throughput", fmt.Sprintf("%.2f×", rate.Ratio))
		}
		if cpu, ok := r.find(h.chapter, h.what, units[cpuMetric]); ok {
			t.set(h.title, "Relative CPU time per request", fmt.Sprintf("%.2f×", cpu.Ratio))
		}
	}
	if len(t.rows) == 0 {
		return ""
	}
	text := "\n**Peak throughput.** The client saturates one address with 50 connections and 100-byte values.\n" + t.markdown() +
		"\nIn both tables, the client runs on the same cores as the servers. Each ratio compares `cached` with current Redis or Valkey, whichever did better\n" +
		"([method](docs/reference/performance.md#method)). Against three nodes, Redis and Valkey each run as one primary with two\n" +
		"replicas. Writes cost more in `cached`, because each write waits for a replica. Redis and Valkey replicate asynchronously.\n"
	if w, ok := r.find("perkey", "1 M keys, 64 B values", bytesPerKey); ok && w.Best != "" {
		text += fmt.Sprintf("\nA key with a 64-byte value uses %.0f bytes of memory, compared with %.0f bytes in %s.\n", w.Ours, w.Peer, w.Best)
	}
	return text
}

// webTierHeadline returns the README's table of the web tier, or "" if that has not been measured.
func (r *report) webTierHeadline() string {
	t := table{corner: "Requests per second"}
	for _, l := range mixedLoads() {
		for _, unit := range []string{coresUnit, getMedianUnit, getTailUnit} {
			if w, ok := r.find(webTierChapter, l.name(), unit); ok {
				t.set(number(float64(l.rate)), unit, cell(w))
			}
		}
	}
	if len(t.rows) == 0 {
		return ""
	}
	return "\n**A three-node cluster behind a load balancer.** In this [web tier workload](docs/reference/performance.md#web-tier), requests arrive at random on 60\n" +
		"connections to all nodes, with 90 % GETs, 10 % SETs and 200-byte values. Ratios to Redis or Valkey are in parentheses, and lower is better.\n" + t.markdown()
}

type weakestRate struct{ chapter, setting string }

// weakestRates lists the chapters whose lowest relative throughput the README states.
var weakestRates = []weakestRate{
	{oneAddressChapter, "With three nodes and one address"},
	{spreadChapter, "With several addresses or six nodes"},
	{"libraries", "Among the application patterns"},
	{"distance", "With network delay, which each write must wait for"},
}

// weakest returns the row with the lowest relative throughput, if the README states it for the chapter.
func (r *report) weakest(chapter string) (row, bool) {
	rates := slices.DeleteFunc(r.rowsOf(chapter), func(w row) bool { return w.Unit != units[rateMetric] })
	if len(rates) == 0 || !slices.ContainsFunc(weakestRates, func(w weakestRate) bool { return w.chapter == chapter }) {
		return row{}, false
	}
	return slices.MinFunc(rates, byRatio), true
}

func byRatio(a, b row) int { return cmp.Compare(a.Ratio, b.Ratio) }

// weakestResults returns the README's list of the weakest cluster results.
func (r *report) weakestResults() string {
	var b strings.Builder
	if cores := slices.DeleteFunc(r.rowsOf(webTierChapter), func(w row) bool { return w.Unit != coresUnit }); len(cores) > 0 {
		w := slices.MaxFunc(cores, byRatio)
		fmt.Fprintf(&b, "  - In the web tier, the workload *%s* uses %.2f× Redis's CPU time.\n", w.What, w.Ratio)
	}
	for _, c := range weakestRates {
		if w, ok := r.weakest(c.chapter); ok {
			fmt.Fprintf(&b, "  - %s, the workload *%s* runs at %.2f× Redis's rate (%s per second).\n", c.setting, w.What, w.Ratio, grouped(fmt.Sprintf("%.0f", w.Ours)))
		}
	}
	return b.String()
}

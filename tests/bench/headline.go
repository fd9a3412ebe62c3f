package main

import (
	"fmt"
	"slices"
)

const bytesPerKey = "RSS B/key"

// headlines selects the rows that the README shows.
var headlines = []struct{ title, chapter, what string }{
	{"One node: GET", throughputChapter, "GET, 100 B"},
	{"One node: GET, pipeline 16", throughputChapter, "GET, 100 B, pipeline 16"},
	{"One node: SET, pipeline 16", throughputChapter, "SET, 100 B, pipeline 16"},
	{"Three nodes: GET", oneAddressChapter, "GET, 100 B"},
	{"Three nodes: SET", oneAddressChapter, "SET, 100 B"},
	{"Three nodes: SET, pipeline 16", oneAddressChapter, "SET, 100 B, pipeline 16"},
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
	text := t.markdown() + "\nThe client opens 50 connections to one address and uses 100-byte values. It runs on the same cores as the servers. Each ratio compares\n" +
		"cached with current Redis or Valkey, whichever did better ([method](docs/reference/performance.md#method)). In the three-node rows, Redis and Valkey each run as one primary with two\n" +
		"replicas. Writes cost more in `cached`, because each write waits for a replica. Redis and Valkey replicate asynchronously.\n"
	if w, ok := r.find("perkey", "1 M keys, 64 B values", bytesPerKey); ok && w.Best != "" {
		text += fmt.Sprintf("\nA key with a 64-byte value uses %.0f bytes of memory, compared with %.0f bytes in %s.\n", w.Ours, w.Peer, w.Best)
	}
	return text
}

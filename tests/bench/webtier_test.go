package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestWebLatencyCountsFromTheScheduledTime(t *testing.T) {
	w := &webRun{load: webLoad{rate: 1000, setPercent: 100}, set: webInsert, expander: expander{load: webKeys}, serial: new(int),
		elapsed: func() time.Duration { return 10 * time.Millisecond }}
	var requests []string
	for _, due := range []time.Duration{9, 8, 7} {
		b := &loadgen.Batch{Due: due * time.Millisecond}
		w.Next(b)
		w.Answered(b)
		requests = append(requests, string(b.Out))
	}
	w.Unsent(time.Millisecond)
	if len(distinct(requests)) != 3 || !strings.Contains(requests[0], "\r\n$200\r\n") {
		t.Errorf("got requests %q, want SETs of three keys with 200-byte values", requests)
	}
	r := w.result(1500 * time.Microsecond)
	if len(r.byUnit) != 3 || r.byUnit[coresUnit] != 0.5 || r.byUnit[setMedianUnit] != 3 || r.byUnit[setTailUnit] != 9 || r.unsent != 0.25 {
		t.Errorf("got %+v, want 0.5 cores, p50 3 ms, p99 9 ms and a quarter unsent", r)
	}
}

func TestWebRowsShowGoalsAgainstTheBestBaseline(t *testing.T) {
	runs := func(cores, p50, p99, unsent float64) []webResult {
		return slices.Repeat([]webResult{{map[string]float64{coresUnit: cores, getMedianUnit: p50, getTailUnit: p99}, unsent}}, 3)
	}
	servers := lineup{{name: "cached"}, {name: "frugal"}, {name: "fast"}}
	got := webTierTable(webRows(webLoad{5000, 10}.name(), servers, [][]webResult{runs(0.9, 1, 6, 0), runs(0.5, 2, 4, 0.1), runs(0.9, 1, 2, 0)}))
	want := "| 5,000 per second, 10 % SET (frugal did not keep up) | 0.90 (1.80×) | 1.00 (1.00×) | 6.00 (3.00×) | " +
		"CPU ≤ 1.5×: partly met; GET p50 ≤ 1.2×: met; GET p99 ≤ 2×: **missed** |"
	if !strings.Contains(got, want) {
		t.Errorf("got table%s\nwant row\n%s", got, want)
	}
}

func TestHeadlineRunSelectsEveryMainWorkload(t *testing.T) {
	names := each(ampleMemory.loads, webLoad.name)
	for _, g := range webGoals {
		if !slices.Contains(names, g.what) {
			t.Errorf("the goal for %q names no workload", g.what)
		}
	}
	for _, h := range headlines {
		names = append(names, h.what)
	}
	names = append(names, each(slices.Concat(layouts[0].loads(), earlierLoads(", one node"), earlierLoads(", one address")), commandLoad.name)...)
	for _, name := range names {
		if !headlineRows.MatchString(name) {
			t.Errorf("-headline does not measure %q", name)
		}
	}
}

func TestHeadlineRunReplacesOnlyItsRows(t *testing.T) {
	out := filepath.Join(t.TempDir(), "benchmarks.md")
	rate := func(what string, ours, ratio float64) row {
		return row{Chapter: oneAddressChapter, What: what, Unit: units[rateMetric], Ours: ours, Ratio: ratio}
	}
	old := report{Took: took{oneAddressChapter: "1s on 2020-01-01"}, Rows: []row{rate("GET, 100 B", 1, 1), rate("unlisted", 2, 0.1)}}
	if err := old.save(out); err != nil {
		t.Fatal(err)
	}
	b := bench{out: out, headline: true, report: report{Took: took{}, Machine: machine{CPU: "newer CPU"}}}
	measure := func(b *bench) error {
		b.report.add(rate("GET, 100 B", 3, 1))
		b.report.add(rate("DEL, 10 absent keys", 4, 1))
		return nil
	}
	if err := b.runChapters([]chapter{{name: oneAddressChapter, run: measure}}); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	// The page shows the unlisted workload because it is the weakest.
	rows := "|\n| GET, 100 B † | 3.00 | ops/s |\n| unlisted | 2.00 | ops/s |\n| DEL, 10 absent keys † | 4.00 | ops/s |\n"
	for _, want := range []string{rows, "*Measured on 2020-01-01. Rows marked †", "newer CPU"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

package main

import (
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
	if len(slices.Compact(slices.Sorted(slices.Values(requests)))) != 3 || !strings.Contains(requests[0], "\r\n$200\r\n") {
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
	for shape, goal := range map[string]string{sixteenPartitions: "1.5×: partly met", autoPartitions: "1.7×: **missed**"} {
		servers := lineup{{name: shape}, {name: "frugal"}, {name: "fast"}}
		got := webTierTable(webRows(webLoad{5000, 10}.name(), servers, [][]webResult{runs(0.9, 1, 6, 0), runs(0.5, 2, 4, 0.1), runs(0.9, 1, 2, 0)}))
		want := "| 5,000 per second, 10 % SET / " + shape + " (frugal did not keep up) | 0.90 (1.80×) | 1.00 (1.00×) | 6.00 (3.00×) | " +
			"CPU ≤ " + goal + "; GET p50 ≤ 1.2×: met; GET p99 ≤ 2×: **missed** |"
		if !strings.Contains(got, want) {
			t.Errorf("got table%s\nwant row\n%s", got, want)
		}
	}
}

func TestEachWebGoalNamesAWorkload(t *testing.T) {
	names := each(ampleMemory.loads, webLoad.name)
	for _, g := range webGoals {
		if !slices.Contains(names, g.what) {
			t.Errorf("the goal for %q names no workload", g.what)
		}
	}
}

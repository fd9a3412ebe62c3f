package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestWebLatencyCountsFromTheScheduledTime(t *testing.T) {
	w := &webRun{load: webLoad{rate: 1000, setPercent: 100}, set: webInsert, webEncoder: &webEncoder{expander: expander{load: webKeys}},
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
	r := w.result(1500*time.Microsecond, 750*time.Microsecond)
	if len(r.byUnit) != 4 || r.byUnit[busiestUnit] != 0.25 || r.byUnit[coresUnit] != 0.5 || r.byUnit[setMedianUnit] != 3 || r.byUnit[setTailUnit] != 9 || r.unsent != 0.25 {
		t.Errorf("got %+v, want 0.5 cores, half of them on one node, p50 3 ms, p99 9 ms and a quarter unsent", r)
	}
}

func TestWebRowsNameAnOverloadedServer(t *testing.T) {
	side := func(name string, cores, unsent float64) webSide {
		return webSide{name, slices.Repeat([]webResult{{map[string]float64{coresUnit: cores}, unsent}}, 3)}
	}
	var b bench
	b.addWebRows(webTierChapter, "load", webUnits, side("ours", 0.9, 0), side("Redis", 0.5, 0.1))
	const want = "| load / ours (Redis did not keep up) | 0.90 (1.80×) |\n"
	if got := b.report.tables(webTierChapter); !strings.Contains(got, want) {
		t.Errorf("got table%s\nwant row\n%s", got, want)
	}
}

func TestWebRunHasItsShareOfSetsAndWaitsAfterEach(t *testing.T) {
	w := &webRun{load: typicalLoad, set: webOverwrite, wait: true, webEncoder: &webEncoder{expander: expander{load: webKeys}}}
	var sent string
	var replies int
	for range 200 {
		var b loadgen.Batch
		w.Next(&b)
		sent, replies = sent+string(b.Out), replies+b.Expect
	}
	if sets, waits := strings.Count(sent, "SET"), strings.Count(sent, "WAIT"); sets != 20 || waits != 20 || replies != 220 {
		t.Errorf("got %d SETs, %d WAITs and %d replies, want 20, 20 and 220", sets, waits, replies)
	}
}

package main

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"
)

func TestZipfIsRepeatableAndWithinItsSizes(t *testing.T) {
	first, second := newZipf(8<<20).start(), newZipf(8<<20).start()
	for range 1000 {
		if a, b := first(), second(); a != b || a.size < minZipfValue || a.size > maxValue {
			t.Fatalf("got %v and %v", a, b)
		}
	}
}

func TestScalingCountsEachKeyOnce(t *testing.T) {
	trace := []request{{"a", 10}, {"b", 30}, {"a", 10}}
	if total := scaleValues(trace, 400); total != 400 || !slices.Equal(trace, []request{{"a", 100}, {"b", 300}, {"a", 100}}) {
		t.Errorf("total %d, trace %v", total, trace)
	}
}

func healthyFailover() *failoverResult {
	f := &failoverResult{Rejoined: true}
	for i := range intervals {
		f.Seconds = append(f.Seconds, float64(20*(i+1)))
	}
	for i, server := range []string{singleNode, threeNodes, currentRedis} {
		r := cacheResult{cacheSetup: cacheSetup{"zipf", 256, server, defaultPolicy}, Label: "<" + server + ">",
			HitPercent: float64(70 - i), Turnovers: 12, DataMiB: 240, PeakRSSMiB: 280}
		f.Series = append(f.Series, hitSeries{r, slices.Repeat([]float64{r.HitPercent}, intervals)})
	}
	return f
}

func TestEachMissedLimitFailsTheRun(t *testing.T) {
	if missed := healthyFailover().violations(); missed != nil {
		t.Fatalf("a healthy run fails: %q", missed)
	}
	for want, spoil := range map[string]func(*failoverResult){
		"turnovers":       func(f *failoverResult) { f.Series[0].Turnovers = 9 },
		"error replies":   func(f *failoverResult) { f.Series[1].Errors = 1 },
		"peak RSS":        func(f *failoverResult) { f.Series[1].PeakRSSMiB = 281 },
		"92 %":            func(f *failoverResult) { f.Series[1].DataMiB = 220 },
		"below one node":  func(f *failoverResult) { f.Series[1].HitPercent = 68.4 },
		"below <redis>":   func(f *failoverResult) { f.Series[2].HitPercent = 69.5 },
		"before the kill": func(f *failoverResult) { f.Series[1].Intervals[warmInterval] = 60 },
		"after the kill":  func(f *failoverResult) { f.Series[1].Intervals[killInterval] = 66.9 },
		"restarted node":  func(f *failoverResult) { f.Rejoined = false },
	} {
		f := healthyFailover()
		spoil(f)
		if missed := f.violations(); len(missed) != 1 || !strings.Contains(missed[0], want) {
			t.Errorf("got %q, want one violation with %q", missed, want)
		}
	}
}

func TestFailoverChartIsWellFormed(t *testing.T) {
	chart := healthyFailover().chart()
	if err := xml.Unmarshal([]byte(chart), new(struct{})); err != nil || strings.Contains(chart, "NaN") {
		t.Errorf("error %v in:\n%s", err, chart)
	}
}

func TestNewResultsReplaceOnlyTheSameSetup(t *testing.T) {
	result := func(policy string, hits float64) cacheResult {
		return cacheResult{cacheSetup: cacheSetup{Policy: policy}, HitPercent: hits}
	}
	got := mergeResults([]cacheResult{result("lru", 1), result("lfu", 2)}, []cacheResult{result("fifo", 3), result("lru", 4)})
	if want := []cacheResult{result("lru", 4), result("lfu", 2), result("fifo", 3)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

package main

import (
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

func TestEachMissedLimitFailsTheRun(t *testing.T) {
	var healthy []cacheResult
	for i, server := range []string{singleNode, threeNodes, currentRedis} {
		healthy = append(healthy, cacheResult{cacheSetup: cacheSetup{"zipf", 256, server, defaultPolicy}, Label: server,
			HitPercent: float64(70 - i), Turnovers: 12, DataMiB: 240, PeakRSSMiB: 280})
	}
	if missed := healthy[1].violations(healthy); missed != nil {
		t.Fatalf("a healthy run fails: %q", missed)
	}
	for want, spoil := range map[string]func([]cacheResult){
		"turnovers":      func(r []cacheResult) { r[1].Turnovers = 9 },
		"error replies":  func(r []cacheResult) { r[1].Errors = 1 },
		"peak RSS":       func(r []cacheResult) { r[1].PeakRSSMiB = 281 },
		"92 %":           func(r []cacheResult) { r[1].DataMiB = 220 },
		"below one node": func(r []cacheResult) { r[1].HitPercent = 68.4 },
		"below redis":    func(r []cacheResult) { r[2].HitPercent = 69.5 },
	} {
		results := slices.Clone(healthy)
		spoil(results)
		if missed := results[1].violations(results); len(missed) != 1 || !strings.Contains(missed[0], want) {
			t.Errorf("got %q, want one violation with %q", missed, want)
		}
	}
}

package main

import (
	"fmt"
	"slices"
)

// secondInstance names a copy of the first baseline, which comes last in a lineup.
const secondInstance = "second instance"

// addNoise adds rows that compare the second instance, if there is one, with the first baseline. It returns the other sides.
func (b *bench) addNoise(chapter, what string, sides []*contender) []*contender {
	last := len(sides) - 1
	if sides[last].name != secondInstance {
		return sides
	}
	for _, metric := range []int{rateMetric, cpuMetric, latencyMetric} {
		w := bestRow(chapter, what, metric, []*contender{sides[last], sides[1]})
		w.Noise, w.PeerIs = true, "itself"
		b.report.add(w)
	}
	return sides[:last]
}

// noise returns the table of the ratios between two instances of a baseline.
func (r *report) noise() string {
	var t table
	rounds, medians := map[string][]float64{}, map[string][]float64{}
	for _, w := range r.Rows {
		if w.Noise {
			rounds[w.Unit] = append(rounds[w.Unit], ratios(w.RawOurs, w.RawPeer)...)
			medians[w.Unit] = append(medians[w.Unit], w.Ratio)
			t.corner = w.Best + " against itself"
			t.set("Single rounds", w.Unit, span(rounds[w.Unit], times))
			t.set(fmt.Sprintf("Medians of %d rounds", len(w.RawOurs)), w.Unit, span(medians[w.Unit], times))
		}
	}
	return t.markdown()
}

// span formats the range of at least one value.
func span(values []float64, format func(float64) string) string {
	low, high := format(slices.Min(values)), format(slices.Max(values))
	if low == high {
		return low
	}
	return low + " to " + high
}

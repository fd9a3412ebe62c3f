package main

import (
	"fmt"
	"strings"
)

// ratioChart draws one bar for each throughput ratio in rows.
func ratioChart(rows []row) string {
	const top, rowHeight = 36, 20
	var bars []row
	x := axis{0, 1, 340, chartWidth - 60}
	for _, w := range rows {
		if w.Unit == units[0] {
			bars, x.high = append(bars, w), max(x.high, w.Ratio)
		}
	}
	var s svg
	bottom := float64(top + len(bars)*rowHeight)
	s.text(x.start, 22, "start", "Throughput relative to the baseline (higher is better)")
	for i, w := range bars {
		y := float64(top + i*rowHeight)
		s.text(x.start-8, y+12, "end", strings.ReplaceAll(w.What, "`", ""))
		s.rect(x.start, y, x.at(w.Ratio)-x.start, rowHeight-5, seriesColors[5])
		s.text(x.at(max(1, w.Ratio))+6, y+12, "start", fmt.Sprintf("%.2f×", w.Ratio))
	}
	s.line(inkColor, 1, x.at(1), top-4, x.at(1), bottom)
	s.text(x.at(1), bottom+15, "middle", "baseline")
	return s.document(bottom + 26)
}

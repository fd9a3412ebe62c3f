package cli

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/advice"
)

// The chart has a group of bars for each size, and the table below it uses the same columns.
const (
	curveMarks  = "#=+:o" // by curve
	curveMargin = 20
	curveColumn = 11
	curveRows   = 10
)

func curveMark(i int) byte { return curveMarks[i%len(curveMarks)] }

// writeChart draws the predicted hit ratios as bars.
func (r *adviceReport) writeChart(w io.Writer) {
	for row := curveRows; row > 0; row-- {
		line := fmt.Appendf(nil, "%*d %% |", curveMargin-4, 100*row/curveRows)
		for size := range advice.Factors {
			bars := bytes.Repeat([]byte{' '}, 2*len(r.Curves))
			for i, c := range r.Curves {
				if math.Round(c.Points[size].HitRatio*curveRows) >= float64(row) {
					bars[2*i] = curveMark(i)
				}
			}
			line = fmt.Appendf(line, "%*s", curveColumn, bars)
		}
		fmt.Fprintf(w, "%s\n", bytes.TrimRight(line, " "))
	}
	fmt.Fprintf(w, "%*s%s\n", curveMargin, "+", strings.Repeat("-", curveColumn*len(advice.Factors)))
}

func rangeCell(p advice.Point) string {
	if p.Range == (advice.Range{}) {
		return ""
	}
	return fmt.Sprintf("%.0f-%.0f %%", 100*p.Range.Low, 100*p.Range.High)
}

// writePoints writes the chart's axis, legend and values.
func (r *adviceReport) writePoints(w io.Writer, look style) {
	row := func(label string, c advice.Curve, cell func(advice.Point) string) string {
		line := fmt.Sprintf("%-*s", curveMargin-1, label)
		for _, p := range c.Points {
			line += fmt.Sprintf("%*s", curveColumn, cell(p))
		}
		return line
	}
	fmt.Fprintln(w, row("maxmemory", r.Curves[0], func(p advice.Point) string { return advice.Size(p.MaxMemory) }))
	warming := false
	for i, c := range r.Curves {
		line := row(fmt.Sprintf("%c %s", curveMark(i), c.Policy), c, func(p advice.Point) string {
			if p.Warming {
				warming = true
				return fmt.Sprintf("*%.1f %%", 100*p.HitRatio)
			}
			return fmt.Sprintf("%.1f %%", 100*p.HitRatio)
		})
		if c.Policy == r.Policy {
			line = look.paint(bold, line)
		}
		fmt.Fprintln(w, line)
		if slices.ContainsFunc(c.Points[:], func(p advice.Point) bool { return rangeCell(p) != "" }) {
			fmt.Fprintln(w, strings.TrimRight(row("    likely range", c, rangeCell), " "))
		}
	}
	fmt.Fprintln(w, row("keys to evict", r.Curves[0], func(p advice.Point) string { return fmt.Sprint(p.EvictedKeys) }))
	if warming {
		fmt.Fprintln(w, "* This simulation is still filling, so its hit ratio may rise.")
	}
}

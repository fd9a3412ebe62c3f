package ops

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// line is one curve of a chart; NaN is a gap.
type line struct {
	name   string // of its colour too: a CSS class
	values []float64
}

// mark is a moment, told at the foot of a chart.
type mark struct {
	at   int // index of the values
	text string
}

// chart says how curves are drawn.
type chart struct {
	top    float64 // of the scale; 0: what the values need
	unit   string
	hint   string // shown instead of a chart that has no data
	lines  []line
	marks  []mark
	filled bool // the first line's area
	wide   bool // over both columns
}

// width is that of the chart's own units.
func (c chart) width() float64 {
	if c.wide {
		return 2 * chartW
	}
	return chartW
}

func (c chart) plotW() float64 { return c.width() - left - right }

const (
	chartW, chartH   = 640.0, 190.0
	left, right      = 44.0, 8.0
	above, below     = 10.0, 18.0
	plotH            = chartH - above - below
	horizontalLines  = 4
	mostValues       = history
	secondsPerSample = float64(sampleEvery) / 1e9
)

// svg draws the chart.
func (c chart) svg() string {
	if path, _, _ := c.path(c.lines[0].values, 1); !strings.Contains(path, "L") {
		return `<p class="state">` + html.EscapeString(c.hint) + `</p>`
	}
	var b strings.Builder
	top := c.scale()
	fmt.Fprintf(&b, `<svg viewBox="0 0 %g %g" role="img">`, c.width(), chartH)
	for i := range horizontalLines + 1 {
		v := top * float64(i) / horizontalLines
		y := c.y(v, top)
		fmt.Fprintf(&b, `<path class="rule" d="M%g %.1fH%g"/><text class="axis" x="%g" y="%.1f" text-anchor="end">%s</text>`,
			left, y, c.width()-right, left-6, y+3.5, tick(v)+c.unit)
	}
	for _, m := range c.marks {
		x := c.x(m.at)
		fmt.Fprintf(&b, `<path class="mark" d="M%.1f %gV%g"/><text class="marked" x="%.1f" y="%g">%s</text>`,
			x, above, above+plotH, x+4, above+9, html.EscapeString(m.text))
	}
	for i, l := range c.lines {
		path, first, last := c.path(l.values, top)
		if path == "" {
			continue
		}
		if c.filled && i == 0 {
			fmt.Fprintf(&b, `<path class="area %s" d="%sL%.1f %g L%.1f %gZ"/>`, l.name, path, last, above+plotH, first, above+plotH)
		}
		fmt.Fprintf(&b, `<path class="line %s" d="%s"/>`, l.name, path)
	}
	fmt.Fprintf(&b, `<text class="axis" x="%g" y="%g">%.0f s ago</text><text class="axis" x="%g" y="%g" text-anchor="end">now</text></svg>`,
		left, chartH-4, mostValues*secondsPerSample, c.width()-right, chartH-4)
	return b.String()
}

// scale is the chart's top: its own, or a round number above all values.
func (c chart) scale() float64 {
	if c.top > 0 {
		return c.top
	}
	most := 1.0
	for _, l := range c.lines {
		for _, v := range l.values {
			if !math.IsNaN(v) {
				most = math.Max(most, v)
			}
		}
	}
	step := math.Pow(10, math.Floor(math.Log10(most)))
	for _, m := range []float64{1, 2, 4, 8} {
		if most <= m*step {
			return m * step
		}
	}
	return 10 * step
}

// x is where a value stands: the newest at the right edge.
func (c chart) x(i int) float64 { return left + c.plotW()*float64(i)/float64(mostValues-1) }

func (c chart) y(v, top float64) float64 { return above + plotH*(1-math.Min(v, top)/top) }

func (c chart) path(values []float64, top float64) (d string, first, last float64) {
	var b strings.Builder
	pen := "M"
	first = -1
	for i, v := range values {
		if math.IsNaN(v) {
			continue // the curve bridges what was not measured
		}
		x := c.x(mostValues - len(values) + i)
		if first < 0 {
			first = x
		}
		last = x
		fmt.Fprintf(&b, "%s%.1f %.1f", pen, x, c.y(v, top))
		pen = "L"
	}
	return b.String(), first, last
}

func tick(v float64) string {
	switch {
	case v >= 10000:
		return fmt.Sprintf("%.0fk", v/1000)
	case v >= 1000:
		return fmt.Sprintf("%.1fk", v/1000)
	case v == math.Trunc(v):
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.1f", v)
}

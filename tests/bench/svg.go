package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

const (
	chartWidth = 820
	inkColor   = "#22262b"
	gridColor  = "#dde1e6"
)

// seriesColors is from the Okabe-Ito palette, which colour-blind readers can tell apart.
var seriesColors = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9"}

// svg collects the elements of a chart.
type svg struct{ body strings.Builder }

func (s *svg) text(x, y float64, anchor, text string) {
	fmt.Fprintf(&s.body, `<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}

func (s *svg) rect(x, y, width, height float64, color string) {
	fmt.Fprintf(&s.body, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s"/>`+"\n", x, y, width, height, color)
}

// line draws a polyline through points, given as alternating x and y coordinates.
func (s *svg) line(color string, width float64, points ...float64) {
	fmt.Fprintf(&s.body, `<polyline points="%s" fill="none" stroke="%s" stroke-width="%g" stroke-linejoin="round"/>`+"\n",
		strings.Trim(fmt.Sprintf("%.1f", points), "[]"), color, width)
}

func (s *svg) document(height float64) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%g" viewBox="0 0 %[1]d %[2]g" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="%s">
<rect width="100%%" height="100%%" fill="#fff"/>
%s</svg>
`, chartWidth, height, inkColor, s.body.String())
}

// axis maps the values from low to high onto the coordinates from start to end.
type axis struct{ low, high, start, end float64 }

func (a axis) at(v float64) float64 { return a.start + (v-a.low)*(a.end-a.start)/(a.high-a.low) }

// ticks returns up to seven round values on the axis.
func (a axis) ticks() (values []float64) {
	least := (a.high - a.low) / 6
	step := math.Pow(10, math.Floor(math.Log10(least)))
	for _, factor := range []float64{2, 2.5, 2} { // 1, 2, 5, 10
		if step < least {
			step *= factor
		}
	}
	for i := int(math.Ceil(a.low / step)); float64(i)*step <= a.high; i++ {
		values = append(values, float64(i)*step)
	}
	return values
}

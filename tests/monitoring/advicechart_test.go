package monitoring

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/test/traffic"
	"github.com/cachedserver/cached/server/advice"
)

var drawPredictions = flag.Bool("draw-predictions", false, "measure clusters of five sizes, and redraw docs/img/predicted-*.svg")

const (
	chartMemory = 64 << 20
	chartRate   = 2000 // requests per second of a trace with TTLs
)

type hitCurve [len(advice.Factors)]float64

// TestDrawPredictions takes the predictions of one cluster, and then plays the same requests on a new
// cluster of each other size. It compares the hit ratios of the reads that the prediction covers.
func TestDrawPredictions(t *testing.T) {
	if !*drawPredictions {
		t.Skip("needs -draw-predictions")
	}
	for _, name := range traffic.Names {
		t.Run(name, func(t *testing.T) {
			trace := traffic.Generate(name, 80_000, 80_000, 4000)
			for i := range trace.TTLs {
				trace.TTLs[i] *= 5 // long enough to fill the cache at chartRate
			}
			var report advice.Report
			var predicted, measured hitCurve
			for _, size := range []int{advice.Current, advice.Quarter, advice.Half, advice.Double, advice.Quadruple} {
				hits, r := playOnCluster(t, trace, int64(advice.Factors[size]*chartMemory))
				if size == advice.Current {
					if report = r; r.State != advice.Ready {
						t.Fatalf("no prediction: %+v", r)
					}
				}
				for _, hit := range hits[len(hits)-int(report.Reads):] {
					if hit {
						measured[size] += 100 / float64(report.Reads)
					}
				}
				predicted[size] = 100 * report.Curve(report.Policy).Points[size].HitRatio
				t.Logf("%vx: predicted %.1f, measured %.1f; model error %.1f", advice.Factors[size], predicted[size], measured[size], 100*r.ModelError)
			}
			if err := os.WriteFile("../../docs/img/predicted-"+name+".svg", []byte(drawCurves(name, predicted, measured)), 0o644); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func playOnCluster(t *testing.T, trace *sim.Trace, maxMemory int64) (hits []bool, r advice.Report) {
	c, app := runCache(t, maxMemory), application{trace: trace}
	defer c.Kill()
	app.connect(t, c)
	start := time.Now()
	for app.next < len(trace.Keys) {
		if app.playBatch(t); trace.TTLs != nil {
			time.Sleep(time.Until(start.Add(time.Duration(app.next) * time.Second / chartRate)))
		}
	}
	if status, err := c.Node(0).Status(); err == nil {
		t.Logf("%s holds %.1f MB after %.0f s", advice.Size(maxMemory), float64(status.Data.Bytes.Total)/(1<<20), time.Since(start).Seconds())
	}
	time.Sleep(1200 * time.Millisecond) // the report lags by two rounds
	return app.hits, adviceOf(t, c.Node(0))
}

func drawCurves(title string, predicted, measured hitCurve) string {
	const ink, orange, blue = "#22262b", "#d55e00", "#0072b2"
	var b strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	text := func(x, y float64, color, s string) {
		add(`<text x="%.0f" y="%.0f" fill="%s">%s</text>`, x, y, color, s)
	}
	x := func(size int) float64 { return 82 + 43*float64(size) }
	y := func(percent float64) float64 { return 215 - 1.8*percent }
	add(`<svg xmlns="http://www.w3.org/2000/svg" width="280" height="275" font-family="sans-serif" font-size="11" text-anchor="middle">`)
	add(`<rect width="280" height="275" fill="white"/>`)
	text(160, 18, ink, "Hit ratio: "+title)
	for percent := 0.0; percent <= 100; percent += 20 {
		add(`<path d="M64 %.0fH272" stroke="#dde1e6"/>`, y(percent))
		text(40, y(percent)+4, ink, fmt.Sprint(percent, " %"))
	}
	text(32, 248, orange, "predicted")
	text(32, 264, blue, "measured")
	for size, factor := range advice.Factors {
		if size > 0 {
			add(`<path d="M%.0f %.1fL%.0f %.1f" stroke="%s" stroke-width="2"/>`, x(size-1), y(predicted[size-1]), x(size), y(predicted[size]), orange)
		}
		add(`<circle cx="%.0f" cy="%.1f" r="4" fill="none" stroke="%s" stroke-width="2"/>`, x(size), y(measured[size]), blue)
		text(x(size), 231, ink, advice.Size(int64(factor*chartMemory)))
		text(x(size), 248, orange, fmt.Sprintf("%.1f", predicted[size]))
		text(x(size), 264, blue, fmt.Sprintf("%.1f", measured[size]))
	}
	return b.String() + "</svg>\n"
}

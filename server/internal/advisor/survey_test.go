package advisor

import (
	"flag"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/test/traffic"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/reserve"
)

var survey = flag.Bool("survey", false, "measure the prediction errors on all workloads, and on the traces in $CACHED_TRACES")

// TestSurvey logs the worst error in points at each size, over the adaptive and LRU policies and two samples.
func TestSurvey(t *testing.T) {
	if !*survey {
		t.Skip("needs -survey")
	}
	for _, name := range traffic.Names {
		t.Run(name, func(t *testing.T) { surveyTrace(t, traffic.Generate(name, surveyRequests, 300_000, 300)) })
	}
	dir := os.Getenv("CACHED_TRACES")
	files, _ := os.ReadDir(dir) // the traces are optional
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), ".csv.gz"); ok {
			t.Run(name, func(t *testing.T) {
				trace, err := sim.Open(filepath.Join(dir, f.Name()), nil)
				if err != nil {
					t.Fatal(err)
				}
				surveyTrace(t, trace)
			})
		}
	}
}

const surveyRequests = 500_000

// surveyTrace plays the start of a trace, with memory for a tenth of the trace's keys.
func surveyTrace(t *testing.T, trace *sim.Trace) {
	var bytes int64
	for _, size := range trace.Sizes {
		bytes += int64(size) + 40
	}
	s := setup{policy: "allkeys-adaptive", budget: reserve.Advice.Max()}
	s.memory = max(bytes/int64(len(trace.Keys))*int64(trace.Distinct)/10, 2<<20)
	trace.Keys = trace.Keys[:min(len(trace.Keys), surveyRequests)]
	var reports []*advice.Report
	for s.seed = range uint64(2) {
		played := newRig(t, s).play(trace)
		t.Logf("the model takes %d KiB", played.predictor.model.bytes()>>10)
		if r := played.predictor.report(); r.State == advice.Ready {
			reports = append(reports, r)
		} else {
			t.Log(r.Note)
		}
	}
	if len(reports) == 0 {
		t.Skip("no sample gave a prediction")
	}
	var worst []float64
	for _, size := range []int{advice.Quarter, advice.Half, advice.Double, advice.Quadruple} {
		var points float64
		for _, policy := range standardPolicies[:2] {
			measured := s.resized(t, trace, policy, size)
			for _, r := range reports {
				points = max(points, 100*math.Abs(r.Curve(policy).Points[size].HitRatio-measured.hitRatio(r.Reads)))
			}
		}
		worst = append(worst, points)
	}
	t.Logf("%s, %d samples: %.1f", trace.Name, len(reports), worst)
}

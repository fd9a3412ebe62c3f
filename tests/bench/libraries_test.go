package main

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestOperationKeepsItsKeyAndWaitsOnlyAfterWrites(t *testing.T) {
	w := &patternRun{operations: []libraryCall{{reading("GET k:$k"), writing("DEL k:$k")}}, wait: true,
		end: time.Now().Add(time.Hour), expander: expander{load: libraryKeys}}
	var b loadgen.Batch
	w.Next(&b)
	want := appendCommand([]byte(strings.Replace(string(b.Out), "GET", "DEL", 1)), []string{"WAIT", "1", "0"})
	if w.Answered(&b); string(b.Out) != string(want) || b.Expect != 2 {
		t.Errorf("the second round trip is %q with %d replies, want %q", b.Out, b.Expect, want)
	}
	if w.Answered(&b); w.finished != 1 {
		t.Errorf("%d operations were counted, want 1", w.finished)
	}
}

func TestEachShapeIsComparedWithTheBaseline(t *testing.T) {
	b, rates := bench{pairs: 2}, map[string]float64{"three": 2000, "six": 1000, "Redis": 4000}
	err := b.compareShapes(librariesChapter, "lock", lineup{{name: "three"}, {name: "six"}, {name: "Redis"}}, func(p *endpoint) (outcome, error) {
		return outcome{rps: rates[p.name]}, nil
	})
	const want = "| lock | 4,000 | 2,000 (0.50×) | 1,000 (0.25×) |"
	if got := b.report.markdown(); err != nil || !strings.Contains(got, want) {
		t.Errorf("error %v; the page lacks %q:\n%s", err, want, got)
	}
}

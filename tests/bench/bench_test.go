package main

import (
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMedianAndRatiosGoPairByPair(t *testing.T) {
	if median([]float64{9, 1, 5}) != 5 || median([]float64{4, 2}) != 3 || median(nil) != 0 {
		t.Error("median")
	}
	// The second pair was measured while the machine was half as fast.
	if got := median(ratios([]float64{100, 50, 100}, []float64{80, 40, 80})); got != 1.25 {
		t.Errorf("ratio %v", got)
	}
	if got := percentile([]time.Duration{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, 99.9); got != 10 {
		t.Errorf("p99.9 %v", got)
	}
}

func TestTargetsTellMetAcceptedAndMissed(t *testing.T) {
	for _, c := range []struct {
		v    float64
		want string
	}{{1.0, "yes"}, {1.2, "accepted"}, {1.3, "no"}} {
		if _, met := limit(c.v, 1.1, 1.25); met != c.want {
			t.Errorf("limit %v: %s", c.v, met)
		}
	}
	if _, met := floor(0.95, 1, 0.9); met != "accepted" {
		t.Errorf("floor: %s", met)
	}
	if _, met := floor(0.5, 1, 0); met != "no" {
		t.Errorf("floor: %s", met)
	}
}

func TestTracesAreReadWithAndWithoutFurtherColumns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "t.csv.gz")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	z := gzip.NewWriter(f)
	io.WriteString(z, "1,100\n2,7,60,g\n") //nolint:errcheck // shows at the reader
	z.Close()
	f.Close()
	reqs, err := readTrace(file)
	if err != nil || len(reqs) != 2 || reqs[1] != (request{"2", 7}) {
		t.Errorf("%v, %v", reqs, err)
	}
	if _, err := readTrace(file + "x"); !os.IsNotExist(err) {
		t.Errorf("a trace that is not there: %v", err)
	}
}

func TestEachChapterIsDescribedAndHasASection(t *testing.T) {
	workloads := readText(t, "WORKLOADS.md")
	for _, c := range chapters() {
		if !strings.Contains(workloads, "\n## "+c.name+"\n") {
			t.Errorf("WORKLOADS.md does not describe chapter %s", c.name)
		}
		if shown := slices.ContainsFunc(sections, func(s section) bool { return slices.Contains(s.chapters, c.name) }); shown != (c.group != "") {
			t.Errorf("chapter %s: group %q, on the page: %v", c.name, c.group, shown)
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAChapterIsReplacedCompletelyOrNotAtAll(t *testing.T) {
	b := bench{out: filepath.Join(t.TempDir(), "page.md"), commit: "old"}
	adding := func(name string, err error) chapter {
		return chapter{name: name, group: speedGroup, run: func(b *bench) error {
			b.report.add(row{Chapter: name, What: b.commit + " " + name, Unit: "B", Ours: 1, Peer: 2})
			b.report.skip("%s: %s", name, b.commit)
			return err
		}}
	}
	b.runChapters([]chapter{adding(oneAddressChapter, nil), adding(spreadChapter, nil)})
	b.commit = "new"
	b.runChapters([]chapter{adding(oneAddressChapter, errors.New("broken")), adding(spreadChapter, nil)})
	if len(b.violations) != 1 {
		t.Errorf("violations: %q", b.violations)
	}
	page := readText(t, b.out)
	for _, want := range []string{
		"-:|\n| old oneaddress | 1.00 vs 2.00 | B |\n\n*Commit old,",
		"-:|\n| new spread | 1.00 vs 2.00 | B |\n\n*Commit new,",
		"\n\n- oneaddress: old\n- spread: new\n\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestThePagesShowWhatWasMeasured(t *testing.T) {
	r, err := loadReport("../../" + manualPage)
	if err != nil {
		t.Fatal(err)
	}
	readme := readText(t, "../../README.md")
	want, err := r.withHeadline(readme)
	if err != nil {
		t.Fatal(err)
	}
	if readText(t, "../../"+manualPage) != r.markdown() || readme != want {
		t.Error("docs/reference/performance.md or README.md is stale: go run ./tests/bench -render")
	}
	for _, c := range chapters() {
		if c.group != "" && (r.Runs[c.name].Commit == "" || r.tables(c.name) == "") {
			t.Errorf("chapter %s has not been measured", c.name)
		}
	}
	first := r.Runs[headlines[0].chapter]
	for _, h := range headlines {
		if run := r.Runs[h.chapter]; run.Commit != first.Commit || run.Machine != first.Machine || !strings.Contains(want, h.title) {
			t.Errorf("the README's row %q is missing, or is from another build or machine than the first", h.title)
		}
	}
}

func TestHeadlineShowsTheWeakestResultOfEachLayout(t *testing.T) {
	var r report
	for _, w := range []row{{What: "a", Ratio: 0.3}, {What: "a", Ratio: 0.2}, {What: "b", Ratio: 0.6}} {
		r.Rows = append(r.Rows,
			row{Chapter: librariesChapter, What: w.What + shapeSeparator + autoPartitions, Unit: units[rateMetric], Ratio: w.Ratio},
			row{Chapter: librariesChapter, What: w.What + shapeSeparator + sixNodes, Unit: units[rateMetric], Ratio: w.Ratio / 100},
			row{Chapter: tlsChapter, What: w.What, Unit: units[cpuMetric], Ratio: w.Ratio})
	}
	got, err := r.withHeadline(headlineBegins + "stale" + headlineEnds + weakestBegins + "stale" + weakestEnds)
	for _, want := range []string{"auto`: throughput | 0.40× | 0.20× | a |", "TLS, one node: CPU time | 0.45× | 0.60× | b |", "*a* runs at 0.002×"} {
		if err != nil || strings.Contains(got, "stale") || !strings.Contains(got, want) {
			t.Errorf("error %v; want %q in:\n%s", err, want, got)
		}
	}
}

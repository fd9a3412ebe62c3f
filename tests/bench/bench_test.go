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
	want, err := r.readme("../..")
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
	if strings.Contains(want, "NaN") || r.noise() == "" {
		t.Error("the noise or a figure of the README has not been measured")
	}
	first := r.Runs[productionChapter]
	for _, chapter := range []string{distanceChapter, librariesChapter} {
		if run := r.Runs[chapter]; run.Commit != first.Commit || run.Machine != first.Machine {
			t.Errorf("the README quotes %s and %s from different builds or machines", productionChapter, chapter)
		}
	}
}

func TestHeadlineQuotesTheRecommendedSetupFailoversAndTheWeakestPatterns(t *testing.T) {
	const reliability = "| Fault | Failover, `cached` | Failover, Redis | Lost writes, `cached` | Lost writes, Redis | " +
		"Lost writes, Redis with `min-replicas-to-write` |\n|---|--:|--:|--:|--:|--:|\n" +
		"| a | 0.7 s | 2.2 s | 0 | 1,877 | 586 |\n| b | 0.1 s | 3.0 s | 0 | 0 | 0 |\n\n| other | 9 | 9 | 9 | 9 |\n"
	var r report
	for pattern, v := range map[string]float64{"a": 0.6, "b": 0.8, "c": 0.4, "d": 0.5} {
		for shape, ratio := range map[string]float64{onePartition.name: v, sixNodes.name: v / 2, sixNodesSplit.name: v / 100} {
			r.Rows = append(r.Rows, row{Chapter: librariesChapter, What: pattern + shapeSeparator + shape, Ratio: ratio})
		}
	}
	for setup, cores := range map[string]float64{ourSetup: 0.83, splitSetup: 0.91, "Redis 8": 0.62, "Valkey 9": 0.61, "Redis 8" + separateSuffix: 0.46} {
		r.Rows = append(r.Rows, row{Chapter: productionChapter, What: setup, Unit: coresUnit, Ours: cores, Best: "Redis 8"})
	}
	for deployment, latency := range map[string]float64{onePartition.name: 2.42, onLeader: 1.26, asyncRival: 0.07} {
		r.Rows = append(r.Rows, row{Chapter: distanceChapter, What: delayName(libraryDelay) + shapeSeparator + deployment, Unit: setMedianUnit, Ours: latency})
	}
	r.Capacity = &capacityReport{Results: []capacityResult{{Keys: 100}, {Label: threeReplicas.label, Keys: 75}, {Label: splitCache.label, Keys: 110}}}

	got, err := r.headline(reliability)
	for _, want := range []string{
		"| 0.83 | 0.91 | 0.62 | 0.46 |", "in 0.1 to 0.7 s and\nlost 0 ack", "2.2 to 3.0 s and lost 0 to 1,877, or 0 to 586 with",
		"0.40× (c) on three nodes and 0.20× (c) on six", "it is 0.004× (c)", "1.3 to 2.4 ms, against 0.1 ms",
		"database 0 holds 0.75×", "holds NaN×, or 1.10× after a split",
	} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("error %v; want %q in:\n%s", err, want, got)
		}
	}
	if _, err := r.headline("no table"); err == nil {
		t.Error("a page without the Sentinel table was accepted")
	}
}

func TestTheSecondInstanceMeasuresNoiseAndIsNoBaseline(t *testing.T) {
	var b bench
	sides := []*contender{{}, {name: "Redis"}, {name: secondInstance}}
	for _, second := range []float64{50, 110, 200} {
		for i, rate := range []float64{300, 100, second} {
			sides[i].record(outcome{rps: rate, usec: 1, p99: 1})
		}
	}
	b.addLoadRows(throughputChapter, "GET", new(endpoint), sides)
	for _, want := range []string{"| Single rounds | 0.50× to 2.00× |", "| Medians of 3 rounds | 1.10× |", "-:|\n| GET | 300.0 (3.00×) |"} {
		if page := b.report.markdown(); !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

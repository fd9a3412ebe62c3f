package main

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"fmt"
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

func TestMemcachedRepliesAreRead(t *testing.T) {
	r := bufio.NewReader(strings.NewReader("VALUE k 0 3\r\nabc\r\nEND\r\nEND\r\nSERVER_ERROR out of memory storing object\r\nEND\r\nERROR\r\n"))
	for i, want := range []bool{true, false, false} {
		if found, err := readValue(r); err != nil || found != want {
			t.Errorf("reply %d: %v, %v", i, found, err)
		}
	}
	if _, err := readValue(r); err == nil {
		t.Error("ERROR is no reply to get")
	}
}

func TestTheTableNamesEachChapterOnce(t *testing.T) {
	r := report{Took: took{"idle": "3s"}, Rows: []row{
		{Chapter: "idle", What: "connections", Unit: "B each", Ours: 500, Peer: 10_000, Ratio: 0.05, Target: "<= 1024", Met: "yes"},
		{Chapter: "idle", What: "idle 2", Unit: "B each", Ours: 2000, Target: "<= 1024", Met: "no"},
		{Chapter: "trace", What: "oltp", Unit: "hit %", Ours: 69, Peer: 74, PeerIs: "memcached", Ratio: 0.932},
	}, Skipped: []string{"trace p3: no file"}}
	text := r.markdown()
	for _, want := range []string{"## Memory per key", "| connections | 500.0 vs 10,000 | B each |", "| oltp *vs memcached* | 69.0 vs 74.0 | hit % |", "| idle 2 | 2,000 | B each |", "- trace p3: no file"} {
		if strings.Count(text, want) != 1 {
			t.Errorf("%q is not once in\n%s", want, text)
		}
	}
	workloads, err := os.ReadFile("WORKLOADS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range chapters() {
		if !strings.Contains(string(workloads), "\n## "+c.name+"\n") {
			t.Errorf("WORKLOADS.md does not describe chapter %s", c.name)
		}
	}
}

func TestAPauseIsAsManySlowRepliesAsItHeldUp(t *testing.T) {
	var p probed
	p.add(300 * time.Microsecond)
	p.add(5 * time.Millisecond)
	if len(p.took) != 6 || p.took[1] != 5*time.Millisecond || p.took[5] != time.Millisecond {
		t.Errorf("%v", p.took)
	}
}

func TestAPartialRunKeepsTheOtherChapters(t *testing.T) {
	out := filepath.Join(t.TempDir(), "benchmarks.md")
	old := `{"Rows": [{"Chapter": "idle", "What": "old"}, {"Chapter": "drift", "What": "old"}], "Took": {"drift": "1s", "idle": "2s"}, "Skipped": ["b"], "Note": "quiet", "Notes": {"drift": "odd", "idle": "old"},
		"Machine": {"Cores": 2}, "Machines": {"drift": {"Cores": 4}}}`
	if err := os.WriteFile(rawFile(out), []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	r := report{Took: took{"idle": "3s"}, Rows: []row{{Chapter: "idle", What: "new"}}, Skipped: []string{"a", "b"}, Note: "busy", Machine: machine{Cores: 8}}
	if err := r.keepOthers(out, "idle"); err != nil {
		t.Fatal(err)
	}
	if len(r.Rows) != 2 || r.Rows[0].What != "new" || r.Rows[1].Chapter != "drift" || r.Took["drift"] != "1s" || r.Took["idle"] != "3s" || len(r.Skipped) != 2 || r.Note != "quiet" || r.Notes["idle"] != "busy" || r.Notes["drift"] != "odd" {
		t.Errorf("%+v", r)
	}
	if r.Machine.Cores != 2 || r.Machines["drift"].Cores != 4 || r.Machines["idle"].Cores != 8 {
		t.Errorf("the page's machine is %+v, those of chapters %+v", r.Machine, r.Machines)
	}
	if err := r.keepOthers(out+"x", "idle"); err != nil {
		t.Errorf("without a last report: %v", err)
	}
}

func TestThePagesShowWhatWasMeasured(t *testing.T) {
	raw, err := os.ReadFile("../../docs/reference/performance.json")
	if err != nil {
		t.Fatal(err)
	}
	r, err := read(raw)
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/reference/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	want, err := r.withHeadline(string(readme))
	if err != nil {
		t.Fatal(err)
	}
	if string(page) != r.markdown() || string(readme) != want {
		t.Error("docs/reference/performance.md or README.md is stale: go run ./tests/bench -render")
	}
	for path, want := range r.charts() {
		if chart, err := os.ReadFile("../../docs/reference/" + path); err != nil || string(chart) != want {
			t.Errorf("docs/reference/%s is stale: go run ./tests/bench -render", path)
		}
	}
	explained := map[string]bool{}
	for _, s := range sections {
		for _, e := range s.excerpts {
			explained[e.chapter] = s.notes != ""
			if !s.optional && r.summary(e.chapter) == "" && len(r.excerptRows(e)) == 0 {
				t.Errorf("section %q selects no row of chapter %s", s.title, e.chapter)
			}
		}
	}
	for _, w := range r.Rows {
		if (w.Met == "no" || w.Met == "accepted") && !explained[w.Chapter] {
			t.Errorf("%s misses its target, and sections.go states no limitation for chapter %s", w.What, w.Chapter)
		}
	}
	_, limits, _ := strings.Cut(string(readme), "\n## Limits\n")
	for _, chapter := range []string{oneAddressChapter, spreadChapter, "distance"} {
		rates := slices.DeleteFunc(r.rowsOf(chapter), func(w row) bool { return w.Unit != units[rateMetric] })
		weakest := slices.MinFunc(rates, func(a, b row) int { return cmp.Compare(a.Ratio, b.Ratio) })
		if ratio := fmt.Sprintf("%.2f×", weakest.Ratio); !strings.Contains(limits, ratio) || !strings.Contains(string(page), cell(weakest)) {
			t.Errorf("the README's limits or the page omit the weakest result of chapter %s: %s at %s", chapter, weakest.What, ratio)
		}
	}
}

func TestHeadlineShowsPairedRatios(t *testing.T) {
	r := report{Rows: []row{
		{Chapter: oneAddressChapter, What: "GET, 100 B", Unit: units[rateMetric], Ours: 1120, Peer: 1000, Ratio: 1.04},
		{Chapter: oneAddressChapter, What: "GET, 100 B", Unit: units[cpuMetric], Ours: 10, Peer: 10, Ratio: 0.98},
	}}
	got, err := r.withHeadline(headlineBegins + "stale" + headlineEnds + weakestBegins + "stale" + weakestEnds)
	if err != nil || strings.Contains(got, "stale") || !strings.Contains(got, "| Three nodes, one address: GET | 1,120 | 1.04× | 0.98× |") {
		t.Errorf("error %v, README:\n%s", err, got)
	}
}

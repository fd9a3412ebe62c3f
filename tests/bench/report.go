package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// row is one line of the table.
type row struct {
	Chapter string
	What    string
	Unit    string
	Ours    float64
	Peer    float64 `json:",omitempty"`
	PeerIs  string  `json:",omitempty"` // "redis" unless said
	Best    string  `json:",omitempty"` // the baseline that had the best result, if there were several
	Ratio   float64 `json:",omitempty"` // median of the pairs' ratios, or ours / peer
	Noise   bool    `json:",omitempty"` // both sides are instances of the baseline
	Caveat  string  `json:",omitempty"` // shown after the name of the workload

	RawOurs, RawPeer []float64 `json:",omitempty"`
}

// report collects the rows of a run.
type report struct {
	Runs     map[string]chapterRun // by chapter
	Rows     []row
	Steady   []cacheResult   `json:",omitempty"`
	Capacity *capacityReport `json:",omitempty"`
	Skipped  []string        `json:",omitempty"` // each starts with a chapter and a colon
}

// chapterRun describes the run that produced all results of a chapter.
type chapterRun struct {
	Commit, Date, Took string
	Machine            machine
	Rounds             int      `json:",omitempty"`
	Baselines          []string `json:",omitempty"`
}

func (r *report) add(w row) {
	if w.PeerIs == "" && w.Peer != 0 {
		w.PeerIs = "redis"
	}
	if w.Ratio == 0 && w.Peer != 0 {
		w.Ratio = w.Ours / w.Peer
	}
	r.Rows = append(r.Rows, w)
	say("%-58s ours %s, peer %s, ratio %.2f", w.label()+" "+w.Unit, number(w.Ours), number(w.Peer), w.Ratio)
}

func (r *report) skip(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Skipped = append(r.Skipped, text)
	say("skipped: %s", text)
}

// machine describes where the figures come from.
type machine struct {
	CPU      string
	Cores    int
	MemoryGB int
	Kernel   string
	Go       string
}

func thisMachine() machine {
	return machine{
		CPU: firstLine("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU(),
		MemoryGB: memoryGB(), Kernel: kernel(), Go: runtime.Version(),
	}
}

func firstLine(file, key string) string {
	f, err := os.Open(file)
	if err != nil {
		return "unknown"
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if name, value, ok := strings.Cut(s.Text(), ":"); ok && strings.TrimSpace(name) == key {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

func memoryGB() int {
	var kb int
	fmt.Sscanf(firstLine("/proc/meminfo", "MemTotal"), "%d", &kb) //nolint:errcheck // 0 says unknown
	return (kb + 1<<19) >> 20
}

func kernel() string {
	b, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return "unknown"
	}
	release, _, _ := strings.Cut(strings.TrimSpace(string(b)), "-")
	return "Linux " + release
}

// replaceChapter replaces all results of a chapter with those of one run.
// It also drops results whose run is not recorded.
func (r *report) replaceChapter(name string, run chapterRun, measured *report) {
	stale := func(chapter string) bool { return chapter == name || r.Runs[chapter].Date == "" }
	r.Rows = append(slices.DeleteFunc(r.Rows, func(w row) bool { return stale(w.Chapter) }), measured.Rows...)
	r.Skipped = append(slices.DeleteFunc(r.Skipped, func(text string) bool {
		chapter, _, _ := strings.Cut(text, ":")
		return stale(chapter)
	}), measured.Skipped...)
	if stale(steadyChapter) {
		r.Steady = measured.Steady
	}
	if stale(capacityChapter) {
		r.Capacity = measured.Capacity
	}
	if r.Runs == nil {
		r.Runs = map[string]chapterRun{}
	}
	r.Runs[name] = run
}

// loadReport reads the results that belong to a page.
func loadReport(out string) (r report, err error) {
	raw, err := os.ReadFile(rawFile(out))
	if err == nil {
		err = json.Unmarshal(raw, &r)
	}
	return r, err
}

// rawFile is the JSON beside a page.
func rawFile(out string) string { return strings.TrimSuffix(out, ".md") + ".json" }

// save writes the figures, and the pages that show them.
func (r *report) save(out string) error {
	raw, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(rawFile(out), append(raw, '\n'), 0o644); err != nil {
		return err
	}
	return r.pages(out)
}

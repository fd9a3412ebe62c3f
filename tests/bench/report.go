package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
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
	Target  string  `json:",omitempty"`
	Met     string  `json:",omitempty"` // "yes", "accepted", "no"
	Note    string  `json:",omitempty"`
	Caveat  string  `json:",omitempty"` // shown after the name of the workload

	Remeasured *remeasurement `json:",omitempty"` // set if the row is newer than the rest of its chapter

	RawOurs, RawPeer []float64 `json:",omitempty"`

	goal string // the text of the page's Goal column
}

// report collects the rows of a run.
type report struct {
	Machine machine
	// Machines are those of the chapters that were run on another one.
	Machines map[string]machine `json:",omitempty"`
	Note     string             `json:",omitempty"`
	Notes    took               `json:",omitempty"` // of chapters that were run apart from the others
	Took     took               // by chapter: its duration, a space, and the conditions of the measurement
	Rows     []row
	Steady   []cacheResult   `json:",omitempty"`
	Failover *failoverResult `json:",omitempty"`
	Capacity *capacityReport `json:",omitempty"`
	Skipped  []string
}

type took map[string]string

func (r *report) add(w row) {
	if w.PeerIs == "" && w.Peer != 0 {
		w.PeerIs = "redis"
	}
	if w.Ratio == 0 && w.Peer != 0 {
		w.Ratio = w.Ours / w.Peer
	}
	r.Rows = append(r.Rows, w)
	say("%-58s ours %s, peer %s, ratio %.2f %s %s %s", w.What+" "+w.Unit, number(w.Ours), number(w.Peer), w.Ratio, w.Target, w.Met, w.Caveat)
}

func (r *report) skip(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Skipped = append(r.Skipped, text)
	say("skipped: %s", text)
}

// limit states a target: the ratio (or figure) v must not be above the bound.
func limit(v, bound, accept float64) (target, met string) {
	target = fmt.Sprintf("<= %g", bound)
	switch {
	case v <= bound:
		met = "yes"
	case accept > 0 && v <= accept:
		met = "accepted"
	default:
		met = "no"
	}
	return target, met
}

// floor states a target that v must not be below.
func floor(v, bound, accept float64) (target, met string) {
	target = fmt.Sprintf(">= %g", bound)
	switch {
	case v >= bound:
		met = "yes"
	case accept > 0 && v >= accept:
		met = "accepted"
	default:
		met = "no"
	}
	return target, met
}

// machine describes where the figures come from.
type machine struct {
	CPU      string
	Cores    int
	MemoryGB int
	Kernel   string
	Go       string
	Mem      string `json:"Memcached"`
}

func (b *bench) machine() machine {
	return machine{
		CPU: firstLine("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU(),
		MemoryGB: memoryGB(), Kernel: kernel(), Go: runtime.Version(),
		Mem: version(b.memcached, "--version"),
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

func version(bin, flag string) string {
	out, err := exec.Command(bin, flag).Output()
	if err != nil {
		return "unknown"
	}
	for _, word := range strings.Fields(string(out)) {
		if v := strings.TrimPrefix(word, "v="); v[0] >= '0' && v[0] <= '9' {
			return v
		}
	}
	return strings.TrimSpace(string(out))
}

// keepOthers takes over from the last report the chapters that were not run now.
func (r *report) keepOthers(out, only string) error {
	raw, err := os.ReadFile(rawFile(out))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	old, err := read(raw)
	if err != nil {
		return err
	}
	now := strings.FieldsFunc(only, func(c rune) bool { return c == ',' })
	for _, w := range old.Rows {
		if !slices.Contains(now, w.Chapter) {
			r.Rows = append(r.Rows, w)
		}
	}
	for name, duration := range old.Took {
		if !slices.Contains(now, name) {
			r.Took[name] = duration
		}
	}
	r.Steady, r.Failover = mergeResults(old.Steady, r.Steady), cmp.Or(r.Failover, old.Failover)
	r.Capacity = cmp.Or(r.Capacity, old.Capacity)
	r.Notes = took{}
	for name, note := range old.Notes {
		r.Notes[name] = note
	}
	for _, name := range now {
		if delete(r.Notes, name); r.Note != "" {
			r.Notes[name] = r.Note
		}
	}
	r.Note = old.Note
	r.keepMachines(&old, now)
	for _, text := range old.Skipped {
		if chapter, _, _ := strings.Cut(text, " "); !slices.Contains(now, strings.TrimSuffix(chapter, ":")) {
			r.Skipped = append(r.Skipped, text)
		}
	}
	slices.Sort(r.Skipped)
	r.Skipped = slices.Compact(r.Skipped)
	return nil
}

// mergeResults adds new results to the saved ones, replacing those of the same setup.
func mergeResults(saved, measured []cacheResult) []cacheResult {
	for _, r := range measured {
		if i := slices.IndexFunc(saved, func(s cacheResult) bool { return s.cacheSetup == r.cacheSetup }); i >= 0 {
			saved[i] = r
		} else {
			saved = append(saved, r)
		}
	}
	return saved
}

// keepMachines keeps the machine of the last report, and notes ours for the chapters that were run now if it is another.
func (r *report) keepMachines(old *report, now []string) {
	ours := r.Machine
	r.Machine, r.Machines = old.Machine, map[string]machine{}
	maps.Copy(r.Machines, old.Machines)
	for _, name := range now {
		if delete(r.Machines, name); ours != old.Machine {
			r.Machines[name] = ours
		}
	}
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

package main

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func (r *report) markdown() string {
	var b strings.Builder
	b.WriteString(pageIntro)
	for _, c := range chapters() {
		r.writeChapter(&b, c.name)
	}
	if len(r.Skipped) > 0 {
		fmt.Fprintf(&b, "\n## Not measured\n\n- %s\n", skipSentences.Replace(strings.Join(r.Skipped, "\n- ")))
	}
	return b.String() + pageCommands + "\n" + traceCredits
}

// conditionSentences turns the clauses that bench.conditions records in performance.json into sentences.
var conditionSentences = strings.NewReplacer(
	", with runs calibrated to ", ". Each run sent enough requests for the server to use roughly ",
	", in quick mode, which may use fewer requests and keys", ". The benchmark ran in [quick mode](#method)",
)

// skipSentences turns the reasons that report.skip records in performance.json into sentences.
var skipSentences = strings.NewReplacer(
	"left out of a quick run", "This trace (a recorded workload) has more than a million requests. "+
		"The [hit ratio benchmark](#hit-ratio-over-the-wire) skipped it to save time.",
	"in the folder of traces (-traces)", "was found. Set `-traces` to the directory that contains this file.",
)

// provenance states when, against which baselines and on which machine a chapter was measured.
func (r *report) provenance(chapter string) string {
	_, conditions, _ := strings.Cut(r.Took[chapter], " ")
	m, note := r.machineOf(chapter), r.Notes[chapter]
	if m == r.Machine {
		note = cmp.Or(note, r.Note)
	}
	if chapter == "trace" {
		conditions += ", memcached " + m.Mem
	}
	return fmt.Sprintf("*Measured %s. Machine: %s, %d cores, %d GB of RAM, %s, %s.%s*",
		cmp.Or(conditionSentences.Replace(conditions), "in an incomplete run"), m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.Go, sentence(note))
}

func (r *report) machineOf(chapter string) machine { return cmp.Or(r.Machines[chapter], r.Machine) }

func (r *report) rowsOf(chapter string) []row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(w row) bool { return w.Chapter != chapter })
}

// sentence formats a note so that it can be appended to a paragraph.
func sentence(note string) string {
	if note == "" {
		return ""
	}
	return " " + strings.ToUpper(note[:1]) + strings.TrimSuffix(note[1:], ".") + "."
}

func (r *report) writeChapter(b *strings.Builder, name string) {
	s, results := sections[name], r.results(name)
	fmt.Fprintf(b, "\n## %s\n\n%s\n\n", s.title, s.method)
	if results == "" {
		b.WriteString("*No results are recorded for this section.*\n")
		return
	}
	fmt.Fprintf(b, "%s\n%s", r.provenance(name), results)
	if s.notes != "" {
		fmt.Fprintf(b, "\n%s\n", s.notes)
	}
}

// results returns a chapter's charts and tables, or "" if it has not been measured.
func (r *report) results(chapter string) (text string) {
	switch chapter {
	case commandsChapter:
		return commandTables(r.rowsOf(chapter))
	case "steady":
		return steadyTables(r.Steady)
	case capacityChapter:
		return r.Capacity.markdown()
	case "failover":
		return r.Failover.markdown()
	}
	s, rows := sections[chapter], r.rowsOf(chapter)
	if s.chart && len(rows) > 0 {
		text = fmt.Sprintf("\n![%s: bar chart of throughput relative to the baseline](%s)\n", s.title, chartPath(chapter))
	}
	if s.omit != "" {
		omit := regexp.MustCompile(s.omit)
		rows = slices.DeleteFunc(rows, func(w row) bool { return omit.MatchString(w.What + "; " + w.PeerIs) })
	}
	return text + rowTables(rows)
}

// chartPath returns the path of a chapter's chart, relative to the page.
func chartPath(chapter string) string { return "bench-" + chapter + ".svg" }

// charts returns the page's SVG images by path.
func (r *report) charts() map[string]string {
	charts := map[string]string{}
	if r.Failover != nil {
		charts[chartPath("failover")] = r.Failover.chart()
	}
	for name, s := range sections {
		if rows := r.rowsOf(name); s.chart && len(rows) > 0 {
			charts[chartPath(name)] = ratioChart(rows)
		}
	}
	return charts
}

// rowTables renders workloads that have several results as a table with one column per unit,
// and the remaining results as a second table.
func rowTables(rows []row) string {
	results := map[string]int{}
	for _, w := range rows {
		results[w.label()]++
	}
	grid, single := table{corner: "Workload"}, table{corner: "Measurement"}
	for _, w := range rows {
		name := w.label()
		if results[name] > 1 {
			grid.set(name, w.Unit, cell(w))
			continue
		}
		if w.Note != "" {
			name += " (" + w.Note + ")"
		}
		single.set(name, "Result", cell(w))
		single.set(name, "Unit", w.Unit)
	}
	return grid.markdown() + single.markdown()
}

// label returns the workload's name, with the baseline unless that is the default.
func (r *row) label() string {
	if r.Caveat != "" {
		return r.What + " (" + r.Caveat + ")"
	}
	if r.PeerIs == "" || r.PeerIs == "redis" {
		return r.What
	}
	return r.What + " *vs " + strings.Replace(r.PeerIs, "redis", "baseline", 1) + "*"
}

func cell(w row) string {
	switch {
	case w.Peer == 0:
		return number(w.Ours)
	case len(w.RawOurs) > 1:
		return fmt.Sprintf("%s (%.2f×)", number(w.Ours), w.Ratio)
	}
	return number(w.Ours) + " vs " + number(w.Peer)
}

func number(v float64) string {
	switch a := math.Abs(v); {
	case v == 0:
		return "0"
	case a >= 1000:
		return grouped(strconv.FormatFloat(v, 'f', 0, 64))
	case a >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

// grouped puts a comma before each three digits of a number of four or more.
func grouped(digits string) string {
	if len(digits) <= 3 {
		return digits
	}
	return grouped(digits[:len(digits)-3]) + "," + digits[len(digits)-3:]
}

package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// markdown returns the performance page.
func (r *report) markdown() string {
	var b strings.Builder
	b.WriteString(pageIntro + r.noise())
	for _, s := range sections {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", s.title, s.method)
		for _, chapter := range s.chapters {
			fmt.Fprintf(&b, "%s\n*%s*\n", r.tables(chapter), r.Runs[chapter])
		}
		fmt.Fprintf(&b, "\n%s\n", s.notes)
	}
	return b.String() + r.skipped() + pageCommands + "\n" + traceCredits
}

func (r *report) skipped() string {
	if len(r.Skipped) == 0 {
		return ""
	}
	return "\n## Not measured\n\n- " + strings.Join(r.Skipped, "\n- ") + "\n"
}

func (m machine) String() string {
	return fmt.Sprintf("%s, %d cores, %d GB of RAM, %s, %s", m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.Go)
}

func (r *report) rowsOf(chapter string) []row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(w row) bool { return w.Chapter != chapter || w.Noise })
}

func (c chapterRun) String() string {
	if c.Date == "" {
		return "Not measured."
	}
	text := fmt.Sprintf("Commit %s, measured on %s (%s).", c.Commit, c.Date, c.Machine)
	if c.Rounds > 0 {
		text += fmt.Sprintf(" Rounds: %d.", c.Rounds)
	}
	if len(c.Baselines) > 0 {
		text += " Baselines: " + strings.Join(c.Baselines, ", ") + "."
	}
	return text
}

// tables renders all results of a chapter. Chapters never share a table, because they can be from different runs.
func (r *report) tables(chapter string) string {
	rows := r.rowsOf(chapter)
	switch chapter {
	case productionChapter:
		return productionTables(rows)
	case webTierChapter, distanceChapter:
		return webTierTable(rows)
	case librariesChapter, jobsChapter:
		return shapesTable(rows)
	case featuresChapter:
		return featuresTable(rows)
	case steadyChapter:
		return steadyTable(r.Steady)
	case capacityChapter:
		return r.Capacity.markdown()
	}
	return rowTables(rows)
}

// rowTables renders workloads that have several results as tables with one column per unit, and
// the remaining results as a last table. Workloads share a table if their first two units match.
func rowTables(rows []row) string {
	unitsOf := map[string][]string{}
	for _, w := range rows {
		unitsOf[w.label()] = append(unitsOf[w.label()], w.Unit)
	}
	var grids []*table
	gridOf, single := map[[2]string]*table{}, table{corner: "Measurement"}
	for _, w := range rows {
		name := w.label()
		if len(unitsOf[name]) > 1 {
			key := [2]string(unitsOf[name])
			if gridOf[key] == nil {
				gridOf[key] = &table{corner: "Workload"}
				grids = append(grids, gridOf[key])
			}
			gridOf[key].set(name, w.Unit, cell(w))
			continue
		}
		single.set(name, "Result", cell(w))
		single.set(name, "Unit", w.Unit)
	}
	var b strings.Builder
	for _, t := range append(grids, &single) {
		b.WriteString(t.markdown())
	}
	return b.String()
}

// label returns the workload's name, with the baseline unless that is the default.
func (r *row) label() string {
	if r.Caveat != "" {
		return r.What + " (" + r.Caveat + ")"
	}
	if r.PeerIs == "" || r.PeerIs == "redis" {
		return r.What
	}
	return r.What + " *vs " + r.PeerIs + "*"
}

func cell(w row) string {
	switch {
	case w.Peer == 0:
		return number(w.Ours)
	case len(w.RawOurs) > 1:
		return fmt.Sprintf("%s (%s)", number(w.Ours), times(w.Ratio))
	}
	return number(w.Ours) + " vs " + number(w.Peer)
}

// times formats a ratio, without rounding a small one to zero.
func times(ratio float64) string {
	if ratio < 0.01 {
		return fmt.Sprintf("%.1g×", ratio)
	}
	return fmt.Sprintf("%.2f×", ratio)
}

func number(v float64) string {
	switch a := math.Abs(v); {
	case v == 0:
		return "0"
	case a >= 1000:
		return whole(v)
	case a >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

func whole(v float64) string { return grouped(strconv.FormatFloat(v, 'f', 0, 64)) }

// grouped puts a comma before each three digits of a number of four or more.
func grouped(digits string) string {
	if len(digits) <= 3 {
		return digits
	}
	return grouped(digits[:len(digits)-3]) + "," + digits[len(digits)-3:]
}

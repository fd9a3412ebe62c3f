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

// markdown returns the performance page.
func (r *report) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nMachine: %s.\n", pageIntro, r.machineOf(throughputChapter))
	for _, s := range sections {
		r.writeSection(&b, s)
	}
	return b.String() + r.skipped() + pageCommands + "\n" + traceCredits
}

// allResults returns the tables of all chapters that were measured, without omitting rows.
func (r *report) allResults() string {
	var b strings.Builder
	for _, c := range chapters() {
		if text := r.summary(c.name) + rowTables(r.rowsOf(c.name)); text != "" {
			fmt.Fprintf(&b, "\n## %s\n%s", c.name, text)
		}
	}
	return b.String() + r.skipped()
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

var measurementDate = regexp.MustCompile(`\d{4}-\d\d-\d\d`)

// provenance states when and against which baselines a section was measured. It names the
// machine only if that differs from the one at the top of the page.
func (r *report) provenance(s section) string {
	var dates, baselines, quick, remarks []string
	for _, e := range s.excerpts {
		conditions, m, note := r.Took[e.chapter], r.machineOf(e.chapter), r.Notes[e.chapter]
		dates = append(dates, measurementDate.FindAllString(conditions, 1)...)
		if _, names, ok := strings.Cut(conditions, "Baselines: "); ok {
			baselines = append(baselines, strings.Split(names, ", ")...)
		}
		if rows := r.rowsOf(e.chapter); e.chapter == earlierChapter && len(rows) > 0 {
			baselines = append(baselines, rows[0].Best)
		}
		if e.chapter == "trace" {
			baselines = append(baselines, "memcached "+m.Mem)
		}
		if strings.Contains(conditions, "quick mode") {
			quick = append(quick, e.chapter)
		}
		if m != r.machineOf(throughputChapter) {
			remarks = append(remarks, fmt.Sprintf(" The chapter %s ran on: %s.", e.chapter, m))
		}
		if m == r.Machine {
			note = cmp.Or(note, r.Note)
		}
		if note != "" {
			remarks = append(remarks, fmt.Sprintf(" Chapter %s: %s.", e.chapter, strings.TrimSuffix(note, ".")))
		}
	}
	text := "*Measured in an incomplete run"
	if len(dates) > 0 {
		text = "*Measured on " + strings.Join(distinct(dates), " and ")
	}
	switch {
	case len(quick) == len(s.excerpts):
		text += ", in quick mode"
	case len(quick) > 0:
		text += ", partly in quick mode"
	}
	if len(baselines) > 0 {
		text += ". Baselines: " + strings.Join(distinct(baselines), ", ")
	}
	return text + "." + strings.Join(remarks, "") + r.remeasurements(s) + "*"
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func (r *report) machineOf(chapter string) machine { return cmp.Or(r.Machines[chapter], r.Machine) }

func (r *report) rowsOf(chapter string) []row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(w row) bool { return w.Chapter != chapter })
}

// excerptRows returns the rows that e selects, under the names that the page gives them.
func (r *report) excerptRows(e excerpt) (rows []row) {
	selected := regexp.MustCompile(e.rows)
	weakest, _ := r.weakest(e.chapter)
	for _, w := range r.rowsOf(e.chapter) {
		if selected.MatchString(w.What+"; "+w.PeerIs) || w.What == weakest.What && w.PeerIs == weakest.PeerIs {
			if w.What += e.suffix; w.Remeasured != nil {
				w.What += " " + remeasuredMark
			}
			if e.goals {
				w.goal = w.verdict()
			}
			rows = append(rows, w)
		}
	}
	return rows
}

func (r *report) writeSection(b *strings.Builder, s section) {
	var summaries string
	var rows []row
	for _, e := range s.excerpts {
		if text := r.summary(e.chapter); text != "" {
			summaries += text
		} else {
			rows = append(rows, r.excerptRows(e)...)
		}
	}
	if s.optional && summaries == "" && len(rows) == 0 {
		return
	}
	fmt.Fprintf(b, "\n## %s\n\n%s\n", s.title, s.method)
	if summaries == "" && len(rows) == 0 {
		b.WriteString("\n*No results are recorded for this section.*\n")
		return
	}
	fmt.Fprintf(b, "%s%s\n%s\n\n%s\n", summaries, rowTables(rows), s.notes, r.provenance(s))
}

// summary returns the results of a chapter that the page does not show row by row. It returns
// "" for all other chapters, and for a chapter that has not been measured.
func (r *report) summary(chapter string) string {
	switch chapter {
	case commandsChapter:
		return commandSummary(r.rowsOf(chapter))
	case webTierChapter:
		return webTierTable(r.rowsOf(chapter))
	case librariesChapter, jobsChapter:
		return shapesTable(r.rowsOf(chapter))
	case earlierChapter:
		return goalRatios(r.rowsOf(chapter))
	case "steady":
		return steadyTable(r.Steady)
	case capacityChapter:
		return r.Capacity.markdown()
	case "failover":
		return r.Failover.markdown()
	}
	return ""
}

// goalRatios renders only the ratios that have a goal, because other sections give the results of these workloads.
func goalRatios(rows []row) (table string) {
	for _, w := range rows {
		if verdict := w.verdict(); verdict != "" {
			table += fmt.Sprintf("| %s | %.2f× | %s |\n", w.What, w.Ratio, verdict)
		}
	}
	if table == "" {
		return ""
	}
	return "\n| Workload | Relative CPU time | Goal |\n|---|--:|--:|\n" + table
}

// chartPath returns the path of a chapter's chart, relative to the page.
func chartPath(chapter string) string { return "bench-" + chapter + ".svg" }

// charts returns the page's SVG images by path.
func (r *report) charts() map[string]string {
	charts := map[string]string{}
	if r.Failover != nil {
		charts[chartPath("failover")] = r.Failover.chart()
	}
	return charts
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
		if w.Note != "" {
			name += " (" + w.Note + ")"
		}
		single.set(name, "Result", cell(w))
		single.set(name, "Unit", w.Unit)
	}
	for _, w := range rows {
		if columns := unitsOf[w.label()]; len(columns) > 1 {
			gridOf[[2]string(columns)].addGoal(w.label(), w.goal)
		}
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
	return r.What + " *vs " + strings.Replace(r.PeerIs, "redis", "baseline", 1) + "*"
}

// verdict returns the row's goal and whether it was met, or "" if it has none.
func (r *row) verdict() string {
	if r.Target == "" {
		return ""
	}
	metric := strings.TrimSuffix(r.Unit, " ms")
	if r.Unit == coresUnit || r.Unit == units[cpuMetric] {
		metric = "CPU"
	}
	target := strings.NewReplacer("<=", "≤", ">=", "≥").Replace(r.Target)
	return fmt.Sprintf("%s %s×: %s", metric, target, map[string]string{"yes": "met", "accepted": "partly met", "no": "**missed**"}[r.Met])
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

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
	r.writeEnvironments(&b)
	for _, c := range chapters() {
		r.writeChapter(&b, c.name)
	}
	if len(r.Skipped) > 0 {
		fmt.Fprintf(&b, "\n## Not measured\n\n- %s\n", strings.Join(r.Skipped, "\n- "))
	}
	return b.String() + pageCommands + "\n" + traceCredits
}

// writeEnvironments describes each machine once. It lists the sections of all but the most used machine.
func (r *report) writeEnvironments(b *strings.Builder) {
	var machines []machine
	titles := map[machine][]string{}
	for _, c := range chapters() {
		if r.results(c.name) == "" {
			continue
		}
		m := r.machineOf(c.name)
		if titles[m] == nil {
			machines = append(machines, m)
		}
		titles[m] = append(titles[m], sections[c.name].title)
	}
	slices.SortStableFunc(machines, func(x, y machine) int { return len(titles[y]) - len(titles[x]) })
	b.WriteString("\n| Sections | Environment |\n|---|---|\n")
	for i, m := range machines {
		where := "Default"
		if i > 0 {
			where = strings.Join(titles[m], "; ")
		}
		fmt.Fprintf(b, "| %s | %s, %d cores, %d GB, %s, %s; Redis %s and memcached %s from Debian.", where, m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.Go, m.Redis, m.Mem)
		if m == r.Machine {
			b.WriteString(sentence(r.Note))
		}
		b.WriteString(" |\n")
	}
	if r.Quick {
		b.WriteString("\nThese results are from a quick run with fewer pairs and keys.\n")
	}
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
	return " " + strings.ToUpper(note[:1]) + note[1:] + "."
}

func (r *report) writeChapter(b *strings.Builder, name string) {
	s, results := sections[name], r.results(name)
	if results == "" {
		return
	}
	fmt.Fprintf(b, "\n## %s\n\n%s%s\n%s", s.title, s.method, sentence(r.Notes[name]), results)
	if s.notes != "" {
		fmt.Fprintf(b, "\n%s\n", s.notes)
	}
}

// results returns a chapter's charts and tables, or "" if it has not been measured.
func (r *report) results(chapter string) (text string) {
	switch chapter {
	case "steady":
		return steadyTables(r.Steady)
	case "failover":
		return r.Failover.markdown()
	}
	s, rows := sections[chapter], r.rowsOf(chapter)
	if s.chart && len(rows) > 0 {
		text = fmt.Sprintf("\n![%s: bar chart of throughput relative to Redis](%s)\n", s.title, chartPath(chapter))
	}
	if s.omit != "" {
		omit := regexp.MustCompile(s.omit)
		rows = slices.DeleteFunc(rows, func(w row) bool { return omit.MatchString(w.What + "; " + w.PeerIs) })
	}
	return text + rowTables(rows)
}

// chartPath returns the path of a chapter's chart, relative to the page.
func chartPath(chapter string) string { return "img/bench-" + chapter + ".svg" }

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
	if r.PeerIs == "" || r.PeerIs == "redis" {
		return r.What
	}
	return r.What + " *vs " + strings.Replace(r.PeerIs, "redis", "Redis", 1) + "*"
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

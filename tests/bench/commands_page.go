package main

import (
	"fmt"
	"strings"
)

// commandTables renders one line per workload with both of its sizes, followed by the commands that have no workload.
func commandTables(rows []row) string {
	if len(rows) == 0 {
		return ""
	}
	byName, met := map[string]row{}, 0
	var all []float64
	for _, w := range rows {
		byName[w.What], all = w, append(all, w.Ratio)
		if w.Ratio <= commandGoal {
			met++
		}
	}
	t, loads := table{corner: "Workload at its typical size"}, commandLoads()
	for i, l := range loads {
		if w, ok := byName[l.name()]; ok {
			t.set(loads[i-i%2].name(), []string{"CPU µs per request", "At ten times the size"}[i%2], fmt.Sprintf("%s (%.2f×)", number(w.Ours), w.Ratio))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nIn the median workload, `cached` uses %.2f times as much CPU time as the baseline. In %d of the %d workloads, `cached` uses at most %g times the baseline's CPU time.\n", median(all), met, len(rows), commandGoal)
	b.WriteString(t.markdown() + "\n| Not measured | Reason |\n|---|---|\n")
	escape := strings.NewReplacer(" ", ", ", "|", " ", "*", `\*`)
	for _, u := range unmeasured {
		fmt.Fprintf(&b, "| %s | %s |\n", escape.Replace(u.commands), u.reason)
	}
	return b.String()
}

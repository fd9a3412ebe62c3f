package main

import "fmt"

// commandSummary describes the results for all data commands in one paragraph. The runs are too
// short for the page to show any single result.
func commandSummary(rows []row) string {
	if len(rows) == 0 {
		return ""
	}
	met := 0
	var all []float64
	for _, w := range rows {
		all = append(all, w.Ratio)
		if w.Ratio <= commandGoal {
			met++
		}
	}
	return fmt.Sprintf("\nA survey of the data commands has %d workloads. In the median workload, `cached` uses %.2f times the baseline's CPU time, and in %d of them it uses more than %g times. "+
		"These runs are short and noisy, so [measure a command again](#running-the-benchmarks) before you rely on its result in the JSON file.\n",
		len(rows), median(all), len(rows)-met, commandGoal)
}

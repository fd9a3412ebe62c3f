package status

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/cluster/internal/workload"
)

const maxReportedWorkloads = 5

// HideKeyNames removes all key names from the status. That includes the colocation rules, which are detected from keys.
func (s *Status) HideKeyNames() {
	for i := range s.Costly {
		s.Costly[i].Keys = ""
	}
	if s.Colocation != nil {
		s.Colocation.Rules = []string{}
	}
}

// costly merges the costly workloads of all nodes, and returns those that have taken the most time.
func (g *View) costly() (list []workload.CostlyWorkload) {
	for _, id := range g.state.NodeIDs() {
		for _, w := range g.accounts[id].Costly {
			i := slices.IndexFunc(list, func(other workload.CostlyWorkload) bool { return other.Workload == w.Workload })
			if i < 0 {
				list = append(list, w)
				continue
			}
			sum := &list[i]
			sum.Runs, sum.Seconds = sum.Runs+w.Runs, sum.Seconds+w.Seconds
			sum.Partitions, sum.AgeSeconds = max(sum.Partitions, w.Partitions), min(sum.AgeSeconds, w.AgeSeconds)
		}
	}
	slices.SortStableFunc(list, func(a, b workload.CostlyWorkload) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return list[:min(len(list), maxReportedWorkloads)]
}

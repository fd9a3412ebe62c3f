package status

import "github.com/cachedserver/cached/cluster/symptom"

// Symptoms returns the failures that the clients of all nodes experience. suggest formats a call of cached.
func (s *Status) Symptoms(suggest func(args ...string) string) []symptom.Finding {
	reports := map[string]symptom.Report{}
	for i := range s.Nodes {
		reports[s.Nodes[i].ID] = s.Nodes[i].Symptoms
	}
	return symptom.Explain(reports, suggest)
}

// judgeSymptoms runs after the other checks, because their problems are the causes of some symptoms.
func (g *View) judgeSymptoms() {
	for _, f := range g.out.Symptoms(g.suggest) {
		if f.Advisory {
			g.note("%s. To fix this, %s", f.What, f.Remedy)
		} else {
			g.problem(false, f.Remedy, "%s", f.What)
		}
	}
}

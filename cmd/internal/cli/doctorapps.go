package cli

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
)

// applications reports the quotas that are nearly full, and the databases that no quota limits.
func (d *diagnosis) applications(a *asked) {
	apps, err := a.applications()
	if err != nil || len(apps) == 0 { // only an operator may list them
		return
	}
	totals, _, err := a.databaseTotals()
	if err != nil {
		return
	}

	problems := a.missingQuotas(totals)
	for _, app := range apps {
		if usage := overview.Measure(app, totals); usage.NearQuota {
			problems = append(problems, usage.QuotaProblem())
		}
	}
	for _, p := range problems {
		d.warn("applications", p.Remedy, "%s", p.What)
	}
}

// missingQuotas describes each database whose keys are all protected, and limited by no rule. It reports nothing if
// a prefix rule evicts, because the fix would override that rule.
func (a *asked) missingQuotas(totals map[int]activity.DatabaseStats) (problems []cluster.Problem) {
	evictsPrefix := func(r retention.Rule) bool {
		_, isDatabase := retention.RuleDatabase(r.Prefix)
		return !isDatabase && evictionScope(r.Policy) > 0
	}
	if s := retention.ReadWithoutConfig(a.ask); s.Policy != "noeviction" || slices.ContainsFunc(s.Rules, evictsPrefix) {
		return nil
	}

	for _, db := range slices.Sorted(maps.Keys(totals)) {
		if d := totals[db]; d.Keys > 0 && d.Quota == 0 && d.Policy == "" {
			problems = append(problems, cluster.Problem{
				What:   fmt.Sprintf("database %d has no quota, so a backlog of jobs there can make the writes of all applications fail", db),
				Remedy: fmt.Sprintf("send PREFIX SETDB %d POLICY noeviction QUOTA SIZE, with a size above its present %s", db, size(d.Bytes)),
			})
		}
	}
	return problems
}

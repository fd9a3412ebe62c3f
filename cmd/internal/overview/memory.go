package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
)

const (
	// MaxProtected is the share of the memory for data from which protected keys get a warning.
	// The alert CachedProtectedDataHigh has the same threshold.
	MaxProtected = 0.7

	// ProtectedRemedy is the fix for too much protected data.
	ProtectedRemedy = "raise maxmemory, delete keys, or let consumers work off a backlog"

	// refusalShown is how long refused writes remain a problem after the last refusal.
	refusalShown = 5 * time.Minute
)

// DescribeProtected describes the share of a node's memory that cannot be evicted.
func DescribeProtected(ratio float64, node string) string {
	return fmt.Sprintf("keys that cannot be evicted take %.0f %% of the memory for data on %s", 100*ratio, node)
}

// judgeMemory finds the fullest node, and reports its protected data.
func (o *Overview) judgeMemory() {
	known := slices.DeleteFunc(slices.Clone(o.Nodes), func(n Node) bool { return n.Data == cluster.DataMemory{} })
	if len(known) == 0 {
		return
	}
	n := slices.MaxFunc(known, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Protected, b.Protected), cmp.Compare(b.Data.Free, a.Data.Free))
	})
	o.Fullest = &n
	if n.ProtectedHigh {
		o.Problems = append(o.Problems, cluster.Problem{
			What:   DescribeProtected(n.Protected, cmp.Or(n.ID, "this node")) + ". Writes fail with OOM when they fill it",
			Remedy: ProtectedRemedy + ". Run cached doctor to find the largest part",
		})
	}
}

// judgeRefusals reports a recent burst of OOM errors. A status lists only refusals that continue for several seconds.
func (o *Overview) judgeRefusals(events []activity.Event) {
	if slices.ContainsFunc(o.Problems, func(p cluster.Problem) bool { return strings.Contains(p.What, "refused with OOM") }) {
		return
	}
	var last int64
	for _, e := range events {
		if e.Kind == activity.KindRefusal && strings.Contains(e.Text, "OOM") {
			last = max(last, e.Time, e.Until)
		}
	}
	if at := time.UnixMilli(last); time.UnixMilli(o.Time).Sub(at) < refusalShown {
		o.Problems = append(o.Problems, cluster.Problem{
			What:   "writes were refused with OOM at " + at.UTC().Format(time.TimeOnly) + " UTC, because the memory or a quota was full",
			Remedy: "run cached prefixes to see which keys fill it. Delete keys, or raise maxmemory or the quota",
		})
	}
}

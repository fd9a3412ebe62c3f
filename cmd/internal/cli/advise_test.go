package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/advice"
)

func TestAdviceOnASplitShowsItsGainAndCost(t *testing.T) {
	unsplit := &cluster.CacheStatus{Capacity: 200, Split: &cluster.SplitStatus{Capacity: &cluster.Capacity{Bytes: 300}, Rates: meta.Mix{Commands: 200, Spanning: 5}}}
	curve := advice.Curve{Policy: "allkeys-lru"}
	curve.Points[advice.Current].HitRatio, curve.Points[advice.Double].HitRatio = 0.8, 0.9
	for name, c := range map[string]struct {
		cache   *cluster.CacheStatus
		evicted float64
		want    string
	}{
		"full":     {unsplit, 0.5, "1.5 times the keys, for a hit ratio of about 85.8 % instead of 80.0 %. 2.5 % of the cache's recent commands"},
		"not full": {unsplit, 0, ""},
		"split":    {&cluster.CacheStatus{Capacity: 300, Split: &cluster.SplitStatus{Done: true}}, 0.5, ""},
		"no cache": {nil, 0.5, ""},
	} {
		r := adviceReport{advice.Report{Policy: curve.Policy, Curves: []advice.Curve{curve}, Misses: &advice.Misses{Evicted: c.evicted}}}
		if r.adviseOnSplit(c.cache); (len(r.Advice) == 0) != (c.want == "") || c.want != "" && !strings.Contains(r.Advice[0].Text, c.want) {
			t.Errorf("%s: got %+v", name, r.Advice)
		}
	}
}

package status

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestStatusReportsWhetherEachZoneMayFail(t *testing.T) {
	for _, c := range []struct {
		zones            string
		replicas, failed int
		want             string // the zones that may fail
		why              string // of zone a
	}{
		{"abc", 3, 0, "abc", ""},
		{"abc", 2, 0, "abc", ""},
		{"abc", 1, 0, "", "partitions would lose their quorum"},
		{"abc", 3, 1, "a", ""},
		{"aab", 3, 0, "b", "16 of 16 partitions"},
		{"aaabc", 2, 0, "bc", "2 of 5 metadata voters"},
		{"ab", 2, 0, "", "16 of 16 partitions"},
	} {
		s := placedState(t, meta.OldestProtocol, c.replicas, make([]int64, len(c.zones))...)
		g := statusAfterFailures(s, c.failed)
		if g.out.Meta.Voters = s.NodeIDs(); g.zones() != nil {
			t.Error("a cluster without zones reports some")
		}
		for i, id := range s.NodeIDs() {
			s.Nodes[id].Zone = c.zones[i : i+1]
		}
		got, zones := "", g.zones()
		for _, z := range zones {
			if z.Survives {
				got += z.Zone
			}
		}
		if got != c.want || !strings.Contains(zones[0].Why, c.why) {
			t.Errorf("%+v: got %+v", c, zones)
		}
	}
}

package meta

import (
	"fmt"
	"testing"
)

func TestHistoryLastsADay(t *testing.T) {
	h := HistoryOf(PrefixTraffic{Transactions: PrefixCounts{"busy:": {50, 100}, "calm:": {1, 100}, "once:": {50, 1}}})
	if h = h.Merge(History{}, 24); !h.Equal(History{Used: RecentPrefixes{"busy:": 1, "calm:": 1}, Busy: RecentPrefixes{"busy:": 1}}) {
		t.Errorf("after 24 hours: %+v", h)
	}
	if h = h.Merge(History{}, 1); !h.IsZero() {
		t.Errorf("after 25 hours: %+v", h)
	}
}

func TestPrefixCountsAreBounded(t *testing.T) {
	var c PrefixCounts
	for i := range 1000 {
		c.Add(fmt.Sprint("user:", i), PrefixCount{1, 1})
		c.Add(fmt.Sprint("random", i), PrefixCount{1, 1})
	}
	if len(c) > maxCountedPrefixes+1 || c["user:"].Requests < 900 || c[""].Requests < 800 {
		t.Errorf("%d prefixes, with %v for the wide and %v for the empty one", len(c), c["user:"], c[""])
	}
}

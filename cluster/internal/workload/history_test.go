package workload

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

func TestHistoryNeedsSustainedTransactions(t *testing.T) {
	const interval = 2 * time.Second
	for name, tc := range map[string]struct {
		every, lasting, total time.Duration // transactions run for lasting at the start of every period
		perInterval           float64
		remembered, ongoing   bool
	}{
		"a few":          {time.Hour, 4 * time.Second, 6 * time.Second, 6, false, false},
		"bulk load":      {time.Hour, 3 * time.Minute, 3*time.Minute + 6*time.Second, 1000, false, false},
		"daily load":     {24 * time.Hour, 3 * time.Minute, 25 * time.Hour, 1000, false, false},
		"just started":   {time.Hour, time.Hour, 10 * time.Second, 1000, false, true},
		"busy queue":     {time.Hour, 5 * time.Minute, time.Hour, 1000, true, false},
		"modest queue":   {20 * time.Second, interval, 10 * time.Minute, 1, true, false},
		"hourly job":     {time.Hour, 10 * time.Second, 5 * time.Hour, 100, true, false},
		"rare, for long": {10 * time.Minute, interval, 5 * time.Hour, 1, false, false},
	} {
		var a MixAverage
		for now := time.Duration(0); now < tc.total; now += interval {
			var traffic meta.Traffic
			if now%tc.every < tc.lasting {
				traffic.Prefixes.Transactions.Add("job:", meta.PrefixCount{Requests: tc.perInterval, Samples: min(tc.perInterval, 100)})
			}
			a.Add(&traffic, interval)
		}
		_, ongoing := a.SustainedRates()
		remembered, proposed := a.past.Used["job:"] > 0, a.History().Used["job:"] > 0
		if burst := a.History().Bursts["job:"] > 0; burst != (name == "bulk load" || tc.ongoing) {
			t.Errorf("%s: reported as a burst: %v", name, burst)
		}
		if remembered != tc.remembered || ongoing != tc.ongoing || proposed != (remembered || ongoing) {
			t.Errorf("%s: remembered %v, ongoing %v, proposed %v", name, remembered, ongoing, proposed)
		}
	}
}

func TestTransactionsAreRememberedThroughShortPauses(t *testing.T) {
	var a MixAverage
	a.Add(&meta.Traffic{Mix: meta.Mix{Transactions: 6000}}, time.Minute)
	if a.Add(&meta.Traffic{}, time.Minute); !a.Rates(layout.Durable).ManyTransactions() {
		t.Errorf("after a minute: %+v", a.Rates(layout.Durable))
	}
	if a.Add(&meta.Traffic{}, 10*time.Minute); a.Rates(layout.Durable).ManyTransactions() {
		t.Errorf("after 11 minutes: %+v", a.Rates(layout.Durable))
	}
}

package cluster

import (
	"slices"
	"testing"
)

func TestOnlyAnAdvancingResyncCountsAsProgress(t *testing.T) {
	sent := func(n int64) peerAccount { return peerAccount{Filling: true, Filled: n} }
	for name, x := range map[string]struct {
		reports []peerAccount
		want    bool // for the last report
	}{
		"healthy replica":           {[]peerAccount{{CaughtUp: true}}, false},
		"unreachable replica":       {[]peerAccount{{Lag: 100}, {Lag: 100}}, false},
		"growing snapshot":          {[]peerAccount{sent(1), sent(2)}, true},
		"stalled snapshot":          {[]peerAccount{sent(2), sent(2)}, false},
		"retried snapshot":          {[]peerAccount{sent(9), sent(1), sent(2)}, true},
		"endless retries":           {slices.Repeat([]peerAccount{sent(1), sent(2)}, maxResyncRestarts+2), false},
		"shrinking lag":             {[]peerAccount{{Lag: 200}, {Lag: 100}}, true},
		"oscillating lag":           {[]peerAccount{{Lag: 100}, {Lag: 200}, {Lag: 100}}, false},
		"completed between reports": {[]peerAccount{{Waits: true}, {CaughtUp: true}}, true},
		"flapping replica":          {slices.Repeat([]peerAccount{{Lag: 100}, {CaughtUp: true}}, 2), false},
	} {
		seen, got := resyncs{}, false
		for _, r := range x.reports {
			got = seen.advance(resyncTarget{}, r)
		}
		if got != x.want {
			t.Errorf("%s: progress = %v, want %v", name, got, x.want)
		}
	}
}

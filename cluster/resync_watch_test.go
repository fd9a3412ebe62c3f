package cluster

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/status"
)

func TestOnlyAnAdvancingResyncCountsAsProgress(t *testing.T) {
	sent := func(n int64) status.PeerAccount { return status.PeerAccount{Filling: true, Filled: n} }
	for name, x := range map[string]struct {
		reports []status.PeerAccount
		want    bool // for the last report
	}{
		"healthy replica":           {[]status.PeerAccount{{CaughtUp: true}}, false},
		"unreachable replica":       {[]status.PeerAccount{{Lag: 100}, {Lag: 100}}, false},
		"growing snapshot":          {[]status.PeerAccount{sent(1), sent(2)}, true},
		"stalled snapshot":          {[]status.PeerAccount{sent(2), sent(2)}, false},
		"retried snapshot":          {[]status.PeerAccount{sent(9), sent(1), sent(2)}, true},
		"endless retries":           {slices.Repeat([]status.PeerAccount{sent(1), sent(2)}, maxResyncRestarts+2), false},
		"shrinking lag":             {[]status.PeerAccount{{Lag: 200}, {Lag: 100}}, true},
		"oscillating lag":           {[]status.PeerAccount{{Lag: 100}, {Lag: 200}, {Lag: 100}}, false},
		"completed between reports": {[]status.PeerAccount{{Waits: true}, {CaughtUp: true}}, true},
		"flapping replica":          {slices.Repeat([]status.PeerAccount{{Lag: 100}, {CaughtUp: true}}, 2), false},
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

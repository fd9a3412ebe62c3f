package verify

import (
	"cmp"
	"context"
	"time"
)

const (
	defaultInterval = time.Hour
	periodicTimeout = 10 * time.Second // a partition that stays busy is skipped until its next turn
)

// VerifyPeriodically verifies each partition that this node leads once per interval, until the host closes. It spreads
// the partitions over the interval, and skips those without new entries so that idle groups stay idle.
func (vf *Verifier) VerifyPeriodically(every time.Duration) {
	n := vf.host.Layout().Count()
	turn := time.NewTicker(max(cmp.Or(every, defaultInterval)/time.Duration(n), time.Millisecond))
	defer turn.Stop()
	compared := make([]uint64, n) // index of the last entry that the replicas were compared at
	for p := int(vf.host.Origin() % uint64(n)); ; p = (p + 1) % n {
		select {
		case <-vf.host.Quit:
			return
		case <-turn.C:
		}
		if !vf.leaders.Leads(p) || vf.host.Cluster.Applied(p) <= compared[p] {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), periodicTimeout)
		if v := vf.verify(ctx, p); v.State != Unfinished {
			compared[p] = v.Index
		}
		cancel()
	}
}

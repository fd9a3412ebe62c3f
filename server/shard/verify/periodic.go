package verify

import (
	"cmp"
	"context"
	"time"
)

// Replicas are compared now and then without anybody asking: as NODE VERIFY does, by one entry
// after which all tell a digest of their state. Each partition's turn comes once in an hour,
// spread evenly, so that a node works on one at a time; only its leader has it compared, and
// only if something was written since the last time, so that quiet groups stay quiet. What
// differs is told loudly, and made anew if a majority agrees.

const (
	compareEvery = time.Hour
	comparesFor  = 10 * time.Second // a comparison, at most: a partition that is busy all the time has its turn later
)

// VerifyPeriodically gives partitions their turns until the log is closed.
func (vf *Verifier) VerifyPeriodically(every time.Duration) {
	n := vf.host.Layout().Count()
	turn := time.NewTicker(max(cmp.Or(every, compareEvery)/time.Duration(n), time.Millisecond))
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
		ctx, cancel := context.WithTimeout(context.Background(), comparesFor)
		if v := vf.verify(ctx, p); v.State != Unfinished {
			compared[p] = v.Index
		}
		cancel()
	}
}

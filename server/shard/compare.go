package shard

import (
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

// compareAll gives partitions their turns until the log is closed.
func (l *Log) compareAll() {
	every := l.o.CompareEvery
	if every == 0 {
		every = compareEvery
	}
	turn := time.NewTicker(max(every/time.Duration(l.host.Layout().Count()), time.Millisecond))
	defer turn.Stop()
	compared := make([]uint64, l.host.Layout().Count()) // index of the last entry that the replicas were compared at
	for p := int(l.host.Origin() % uint64(l.host.Layout().Count())); ; p = (p + 1) % l.host.Layout().Count() {
		select {
		case <-l.host.Quit:
			return
		case <-turn.C:
		}
		if !l.leaders.Leads(p) || l.host.Cluster.Applied(p) <= compared[p] {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), comparesFor)
		if v := l.verify(ctx, p); v.State != Unfinished {
			compared[p] = v.Index
		}
		cancel()
	}
}

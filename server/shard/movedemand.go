package shard

import (
	"context"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/store"
)

var _ cluster.DemandMeter = (*Log)(nil)

// MeasureDemand implements cluster.DemandMeter.
func (l *Log) MeasureDemand(ctx context.Context, p int, to *layout.Rules) (map[string]*cluster.GroupDemand, error) {
	if !l.replicas[p].Leads() {
		return nil, errLeaderChanged
	}
	ks, now := l.Keyspace, l.Layout().Durable()
	next := layout.New(now.MaxCount()).With(to)
	rest := &cluster.GroupDemand{Stored: ks.PartitionSize(p), Sent: make([]int64, next.Count())}
	groups := map[string]*cluster.GroupDemand{"": rest}
	for _, g := range ks.Groups() {
		pinned := ks.Protected(p, g.Prefix)
		if g.Quota == 0 && g.Percent == 0 {
			rest.Pinned += pinned
			continue
		}
		stored := ks.PrefixBytes(p, g.Prefix)
		groups[g.Prefix] = &cluster.GroupDemand{Quota: g.Quota, Percent: g.Percent, Stored: stored, Pinned: pinned, Sent: make([]int64, next.Count())}
		rest.Stored -= stored
	}
	moves := func(key []byte) bool { return to.Match(key) != now.Rules().Match(key) && next.Of(key) != p }
	if now.CanSplit() {
		moves = to.Match
	}
	err := l.measure(ctx, p, moves, func(name store.EntryName, _ cluster.KeySize) {
		g := groups[ks.QuotaPrefix(p, name.DB, name.Key)]
		if g == nil || name.Mark {
			g = rest
		}
		g.Sent[next.Of(name.Key)] += name.Bytes
	})
	if err != nil {
		return nil, err
	}
	return groups, nil
}

// QuotaNeeds returns this node's maxmemory. For each of the partitions, it also returns the maxmemory at which its keys
// would exactly fill each percentage quota.
func (l *Log) QuotaNeeds(partitions []int) (maxMemory int64, needs map[int]map[string]int64) {
	for _, g := range l.Keyspace.Groups() {
		if g.Percent == 0 {
			continue
		}
		if needs == nil {
			needs = map[int]map[string]int64{}
		}
		for _, p := range partitions {
			if needs[p] == nil {
				needs[p] = map[string]int64{}
			}
			needs[p][g.Prefix] = l.Keyspace.PrefixBytes(p, g.Prefix) * 100 / g.Percent
		}
	}
	return l.Keyspace.MaxMemory(), needs
}

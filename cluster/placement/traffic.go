package placement

import "github.com/cachedserver/cached/cluster/meta"

// demand is the traffic of all nodes for one partition, per second.
type demand struct {
	requests float64
	spanning float64
	leased   float64
	plain    map[NodeID]float64 // requests by the node at which they entered
	links    map[int]float64    // transactions by the other partition
}

// sumTraffic returns the demand for each partition, and the highest rate that a single sample stands for.
// The reports have the number first for partition 0 of s.
func sumTraffic(s *meta.State, traffic map[NodeID]*meta.Traffic, first int) (all []demand, sampleRate float64) {
	all = make([]demand, len(s.Partitions))
	exists := func(p int) bool { return p >= 0 && p < len(all) }
	for _, id := range s.NodeIDs() {
		t := traffic[id]
		if t == nil || t.Seconds <= 0 {
			continue
		}
		sampleRate = max(sampleRate, float64(t.Weight)/t.Seconds)
		for _, l := range t.Loads {
			if l.Partition -= first; exists(l.Partition) {
				d := &all[l.Partition]
				d.requests += float64(l.Plain+l.Routed) / t.Seconds
				d.leased += float64(l.Leased) / t.Seconds
				d.spanning += float64(l.Spanning) / t.Seconds
				addRate(&d.plain, id, float64(l.Plain)/t.Seconds)
			}
		}
		for _, l := range t.Links {
			if l.Home, l.Other = l.Home-first, l.Other-first; exists(l.Home) && exists(l.Other) {
				addRate(&all[l.Home].links, l.Other, float64(l.Count)/t.Seconds)
				addRate(&all[l.Other].links, l.Home, float64(l.Count)/t.Seconds)
			}
		}
	}
	return all, sampleRate
}

func addRate[K comparable](rates *map[K]float64, key K, rate float64) {
	if *rates == nil {
		*rates = map[K]float64{}
	}
	(*rates)[key] += rate
}

package reserve

// Floor returns the live data that only new data may displace. It is 0 on a node that is too small to have one.
// granted lists the memory that the node's settings grant to clients and replicas.
func Floor(maxMemory int64, clustered bool, granted ...int64) int64 {
	var extra int64
	for _, bytes := range granted {
		extra += max(min(bytes, maxMemory)-Lagging.Of(maxMemory), 0)
	}
	if !clustered {
		return max(maxMemory-Headroom.Of(maxMemory)-extra, 0)
	}
	headroom := max(ClusterHeadroom.Of(maxMemory), SmallClusterHeadroom.Of(maxMemory))
	return max(maxMemory-headroom-extra, SmallestDataset.Of(maxMemory))
}

// LargestRequest returns the memory of the largest request that has had its turn.
func (p *Pool) LargestRequest() int64 { return p.largest.Load() }

func (p *Pool) findLargest() {
	var largest int64
	for _, c := range p.claims {
		largest = max(largest, c.peak)
	}
	p.largest.Store(largest)
}

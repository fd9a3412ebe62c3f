package shard

// credit is memory that a partition has charged to its nodes in advance, so that most writes take no lock of the
// whole node. It is given only while the nodes have plenty, and ends with the next report of any of them, which
// lacks what is written after it.
type credit struct {
	bytes   int64
	reports uint64 // memory.reports when it was charged
}

const (
	maxCredit = 64 << 10
	// plenty is how many times its reserve a node must have left for credits to be given, and of what it has
	// beyond that all partitions together take a creditShare-th at most.
	plenty      = 4
	creditShare = 16
)

// charge takes bytes of the room of all nodes that have the partition. False: one of them has none left.
func (pt *partition) charge(bytes int64) bool {
	if pt.spendCredit(bytes) {
		return true
	}
	more, ok := pt.log.chargeAhead(pt.p, bytes)
	pt.mu.Lock()
	pt.credit = more
	pt.mu.Unlock()
	return ok
}

func (pt *partition) spendCredit(bytes int64) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	c := &pt.credit
	if c.bytes < bytes || c.reports != pt.log.memory.reports.Load() {
		return false
	}
	c.bytes -= bytes
	return true
}

// chargeAhead is charge without a credit, and returns a new one.
func (l *Log) chargeAhead(p int, bytes int64) (more credit, ok bool) {
	topo := l.cluster.Topology()
	if p >= len(topo.Partitions) {
		return credit{}, true
	}
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	more = credit{bytes: maxCredit, reports: l.memory.reports.Load()}
	for _, n := range topo.Partitions[p].Replicas {
		r := l.memory.nodes[n.Node]
		if r == nil {
			continue
		}
		if r.available() < bytes {
			return credit{}, false
		}
		spare := max(r.available()-bytes-plenty*r.reserve, 0)
		more.bytes = min(more.bytes, spare/int64(creditShare*len(l.parts)))
	}
	for _, n := range topo.Partitions[p].Replicas {
		if r := l.memory.nodes[n.Node]; r != nil {
			r.charged += bytes + more.bytes
			l.memory.wakeIfShort(r)
		}
	}
	return more, true
}

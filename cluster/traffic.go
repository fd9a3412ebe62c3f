package cluster

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// TrafficSource measures the traffic that leaders follow.
type TrafficSource interface {
	// TakeTraffic returns the counts since the previous call. The caller sets Seconds.
	TakeTraffic() *meta.Traffic
	// FollowsTraffic reports whether this node's configuration lets leaders follow the traffic.
	FollowsTraffic() bool
	// Streaming reports whether a change feed or a backup is open on this node.
	Streaming() bool
}

var errStreaming = errors.New("a backup or migration is still reading from the current leader")

// trafficReport is the part of a report that requires meta.FeatureRelease6.
type trafficReport struct {
	Counts    *meta.Traffic `json:"c,omitempty"`
	Disabled  bool          `json:"d,omitempty"`
	Streaming bool          `json:"s,omitempty"`
}

// trafficMeter holds the counts of the last complete interval. Only the report loop uses it.
type trafficMeter struct {
	since  time.Time
	counts *meta.Traffic
	cpu    time.Duration // used by the process until since, or 0 if unknown
	rules  uint64        // the version of the colocation rules at since
}

func (n *Node) reportTraffic(m *trafficMeter) trafficReport {
	source := n.options.Traffic
	if source == nil {
		return trafficReport{}
	}
	if elapsed := time.Since(m.since); elapsed >= n.proc.reportEvery()/2 {
		m.since, m.counts = time.Now(), source.TakeTraffic()
		m.counts.Seconds = elapsed.Seconds()
		m.counts.CPU = n.cpuShare(m, elapsed)
		n.mix.add(m.counts, elapsed)
		if version := n.replicas.rulesVersion(); version != m.rules {
			m.rules = version
			n.mix.forgetSpanning()
			n.costs.reset()
		}
	}
	switch {
	case n.Feature() < meta.FeatureRelease6:
		return trafficReport{}
	case !source.FollowsTraffic():
		return trafficReport{Disabled: true, Streaming: source.Streaming()}
	}
	return trafficReport{Counts: m.counts, Streaming: source.Streaming()}
}

// cpuShare returns the share of its cores that this node used in the last interval. Only anchors measure it.
func (n *Node) cpuShare(m *trafficMeter, elapsed time.Duration) float64 {
	if n.options.CPU == nil || !slices.Contains(n.Meta().Anchors, n.me.Node) {
		m.cpu = 0
		return 0
	}
	used, cores := n.options.CPU()
	before := cmp.Or(m.cpu, used)
	m.cpu = used
	return (used - before).Seconds() / elapsed.Seconds() / cores
}

func (h *replicaHost) streaming() bool {
	return h.options.Traffic != nil && h.options.Traffic.Streaming()
}

// followTraffic updates the affinities from the recent reports, and adds them to o.
func (c *controller) followTraffic(s *meta.State, o *placement.Observations) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	o.Traffic, o.Affinities = map[NodeID]*meta.Traffic{}, c.affinities
	for id, h := range c.nodes {
		if now.Sub(h.at) <= 3*c.proc.reportEvery() {
			o.Traffic[id] = h.traffic.Counts
			o.IgnoreTraffic = o.IgnoreTraffic || h.traffic.Disabled
			o.Streaming = o.Streaming || h.traffic.Streaming
		}
	}
	elapsed := min(now.Sub(c.followedAt), 2*planEvery) // a stall is no evidence of sustained traffic
	o.Affinities = placement.FollowTraffic(s, o, elapsed, c.options.TrafficWindow)
	c.affinities, c.followedAt = o.Affinities, now
}

// preferredLeaders returns the leaders that follow the traffic, by partition. It is empty unless
// this node leads the metadata group.
func (c *controller) preferredLeaders() map[int]NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since.IsZero() {
		return nil
	}
	preferred, s := map[int]NodeID{}, c.metadata.Meta()
	for p := range c.affinities {
		if node := placement.DesiredLeader(s, c.affinities, p, ""); node != "" {
			preferred[p] = node
		}
	}
	return preferred
}

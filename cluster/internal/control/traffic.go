package control

import (
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// followTraffic updates the affinities from the recent reports, and adds them to o.
func (c *Controller) followTraffic(s *meta.State, o *placement.Observations) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	o.Traffic, o.Affinities = map[meta.NodeID]*meta.Traffic{}, c.affinities
	for id, h := range c.nodes {
		if now.Sub(h.at) <= 3*c.proc.ReportEvery() {
			o.Traffic[id] = h.traffic.Counts
			o.IgnoreTraffic = o.IgnoreTraffic || h.traffic.Disabled
			o.Streaming = o.Streaming || h.traffic.Streaming
		}
	}
	elapsed := min(now.Sub(c.followedAt), 2*planEvery) // a stall is no evidence of sustained traffic
	o.Affinities = placement.FollowTraffic(s, o, elapsed, c.options.TrafficWindow)
	c.affinities, c.followedAt = o.Affinities, now
}

// PreferredLeaders returns the leaders that follow the traffic, by partition. It is empty unless
// this node leads the metadata group.
func (c *Controller) PreferredLeaders() map[int]meta.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since.IsZero() {
		return nil
	}
	preferred, s := map[int]meta.NodeID{}, c.metadata.Meta()
	for p := range c.affinities {
		if node := placement.DesiredLeader(s, c.affinities, p, ""); node != "" {
			preferred[p] = node
		}
	}
	return preferred
}

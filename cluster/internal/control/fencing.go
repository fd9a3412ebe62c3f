package control

import (
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/placement"
)

// fenceAfter returns how long a replica must be leaderless before its peer is fenced.
func (c *Controller) fenceAfter() time.Duration { return c.options.Heartbeat * 3 / 2 }

// stalledReplicas returns the current reports of leaderless replicas by partition. Such replicas
// report every ReportSoon. The caller must hold c.mu.
func (c *Controller) stalledReplicas(now time.Time) map[int][]placement.Stalled {
	stalled := map[int][]placement.Stalled{}
	for p, reports := range c.leaderless {
		for _, r := range reports { // order: looked up by generation
			if now.Sub(r.at) < wire.ReportSoon+c.options.Heartbeat {
				stalled[p] = append(stalled[p], placement.Stalled{LogEnd: r.LogEnd, For: r.Stalled})
			}
		}
	}
	return stalled
}

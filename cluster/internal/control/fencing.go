package control

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// fenceAfter returns how long a replica must be leaderless before its peer is fenced.
func (c *Controller) fenceAfter() time.Duration { return c.options.Heartbeat * 3 / 2 }

// fenceDelay is what a fence counts against its node. One bad node causes several, so they support the same choice again.
const fenceDelay = 250 * time.Millisecond

// recentFences are the fences that the controller has seen within health.Window.
type recentFences []seenFence

type seenFence struct {
	node       meta.NodeID
	generation uint64
	at         time.Time
}

// update returns the list with the fences of s, and without those that are too old.
func (list recentFences) update(s *meta.State, now time.Time) recentFences {
	list = slices.DeleteFunc(list, func(f seenFence) bool { return now.Sub(f.at) > health.Window })

	for _, part := range s.Partitions {
		r := part.FencedReplica()
		if r != nil && !slices.ContainsFunc(list, func(f seenFence) bool { return f.generation == r.Generation }) {
			list = append(list, seenFence{r.Node, r.Generation, now})
		}
	}
	return list
}

func (list recentFences) delayOf(id meta.NodeID) (delay time.Duration) {
	for _, f := range list {
		if f.node == id {
			delay += fenceDelay
		}
	}
	return delay
}

// confirmFence sends a takeover order once a barrier has shown that its fence was in force after the survivor's report.
// A kept replica may get its vote back, so an order from outdated metadata could remove it without a fence.
func (c *Controller) confirmFence(s placement.Step) {
	c.metadata.Group().Barrier(func(err error) {
		part := c.metadata.Meta().Partition(s.Partition)
		if err == nil && (part.Fenced != s.Replica.Generation || !slices.Equal(part.VotersExcept(part.Fenced), s.Survivors)) {
			err = meta.ErrStale
		}

		if err != nil {
			c.orderDone(s, err)
		} else {
			c.send(s)
		}
	})
}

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

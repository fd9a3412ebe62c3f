package memory

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// resyncStall is how long a resync waits for evictions that make no progress.
const resyncStall = time.Second

// PrepareResync waits until evictions have made room on a node for its new replica of partition p.
// A snapshot taken earlier would contain the victims, and the node would exceed maxmemory while loading it.
// If nothing can be evicted, the resync proceeds, because the partition needs the replica.
func (c *Controller) PrepareResync(ctx context.Context, p int, to cluster.NodeID) error {
	var placement *cluster.Topology
	least, progressAt := int64(0), time.Now()
	for c.started.Load() && time.Since(progressAt) < resyncStall {
		c.mu.Lock()
		c.updatePlanner()
		excess, known := c.planner.Excess(to, p)
		c.mu.Unlock()
		switch {
		case known && excess == 0:
			return nil
		case known && (excess < least || placement != c.cluster.Topology()): // another new replica raises the excess
			least, placement, progressAt = excess, c.cluster.Topology(), time.Now()
		}
		c.wake()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * pollInterval):
		}
	}
	return nil
}

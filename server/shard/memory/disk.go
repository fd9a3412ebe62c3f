package memory

import "github.com/cachedserver/cached/server/shard/budget"

// SetDisk records the state of this node's disk. A change of Full is reported immediately, and one of Limit with the next report.
func (c *Controller) SetDisk(d budget.Disk) {
	c.mu.Lock()
	was := c.disk
	c.disk = d
	c.mu.Unlock()

	if d.Full != was.Full || (d.Limit > 0) != (was.Limit > 0) {
		c.Broadcast()
	}
}

// DiskBinds reports whether the leaders evict at about the limit of this node's disk.
func (c *Controller) DiskBinds() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.planner.DiskBinds()
}

// OutOfDisk lists the partitions that accept only deletions, because their disks are full. It takes no lock.
func (c *Controller) OutOfDisk() []int {
	if list := c.outOfDisk.Load(); list != nil {
		return *list
	}
	return nil
}

// publishOutOfDisk must be called with mu held.
func (c *Controller) publishOutOfDisk() {
	if list := c.planner.OutOfDisk(); list != nil || c.OutOfDisk() != nil {
		c.outOfDisk.Store(new(list))
	}
}

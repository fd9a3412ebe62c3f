package harness

import (
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// LeastLeading returns the index of the node that leads the fewest partitions.
func LeastLeading(c *testcluster.InProcess) (least int) {
	for i := range c.Nodes {
		if c.PartitionsLed(i) < c.PartitionsLed(least) {
			least = i
		}
	}
	return least
}

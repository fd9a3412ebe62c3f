package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Every run checks the floor. If its data stays below the floor, no fault may evict a key. After the faults, a leak
// takes all the memory of the fullest node, which must not take the data below the floor either.

// floorReading is the state of a node's memory.
type floorReading struct {
	live, floor, evicted int64
	leak                 func(on bool) error
}

// checkFloor returns the violations. read measures the running nodes.
func checkFloor(fullMemory bool, read func() []floorReading) (violations []string) {
	measure := func() (fullest floorReading, evicted int64) {
		nodes := read()
		for _, n := range nodes {
			evicted += n.evicted
		}
		return slices.MaxFunc(append(nodes, floorReading{}), func(a, b floorReading) int { return cmp.Compare(a.live, b.live) }), evicted
	}
	time.Sleep(500 * time.Millisecond) // the cache clients' TTLs pass
	before, evictedBefore := measure()
	if before.floor == 0 {
		return []string{"no node reports a floor"}
	}
	err := before.leak(true)
	time.Sleep(time.Second)
	after, evicted := measure()
	if err = cmp.Or(err, before.leak(false)); err != nil {
		violations = append(violations, "cannot leak memory: "+err.Error())
	}
	if !fullMemory && evicted > 0 {
		violations = append(violations, fmt.Sprintf("%d keys were evicted, although the data never reached its floor", evicted))
	}
	// The last victim can end below the floor.
	if evicted > evictedBefore && after.live < before.floor-2*processValueSize {
		violations = append(violations, fmt.Sprintf("a leak evicted the data from %d to %d bytes, below its floor of %d", before.live, after.live, before.floor))
	}
	return violations
}

func (w *world) readFloors() (nodes []floorReading) {
	for _, i := range w.running() {
		ks := w.node(i).ks
		nodes = append(nodes, floorReading{ks.Live(), ks.Floor(), ks.Stats().Evicted, func(on bool) error {
			if ks.Charge(reserve.Heap, -ks.ChargedTo(reserve.Heap)); on {
				ks.Charge(reserve.Heap, ks.MaxMemory())
			}
			return nil
		}})
	}
	return nodes
}

func readFloors(c *testcluster.Cluster) (nodes []floorReading) {
	for _, n := range c.Running() {
		client, err := n.Dial()
		if err != nil {
			continue // the final checks report a node that does not reply
		}
		info, _ := client.Info("memory", "stats")
		client.Close()
		nodes = append(nodes, floorReading{number64(info["cached_memory_live"]), number64(info["cached_memory_floor"]), number64(info["evicted_keys"]),
			func(on bool) error {
				megabytes := int64(0)
				if on {
					megabytes = number64(info["maxmemory"]) >> 20
				}
				_, err := n.Do("DEBUG", "LEAK-HEAP", fmt.Sprint(megabytes))
				return err
			}})
	}
	return nodes
}

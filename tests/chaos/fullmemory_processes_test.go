package chaos

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	processMaxMemory = "32mb"
	processValueSize = 16 << 10
)

// withFullMemory returns the plan in full-memory mode.
func (p plan) withFullMemory() plan {
	p.fullMemory = true
	p.args = append(p.args, "--maxmemory", processMaxMemory, "--maxmemory-policy", evictionPolicy(p.seed))
	if !p.one {
		p.args = append(p.args, "--databases", fmt.Sprint(databases))
	}
	return p
}

// underPressure runs faults, with full memory if the plan uses that mode, and returns the violations.
func (p plan) underPressure(t *testing.T, c *testcluster.Cluster, notes *notes, faults func()) (violations []string) {
	defer func() {
		violations = append(violations, checkFloor(p.fullMemory, func() []floorReading { return readFloors(c) })...)
	}()
	if !p.fullMemory {
		faults()
		return nil
	}
	notes.fullMemory = true
	for _, prefix := range protectedPrefixes {
		if _, err := finally(c, "PREFIX", "SET", prefix, "POLICY", "noeviction"); err != nil {
			return []string{err.Error()}
		}
	}
	pressure := &memoryPressure{removals: removalsOf(c)}
	for id := range 3 {
		w := newWorker(101+2*id, p.seed, c, notes, nil) // odd IDs use the client port
		defer w.drop()
		pressure.clients = append(pressure.clients, newCacheClient(id, p.seed, processValueSize, func() stage {
			w.connect()
			return w
		}))
	}
	if err := pressure.fill(); err != nil {
		return []string{err.Error()}
	}
	defer t.Log(pressure)
	return pressure.during(faults)
}

// removalsOf returns a function that sums the nodes' counters. It uses the previous values of a
// node that does not reply.
func removalsOf(c *testcluster.Cluster) func() removals {
	latest := map[*testcluster.Node]map[string]string{}
	return func() (sum removals) {
		for _, n := range c.Running() {
			if client, err := n.Dial(); err == nil {
				if info, err := client.Info("stats"); err == nil {
					latest[n] = info
				}
				client.Close()
			}
			sum.evicted += number64(latest[n]["evicted_keys"])
			sum.expired += number64(latest[n]["expired_keys"])
		}
		return sum
	}
}

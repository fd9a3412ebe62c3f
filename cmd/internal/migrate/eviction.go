package migrate

import "time"

// evictionWatch reads the eviction counter of every node of the target, because a node of a cached
// cluster counts only its own evictions. One goroutine uses it.
type evictionWatch []*watchedNode

type watchedNode struct {
	node
	evicted int64     // the last value of evicted_keys; -1: not read yet
	retryAt time.Time // after a failure
}

// A cluster works without one of its nodes, so an unreachable node must not hold up the migration.
const (
	evictionTimeout    = 5 * time.Second
	evictionRetryDelay = 30 * time.Second
)

// watchEvictions makes the current counters the baseline.
func (t *target) watchEvictions() error {
	for _, addr := range withNew(nil, t.addrs) {
		t.evictions = append(t.evictions, &watchedNode{node: node{addr: addr, dial: t.dial, timeout: evictionTimeout}, evicted: -1})
	}
	return t.evictions.check()
}

// check returns a permanent error if a node has evicted keys since the baseline.
func (w evictionWatch) check() error {
	for _, n := range w {
		if time.Now().Before(n.retryAt) {
			continue
		}
		stats, err := n.info("stats")
		if err != nil {
			n.retryAt = time.Now().Add(evictionRetryDelay)
			continue
		}
		evicted := stats.int("evicted_keys")
		if n.evicted >= 0 && evicted > n.evicted {
			return permanent("the data does not fit in the target's memory: %s evicted %d keys. Raise the target's maxmemory and run the command again", n.addr, evicted-n.evicted)
		}
		n.evicted = evicted // lower after a restart
	}
	return nil
}

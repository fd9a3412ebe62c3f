package migrate

import (
	"errors"
	"os"
	"slices"
	"time"
)

// evictionWatch reads the eviction counter of every node of the target, because a node of a cached
// cluster counts only its own evictions. One goroutine uses it.
type evictionWatch struct {
	nodes []*watchedNode

	// The counters cover all databases, so they say nothing about some choices of databases.
	ignoreEvictions, ignoreResets bool

	evicted bool // a node has evicted keys since the baseline
}

type watchedNode struct {
	node
	evicted int64     // the last value of evicted_keys; -1: not read yet
	resets  int64     // the last value of cached_cache_resets_total
	retryAt time.Time // after a failure
}

// A cluster works without one of its nodes, so an unreachable node must not hold up the migration.
const (
	evictionTimeout    = 5 * time.Second
	evictionRetryDelay = 30 * time.Second
)

// watchEvictions makes the current counters the baseline.
func (a *attempt) watchEvictions() error {
	t, settings, chosen := a.target, a.retention.Target, a.Databases.Targets()
	if a.partial() {
		t.evictions.ignoreEvictions = !slices.ContainsFunc(chosen, func(db int) bool { return !settings.Protects(db) && !settings.Caches(db, "") })
		t.evictions.ignoreResets = !slices.ContainsFunc(chosen, func(db int) bool { return slices.Contains(settings.CacheDatabases, db) })
	}
	for _, addr := range withNew(nil, t.addrs) {
		t.evictions.nodes = append(t.evictions.nodes, &watchedNode{node: node{addr: addr, dial: t.dial, timeout: evictionTimeout}, evicted: -1})
	}
	return t.evictions.check()
}

// check returns a permanent error if a node has evicted keys since the baseline. The first node
// receives the copy, so it must respond. Another node that fails is skipped for a while.
func (w *evictionWatch) check() error {
	for i, n := range w.nodes {
		if time.Now().Before(n.retryAt) {
			continue
		}
		stats, err := n.stats()
		if err != nil && i == 0 {
			return err
		} else if err != nil {
			n.retryAt = time.Now().Add(evictionRetryDelay)
			continue
		}
		evicted := stats.int("evicted_keys")
		if w.evicted = w.evicted || n.evicted >= 0 && evicted > n.evicted; w.evicted && !w.ignoreEvictions {
			return permanent("the data does not fit in the target's memory: %s evicted %d keys. Raise the target's maxmemory and run the command again", n.addr, evicted-n.evicted)
		}
		resets := stats.int("cached_cache_resets_total")
		if n.evicted >= 0 && resets > n.resets && !w.ignoreResets {
			return permanent("a partition of the target's cache restarted empty after a failure. Run the command again with --flush-target")
		}
		n.evicted, n.resets = evicted, max(resets, n.resets) // both are lower after a restart
	}
	return nil
}

// includeAll makes the next check try the nodes that have failed, before a decision that is final.
func (w *evictionWatch) includeAll() {
	for _, n := range w.nodes {
		n.retryAt = time.Time{}
	}
}

// stats reconnects once, because a server or a proxy may close a connection that was idle.
func (n *watchedNode) stats() (fields, error) {
	stats, err := n.info("stats")
	if mayPass(err) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return n.info("stats")
	}
	return stats, err
}

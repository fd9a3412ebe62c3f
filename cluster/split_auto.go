package cluster

import (
	"math"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// This file feeds placement.DecideSplit, and acts on its decision.

const (
	// mixWindow is the time constant of the average of a node's commands.
	mixWindow = 5 * time.Minute
	// reconnectTime is how long clients may take to return to a restarted node.
	reconnectTime = time.Minute
	// splitCheckEvery applies to refusals that have paused no client.
	splitCheckEvery = 500 * time.Millisecond
)

// mixAverage is an exponential moving average. Each node keeps its own, so a new controller loses no history.
type mixAverage struct {
	mu      sync.Mutex
	counts  meta.Mix
	seconds float64
}

func (a *mixAverage) add(counts meta.Mix, elapsed time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := math.Exp(-elapsed.Seconds() / mixWindow.Seconds())
	a.counts, a.seconds = counts.Plus(a.counts, kept), elapsed.Seconds()+a.seconds*kept
}

func (a *mixAverage) rates() meta.Mix {
	a.mu.Lock()
	defer a.mu.Unlock()
	return meta.Mix{}.Plus(a.counts, 1/max(a.seconds, 1))
}

// sizeMeter is a Machine that knows the size of a partition without waiting for a lock.
type sizeMeter interface {
	StoredBytes(p int) int64
}

// reportUsage returns nil unless the cluster can split and this node has loaded its replica.
func (n *Node) reportUsage() *placement.Usage {
	if !n.Meta().CanSplit() || n.Starting() {
		return nil
	}
	u := &placement.Usage{Rates: n.mix.rates(), Early: n.restarted && time.Since(n.started) < min(reconnectTime, n.options.SplitDelay)}
	if meter, ok := n.options.Machine.(sizeMeter); ok {
		u.Bytes = meter.StoredBytes(0)
	}
	return u
}

// autoSplit is the controller's progress towards a split. controller.mu guards it.
type autoSplit struct {
	reason   placement.SplitReason // "" before the first decision
	dueAt    time.Time             // the end of the delay
	attempts uint64                // as last seen in the metadata
	retryAt  time.Time
	running  bool
	failure  string // of the last attempt
}

// decide updates the decision, and reports whether to start an attempt.
func (a *autoSplit) decide(s *meta.State, o *placement.Observations, usage map[NodeID]placement.Usage, now time.Time, delay time.Duration) bool {
	if a.reason == "" || a.reason == placement.SplitNoSpare {
		a.dueAt = now.Add(delay)
	}
	if s.Splitting() || a.attempts != s.Split.Attempt { // also those of an operator or an earlier controller
		a.attempts, a.retryAt = s.Split.Attempt, now.Add(placement.SplitBackoff(s.Split.Attempt))
	}
	if a.reason = placement.DecideSplit(s, o, usage, !now.Before(a.dueAt)); !a.reason.Due() {
		a.failure = ""
		return false
	}
	if a.running || now.Before(a.retryAt) {
		return false
	}
	a.running, a.retryAt = true, now.Add(splitCheckEvery)
	return true
}

// considerSplit starts an attempt in the background if one is due.
func (c *controller) considerSplit(s *meta.State, o *placement.Observations) {
	n := c.node
	if !s.CanSplit() || n.options.SplitDelay < 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	usage := map[NodeID]placement.Usage{}
	for id, h := range c.nodes {
		if m := s.Nodes[id]; h.usage != nil && m != nil && m.Incarnation == h.incarnation && time.Since(h.at) <= 3*n.reportEvery() {
			usage[id] = *h.usage
		}
	}
	before := c.split.reason
	start := c.split.decide(s, o, usage, time.Now(), n.options.SplitDelay)
	switch reason := c.split.reason; {
	case reason == before:
	case reason.Due():
		n.log.Info("splitting the partition, because the cluster has more nodes than replicas", "why", string(reason))
	case reason == placement.SplitDelayed || reason == placement.SplitTransactions:
		n.log.Info("the cluster has more nodes than replicas, but does not split yet; see cached status", "why", string(reason))
	}
	if start {
		n.background.Go(c.attemptSplit)
	}
}

func (c *controller) attemptSplit() {
	n := c.node
	err := n.Split(n.ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.split.running = false
	if err != nil && err.Error() != c.split.failure && n.ctx.Err() == nil && n.Meta().CanSplit() {
		c.split.failure = err.Error()
		n.log.Info("cannot split the partition yet; the cluster will retry", "err", err)
	}
}

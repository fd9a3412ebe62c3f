package shard

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

// This file connects the memory planner (package budget) to the node. memoryLoop measures the
// partitions (measure.go), admits waiting writes (admission.go), sends the planner's reports
// and starts its evictions (evict.go).

// memoryPoll is the interval of memoryLoop while it waits for another node or for a commit.
const memoryPoll = 4 * time.Millisecond

// memory is the state of admission and eviction. mu is taken before any partition.mu.
type memory struct {
	mu        sync.Mutex
	planner   *budget.Planner // guarded by mu
	waiting   []*waitingWrite // guarded by mu; oldest first
	announced *waitingWrite   // guarded by mu; nil: none

	updates   atomic.Uint64 // counts the planner's updates that invalidate credits
	tolerance atomic.Int64  // Planner.Tolerance at the last update
	backlog   atomic.Int64  // see Log.Backlog
	wake      chan struct{}
}

// memoryLoop runs whenever the usage changes noticeably, a report arrives or a write waits.
func (l *Log) memoryLoop() {
	poll := time.NewTimer(memoryPoll)
	defer poll.Stop()
	for {
		select {
		case <-l.quit:
			l.abandonWaiting()
			return
		case <-l.memory.wake:
		case <-poll.C:
		}
		poll.Stop()
		if l.balanceMemory() {
			poll.Reset(memoryPoll)
		}
	}
}

// balanceMemory is one iteration of memoryLoop. It returns true if work remains.
func (l *Log) balanceMemory() (unfinished bool) {
	m := &l.memory
	m.mu.Lock()
	legacy := l.updatePlanner()
	released := l.releaseWaiting()
	var reports []budget.Message
	if !legacy && len(released) == 0 { // a report must include the released writes, so it follows their push
		reports = m.planner.Reports(false)
	}
	x, evict := m.planner.NextEviction()
	if evict = evict && l.parts[x.Partition].takesEviction() && !l.evictionPaused(nowMs()); evict {
		m.planner.Evicted()
	}
	unfinished = len(m.waiting) > 0 || m.planner.Short()
	m.mu.Unlock()

	l.castAll(castUsage, reports)
	if evict {
		pt := &l.parts[x.Partition]
		pt.push(pt.newEviction(&eviction{bytes: x.Bytes, prefix: x.Prefix}), false)
	}
	for _, b := range released {
		l.parts[b.p].push(b, true)
	}
	if len(released) > 0 {
		l.groupCommit.soon()
		signal(m.wake)
	}
	return unfinished
}

// broadcastMemory sends this node's report to all others.
func (l *Log) broadcastMemory() {
	m := &l.memory
	m.mu.Lock()
	var reports []budget.Message
	kind := uint8(castUsage)
	if l.updatePlanner() {
		kind, reports = castMemory, m.planner.LegacyReports(l.ks.Dataset())
		l.updatePlanner()
	} else {
		reports = m.planner.Reports(true)
	}
	if m.planner.Short() {
		signal(m.wake)
	}
	m.mu.Unlock()
	l.castAll(kind, reports)
}

// BoundChanged tells the other nodes of a new maxmemory at once, so that what this node
// sends them from now on is judged by it.
func (l *Log) BoundChanged() {
	if l.up.Load() {
		l.broadcastMemory()
	}
}

// reportedKeyAges estimates the ages of a partition's keys from the report of its leader.
func (l *Log) reportedKeyAges(p int) store.KeyAges {
	l.memory.mu.Lock()
	bytes, coldness := l.memory.planner.Reported(p)
	l.memory.mu.Unlock()
	return l.ks.EstimateKeyAges(bytes, coldness, nowMs())
}

func (l *Log) castAll(kind uint8, list []budget.Message) {
	for _, m := range list {
		l.cluster.Cast(m.To, kind, m.Body)
	}
}

// serveUsage receives a report. A new maxmemory takes effect before the sender's next message.
func (l *Log) serveUsage(from cluster.NodeID, body []byte, _ func([]byte)) {
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	if resized, err := l.memory.planner.Receive(from, body, nowMs()); err == nil && resized && l.up.Load() {
		l.updatePlanner()
	}
	signal(l.memory.wake)
}

// serveMemory receives a report in the format of earlier releases.
func (l *Log) serveMemory(from cluster.NodeID, body []byte, _ func([]byte)) {
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	if l.memory.planner.ReceiveLegacy(from, body, nowMs()) == nil && l.up.Load() {
		l.updatePlanner()
	}
	signal(l.memory.wake)
}

package cluster

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/meta"
)

const (
	// resyncPollEvery is how often a starting or stopping node asks the leaders about their resyncs.
	resyncPollEvery = time.Second
	// maxResyncRestarts is how often a resync may start over and still count as progress.
	maxResyncRestarts = 5
)

// watchResyncs calls progressed whenever a resync has advanced, until stop is called. Every resync in
// the cluster counts, because the resync that a node waits for may be queued behind any other.
func watchResyncs(n *Node, progressed func()) (stop func()) {
	ctx, cancel := context.WithCancel(n.proc.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		seen, previous := resyncs{}, map[NodeID]status.Account{}
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(resyncPollEvery):
			}
			s := n.Meta()
			if !s.Born() {
				continue
			}
			poll, endPoll := context.WithTimeout(ctx, accountPatience)
			accounts, _ := n.accounts(poll, s)
			endPoll()
			if seen.update(s, accounts) || restoresQuorum(s, previous, accounts) {
				progressed()
			}
			previous = accounts
		}
	}()
	return func() { cancel(); <-done }
}

// restoresQuorum reports whether a node has received more of a snapshot while one of its partitions is not
// served. No leader reports on such a resync, although the partition's quorum may depend on it.
func restoresQuorum(s *meta.State, before, now map[NodeID]status.Account) bool {
	served := map[int]bool{}
	for _, a := range now { // order: used as a set
		for _, g := range a.Led {
			served[g.Partition] = true
		}
	}
	for p, part := range s.Partitions {
		for _, r := range part.Replicas {
			if old, known := before[r.Node]; known && !served[p] && now[r.Node].Received > old.Received {
				return true
			}
		}
	}
	return false
}

// resyncs holds the last known position of each replica that was behind its leader.
type resyncs map[resyncTarget]*resyncPosition

// resyncTarget omits the replica's generation, which changes when a failed resync is retried.
type resyncTarget struct {
	partition int
	node      NodeID
}

// update records the leaders' reports and returns whether any resync has advanced.
func (rs resyncs) update(s *meta.State, accounts map[NodeID]status.Account) (advanced bool) {
	for _, a := range accounts { // order: any progress counts
		for _, g := range a.Led {
			if g.Partition >= len(s.Partitions) {
				continue // this node has not applied a split yet
			}
			for _, r := range s.Partitions[g.Partition].Replicas {
				for _, peer := range g.Others {
					if peer.Generation == r.Generation && rs.advance(resyncTarget{g.Partition, r.Node}, peer) {
						advanced = true
					}
				}
			}
		}
	}
	return advanced
}

type resyncPosition struct {
	sent     int64  // bytes of the current snapshot
	leastLag uint64 // since the last snapshot; 0 if unknown
	restarts int
	finished bool
}

// advance records one replica's position and returns whether it has come closer to its leader.
func (rs resyncs) advance(target resyncTarget, now status.PeerAccount) (advanced bool) {
	pos := rs[target]
	if pos == nil {
		if now.CaughtUp {
			return false
		}
		pos = &resyncPosition{}
		rs[target] = pos
	}
	switch {
	case now.Filling:
		if now.Filled < pos.sent {
			pos.restarts++
		}
		advanced = now.Filled != pos.sent
		pos.sent, pos.leastLag = now.Filled, 0
	case now.CaughtUp:
		advanced, pos.finished = !pos.finished, true
	case !now.Waits && now.Lag > 0 && (pos.leastLag == 0 || now.Lag < pos.leastLag):
		advanced, pos.leastLag = pos.leastLag != 0, now.Lag
	}
	return advanced && pos.restarts <= maxResyncRestarts
}

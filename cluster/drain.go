package cluster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

const (
	drainStep     = 100 * time.Millisecond // how often Drain looks again
	drainLogDelay = time.Second            // until Drain first logs why it waits
	drainLogEvery = 5 * time.Second
)

// Drain makes this node ready to go: it leads nothing any more, and leaving
// takes no partition's live majority. It waits for that until ctx ends, then
// says what was in the way. If all members leave there is nothing to wait for.
//
// If ctx has no deadline, Drain gives up when no resync has advanced for Options.DrainTimeout. With
// Options.KeepQuorum, it does not give up while a quorum or the only copy of a cache partition depends on this node.
func (n *Node) Drain(ctx context.Context) error {
	n.proc.BeginDrain()
	n.departure.begin()
	n.watch.ApplyMayLead()
	ctx, stop := n.untilAllLeave(ctx)
	defer stop()
	schedule, extend := n.newStopSchedule(ctx), func() {}
	if _, limited := ctx.Deadline(); !limited && n.proc.Bus() != nil {
		var giveUp context.CancelFunc
		ctx, giveUp = context.WithCancel(ctx)
		defer giveUp()
		stalled := time.AfterFunc(n.drainTimeout(), giveUp)
		defer stalled.Stop()
		extend = func() {
			stalled.Reset(n.drainTimeout())
			n.departure.progress.Add(1)
		}
		defer watchResyncs(n, extend)()
	}
	n.gathering.AwaitNewAnchor(ctx)
	logAt := time.Now().Add(drainLogDelay)
	for why := ""; ; {
		latest := n.handOver(ctx, schedule)
		if latest == "" {
			return nil
		}
		if n.options.KeepQuorum && n.quorumAtRisk(n.present(ctx), n.Meta()) != "" && ctx.Err() == nil {
			extend()
		}
		if why == "" || ctx.Err() == nil { // after the timeout, all other nodes seem unreachable
			why = latest
		}
		if now := time.Now(); now.After(logAt) && ctx.Err() == nil {
			logAt = now.Add(drainLogEvery)
			n.log.Info("waiting to shut down; a second signal stops the node immediately", "why", why)
		}
		select {
		case <-ctx.Done():
			if context.Cause(ctx) == errAllLeave {
				n.log.Info("all reachable members are shutting down; skipping leadership transfer")
				return nil
			}
			return errors.New(why)
		case <-n.proc.Context().Done():
			return errtext.Reword(ErrClosed, "the graceful shutdown was interrupted")
		case <-time.After(drainStep):
		}
	}
}

// SetDrainTimeout replaces Options.DrainTimeout. Call it before Drain.
func (n *Node) SetDrainTimeout(d time.Duration) { n.departure.timeout.Store(int64(d)) }

func (n *Node) drainTimeout() time.Duration {
	return cmp.Or(time.Duration(n.departure.timeout.Load()), n.options.DrainTimeout)
}

// DrainProgress returns a counter that grows whenever the timeout of Drain is extended.
func (n *Node) DrainProgress() int64 { return n.departure.progress.Load() }

// handOver transfers what is led here and returns what still holds the node, or "".
func (n *Node) handOver(ctx context.Context, schedule stopSchedule) string {
	if s := n.Meta(); !s.Born() || len(s.Nodes) < 2 {
		return ""
	}
	if n.Meta().InFullStop(n.me.Node) {
		n.log.Info("the whole cluster is being stopped; skipping leadership transfer")
		return ""
	}
	announcing := n.announceStop(ctx, schedule)
	why := n.replicas.HandOverPartitions(ctx)
	if why == "" {
		why = n.handMetaOver(ctx)
	}
	if why = cmp.Or(announcing, why); why == "" {
		why = n.leave(ctx)
	}
	if why == "" {
		why = n.elected()
	}
	return why
}

// elected says what this node has come to lead since it was to leave: an election, or
// another node's hand-over to it, was under way. Nobody would lead that for a while.
func (n *Node) elected() string {
	why := n.replicas.ElectedPartition()
	if g := n.metadata.Group(); g != nil && g.Elects() {
		why = "this node became the leader of the cluster metadata during the shutdown"
	}
	return why
}

// handMetaOver leaves the meta group's leadership.
func (n *Node) handMetaOver(ctx context.Context) string {
	g := n.metadata.Group()
	if g == nil || !n.metadata.Leads() {
		return ""
	}
	if n.metadata.Voters() == 1 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := n.watch.TransferLeadership(ctx, g, ""); err != nil {
		return "cannot transfer leadership of the cluster metadata: " + err.Error()
	}
	return ""
}

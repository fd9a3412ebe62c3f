package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// SIGTERM does not say whether a node is being restarted, scaled away or stopped with the whole
// cluster. A stopping node therefore moves no data: the remaining nodes might have to evict it.

const (
	// announceTimeout limits the attempts to commit meta.Stop.
	announceTimeout = 2 * time.Second
	// demotionTimeout limits the wait for a node's replicas to become learners. The remaining voters are fenced.
	demotionTimeout = 5 * time.Second
	// stopProposalTimeout limits one attempt to change the metadata during a shutdown.
	stopProposalTimeout = time.Second
)

// stopSchedule holds the deadlines of one call of Drain.
type stopSchedule struct{ announced, demoted time.Time }

func (n *Node) newStopSchedule(ctx context.Context) stopSchedule {
	now, timeout := time.Now(), n.drainTimeout()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = deadline.Sub(now)
	}
	return stopSchedule{announced: now.Add(min(announceTimeout, timeout/4)), demoted: now.Add(min(demotionTimeout, timeout/3*2))}
}

// announceStop records the shutdown in the metadata. It returns why the node must keep running, or "".
func (n *Node) announceStop(ctx context.Context, by stopSchedule) string {
	if !n.metadata.IsMember() || n.departure.hasDecided() {
		return ""
	}
	if early := time.Now().Before(by.announced); !n.Meta().IsStopped(n.me.Node) {
		if err := n.proposeStop(ctx); err != nil && early {
			return "cannot announce the shutdown to the cluster: " + err.Error()
		}
	}
	s := n.Meta()
	awaitsDemotion := func(p *meta.Partition) bool { return s.AwaitsDemotion(p, n.me.Node) }
	if p := slices.IndexFunc(s.Partitions, awaitsDemotion); p >= 0 && time.Now().Before(by.demoted) {
		return fmt.Sprintf("partition %d has not yet taken this node's vote, which lets the node keep its replica", p)
	}
	return ""
}

func (n *Node) proposeStop(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stopProposalTimeout)
	defer cancel()
	keepsLog := n.replicas.WAL() != nil && n.watch.DiskFault() == ""
	return n.metadata.CommitMeta(ctx, meta.Command{Kind: meta.Stop, ID: n.me.Node, Generation: n.me.Incarnation, KeepsLog: keepsLog})
}

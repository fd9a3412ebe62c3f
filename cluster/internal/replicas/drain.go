package replicas

import (
	"context"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/placement"
)

// HandOverPartitions transfers the leaderships of all partitions. It returns why one has to stay, or "".
func (h *Host) HandOverPartitions(ctx context.Context) (why string) {
	h.each(func(r *replica) {
		if !r.group.Readable() {
			return
		}
		if w := r.handOver(ctx); w != "" {
			why = w
		}
	})
	return why
}

// ElectedPartition describes a partition that this stopping node leads or is about to lead, or returns "".
func (h *Host) ElectedPartition() (why string) {
	h.each(func(r *replica) {
		if r.group.Elects() {
			why = fmt.Sprintf("this node became the leader of partition %d during the shutdown", r.p)
		}
	})
	return why
}

// handOver gives a group's leadership away once its others are a caught-up majority.
func (r *replica) handOver(ctx context.Context) string {
	voters, healthy := 0, 0
	for _, s := range r.report().Servers {
		if s.Voter {
			voters++
			if s.CaughtUp && s.Contact && s.Generation != r.generation {
				healthy++
			}
		}
	}
	s := r.host.metadata.Meta()
	needed := quorum.NeededOf(voters, min(quorum.CopiesWanted(s), s.ReplicasOf(s.Partition(r.p))))
	switch {
	case voters == 1:
		return quorum.OnlyReplica(s, r.p, r.host.me.Node)
	case healthy < needed:
		return fmt.Sprintf("without this node, partition %d has only %d of %d replicas available and needs %d", r.p, healthy, voters, needed)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	desired := placement.DesiredLeader(s, nil, r.p, "")
	if holders := placement.CacheHolders(s); len(s.DurablePartitions()) == 1 && len(holders) > 0 {
		desired = holders[0] // the durable leader is the Sentinel master
	}
	if err := r.host.watch.TransferLeadership(ctx, r.group, desired); err != nil {
		return fmt.Sprintf("cannot transfer leadership of partition %d: %v", r.p, err)
	}
	return ""
}

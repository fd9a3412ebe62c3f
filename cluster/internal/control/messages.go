package control

import (
	"fmt"
	"strings"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// describePlacement returns the log message for a command that the controller is about to propose.
func describePlacement(c meta.Command) string {
	switch c.Kind {
	case meta.CreatePartitions:
		return "creating the partitions"
	case meta.Assign:
		return fmt.Sprintf("assigning a replica of partition %d to %s", c.Partition, c.ID)
	case meta.SetRole:
		return fmt.Sprintf("marking the replica of partition %d on %s as '%s'", c.Partition, c.ID, c.Role)
	case meta.Unassign:
		return fmt.Sprintf("removing the replica of partition %d from %s", c.Partition, c.ID)
	case meta.Rebuild:
		return fmt.Sprintf("scheduling a full resync of partition %d on %s", c.Partition, c.ID)
	case meta.Recreate, meta.Reset:
		switch {
		case c.Cache && c.Kind == meta.Recreate:
			return "starting the empty cache partitions"
		case c.Cache && c.Partition == 0:
			return "emptying the cache"
		case c.Cache:
			return fmt.Sprintf("emptying cache partition %d", c.Partition)
		}
		return fmt.Sprintf("recreating partition %d", c.Partition)
	case meta.BeginCleanup:
		return "evicting the keys that depend on the emptied cache partitions"
	case meta.FinishRecovery:
		return fmt.Sprintf("finishing the recovery of partition %d", c.Partition)
	case meta.SetNoRoom:
		if c.ID != "" {
			return fmt.Sprintf("postponing a new replica of partition %d, because node %s has no room for it", c.Partition, c.ID)
		}
	case meta.PromoteSurvivor:
		return fmt.Sprintf("recovering partition %d from its surviving replica on %s", c.Partition, c.ID)
	case meta.FenceReplica:
		return fmt.Sprintf("fencing the replica of partition %d on %s, so that writes no longer wait for it", c.Partition, c.ID)
	case meta.Silence:
		return fmt.Sprintf("marking node %s as dead", c.ID)
	case meta.Heard:
		return fmt.Sprintf("marking node %s as reachable again", c.ID)
	case meta.SetSurplus:
		return "updating the partition sizes that are used to place replicas"
	case meta.SetMemory:
		if c.Cache {
			return "updating the memory that the durable data leaves for the cache"
		}
		return fmt.Sprintf("updating the memory size that is used to place replicas on node %s", c.ID)
	}
	return "updating the cluster metadata"
}

// describeOrder returns a verb phrase for a step that is sent to a partition's replica.
func describeOrder(s placement.Step) string {
	switch p, node := s.Partition, s.Replica.Node; s.Action {
	case placement.AddLearner:
		return fmt.Sprintf("start copying partition %d to %s", p, node)
	case placement.Promote:
		return fmt.Sprintf("promote the replica of partition %d on %s to a voting member", p, node)
	case placement.TakeOver:
		return fmt.Sprintf("fail over partition %d from its unreachable replica on %s", p, node)
	case placement.Demote:
		return fmt.Sprintf("make the replica of partition %d on %s a non-voting member", p, node)
	case placement.Expel:
		return fmt.Sprintf("remove the replica of partition %d from %s", p, node)
	case placement.Transfer:
		return fmt.Sprintf("transfer leadership of partition %d to %s", p, node)
	case placement.Salvage:
		return fmt.Sprintf("recover partition %d from its replica on %s", p, node)
	}
	return fmt.Sprintf("change the replicas of partition %d", s.Partition)
}

// describeMetaStep returns a verb phrase for the text of a placement.VoteStep.
func describeMetaStep(step string) string {
	const metaGroup = "the Raft group that stores cluster metadata"
	verb, id, _ := strings.Cut(step, " ")
	switch node, _ := wire.ServerOf(group.ServerID(id)); verb {
	case "add":
		return "add " + node + " to " + metaGroup
	case "remove":
		return "remove " + node + " from " + metaGroup
	case "promote":
		return "make " + node + " a voting member of " + metaGroup
	case "demote":
		return "make " + node + " a non-voting member of " + metaGroup
	}
	return step + " of " + metaGroup
}

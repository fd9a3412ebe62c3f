package session

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/slots"
)

// On the replica port, a node acts as a Redis Cluster replica of one master (package slots). It redirects
// write commands to the cluster port of the slot's leader. A script is forwarded instead, because Redisson
// sends scripts that only read to replicas, with EVAL.
//
// After READONLY, it answers reads for any slot, and forwards those for which it has no copy. In a cluster
// with more nodes than copies, no node stores all slots of another, and clients do not expect a replica to
// redirect a read for its own master's slot.

// checkClusterPort returns the redirect or refusal for a command on the cluster port or the replica port.
func (m *clusterMode) checkClusterPort(s *session, cmd *command.Command, args [][]byte, flags command.Flags) error {
	if !s.caller.OnReplicaPort() {
		return m.session(s).checkSlot(cmd, args, flags)
	}
	slot, err := s.slotOf(cmd, args)
	writes := flags&command.Write != 0
	switch {
	case err != nil:
		return err
	case slot < 0 && writes:
		return protocol.ErrReadOnly
	case slot >= 0 && (writes || s.age == command.Newest && !cmd.Is(command.PubSub)):
		return m.redirectToMaster(s, slot)
	case !s.batch.InMulti():
		return s.batch.CheckOneSlot(cmd, args)
	}
	return nil
}

// redirectToMaster names the leader of a slot. During an election it names this node's own cluster port,
// which holds the command until there is a leader.
func (m *clusterMode) redirectToMaster(s *session, slot int) error {
	if !m.shards.Up() || len(m.srv.member.Node().Topology().Partitions) == 0 {
		return errClusterDown
	}
	topology := m.srv.member.Node().Topology()
	master := m.shards.Leader(s.layout().OfSlot(slot))
	if !m.srv.outages.Linked(master) {
		master = topology.Self
	}
	n, known := topology.Node(master)
	if !known {
		return errClusterDown
	}
	return errMoved(slot, n.Host, slots.Viewer{Encrypted: s.encrypted()}.Port(n))
}

// master returns the member whose slots the session's port serves. The cluster node must have started.
func (s *session) master() cluster.NodeID {
	if s.caller.OnReplicaPort() {
		return slots.MasterOf(s.srv.member.Node().Topology(), s.caller.DB())
	}
	return s.srv.member.Node().ID()
}

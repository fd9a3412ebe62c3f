package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/slots"
)

// The cluster port is for clients of Redis Cluster: a session of it is told where a
// command's slot is led (MOVED) if that is elsewhere. What it may run is run as on any
// other port.
//
// While nobody is known to lead a slot, or its leader does not answer, the command is
// not refused: the log keeps it until somebody leads, so that a client which finds a
// living node during a failover gets its answer and no error. Only after leaderlessFor
// is it refused at once.

// clusterListener serves clients of Redis Cluster.
type clusterListener struct {
	connHandler
	port batch.Port // the cluster port, or the replica port (cluster_replicaport.go)
}

// Opened makes the session of a new connection.
func (d clusterListener) Opened(c *network.Conn) (any, []byte) {
	s := d.srv.newSession(c, d.port)
	s.lossesSeen = d.srv.outages.Losses()
	return s, d.srv.ProtectedModeRefusal(c)
}

// Serve runs the commands that arrived, or refuses those behind one that was refused.
func (d clusterListener) Serve(c *network.Conn, in []byte) (used int) {
	s := c.Session.(*session)
	if s.redirecting == redirectSoon {
		if !s.tryResume() {
			return 0
		}
		s.endRedirectPause(len(in) <= onePiece && !c.ProbeUnread())
	}
	used = d.connHandler.Serve(c, in)
	if (s.refused != nil || s.redirecting == redirectNow) && used == len(in) && !c.ProbeUnread() {
		s.endPipeline()
	}
	return used
}

// checkSlot says where a command of the cluster port belongs, nil: here.
func (s clusterSession) checkSlot(cmd *command.Command, args [][]byte, need command.Flags) error {
	slot, err := s.slotOf(cmd, args)
	if err == nil && slot >= 0 && !endsShardSubscription(cmd) && !s.servesAsOwner(slot, cmd, args, need) {
		err = s.routeSlot(slot, need)
	}
	if err == nil && !s.batch.InMulti() {
		err = s.batch.CheckOneSlot(cmd, args)
	}
	if err == nil {
		s.writes.slots.add(slot, cmd)
	}
	return err
}

// endsShardSubscription reports whether cmd is SUNSUBSCRIBE, which is never redirected. Unlike in Redis,
// a subscription stays on its connection when the slot moves, so no other node could end it.
func endsShardSubscription(cmd *command.Command) bool {
	return cmd.Is(command.PubSub) && cmd.FullName() == "sunsubscribe"
}

// redirect says where a command of a slot that has these flags belongs, nil: here.
func (s clusterSession) redirect(slot int, need command.Flags) error {
	srv := s.srv
	if !s.cluster.shards.Up() {
		return errClusterDown
	}
	node, topo := srv.member.Node(), srv.member.Node().Topology()
	if len(topo.Partitions) == 0 {
		return errClusterDown
	}
	p := s.layout().OfSlot(slot)
	leader := s.cluster.shards.Leader(p)
	switch {
	case leader == node.ID() && !s.mustRedirect():
		return nil
	case leader == node.ID() && s.redirecting == redirectSoon:
		return errWait
	case leader == node.ID(): // its client is to look at its map, or to send this again
	case s.age != command.Newest && need&command.Write == 0 && s.cluster.shards.MayRead(p, s.age):
		return nil
	case leader == "" && srv.outages.Leaderless(p, clustersetup.CallTimeout(srv.config)):
		return errClusterDown
	case s.forwardsFallback(slot, leader):
		return nil
	case leader != "" && srv.outages.Linked(leader):
	case s.redirecting == redirectNow:
		leader = node.ID()
	default:
		return nil // the log keeps it until somebody leads
	}
	n, known := topo.Node(leader)
	if !known {
		return nil
	}
	return errMoved(slot, n.Host, slots.Viewer{Encrypted: s.encrypted()}.Port(n))
}

// slotOf is the slot of a command's keys, or of those that EXEC's commands have; -1:
// there is none.
func (s *session) slotOf(cmd *command.Command, args [][]byte) (slot int, err error) {
	slot = -1
	if !s.srv.locals[cmd.ID()].exec {
		return request.CommonSlot(slot, cmd, args)
	}
	queue := s.batch.Transaction().Calls()
	for i := 0; i < len(queue) && err == nil; i++ {
		slot, err = request.CommonSlot(slot, queue[i].Cmd, queue[i].Args)
	}
	return slot, err
}

// isRedirection tells whether a refusal is of the cluster port's kind: EXEC hands it on as
// it is.
func isRedirection(err error) bool {
	e, ok := err.(protocol.Error)
	if !ok {
		return false
	}
	switch e.Code() {
	case "MOVED", "CROSSSLOT", "CLUSTERDOWN":
		return true
	}
	return false
}

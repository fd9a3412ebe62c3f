package server

import (
	"github.com/cachedserver/cached/server/command"
)

// A session submits the commands of a pipeline together, and partitions run their shares
// concurrently. It reads no further command until all are answered. To order a command after the
// earlier ones, the session therefore leaves it for the next submission, at the cost of a round trip.
//
// This file decides which data commands wait in that way. PUBLISH, EXEC, scripts, blocking commands
// and commands that span partitions always wait (checkInflight).

// writeRun records whether all writes of a submission are calls of the same command.
type writeRun struct {
	last  *command.Command
	mixed bool
}

func (r *writeRun) add(cmd *command.Command) {
	if cmd != r.last && cmd.Is(command.Write) {
		r.last, r.mixed = cmd, r.last != nil
	}
}

// continuedBy reports whether cmd continues a bulk load, whose commands need no order among themselves.
func (r *writeRun) continuedBy(cmd *command.Command) bool {
	return cmd == r.last && !r.mixed && cmd.Is(command.BulkLoads)
}

// waitsForOrder reports whether a data command must wait for the calls that l has collected.
func (m *clusterMode) waitsForOrder(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	ordered := s.strictOrder || cmd.Is(command.HandsOff) && !l.begun.writes.continuedBy(cmd)
	return ordered && m.shards.MayOvertake(l.collects, cmd, args, !s.strictOrder) ||
		m.shards.OverwritesRead(l.collects, cmd, args)
}

// needsAtomicity reports whether strict-order makes a transaction of a command that is otherwise
// split by partition. Reads are included, because a split MGET could see the second of two
// consecutive SETs and miss the first. A connection that accepts stale reads keeps them.
func (s clusterSession) needsAtomicity(cmd *command.Command, args [][]byte) bool {
	if !s.strictOrder && !s.onClusterPort && s.remote == nil { // for a forwarded call, the client's node has decided
		return false
	}
	stale := cmd.Is(command.Read) && s.age != command.Newest && s.age != command.ByLease
	return !stale && s.cluster.shards.Scatters(cmd, args)
}

func (srv *Server) adoptStrictOrder() error {
	srv.strictOrder.Store(srv.config.Bool("strict-order"))
	return nil
}

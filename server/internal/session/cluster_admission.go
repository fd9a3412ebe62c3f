package session

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/stats"
)

// Options.Joining is closed until the node is a member of its cluster and has applied the shared settings, users,
// libraries and scripts. A restarted node waits too, because a user may have lost permissions in the meantime.
// Metadata that contains this incarnation of the node also contains all earlier changes.

// AdmitFor is how long pub/sub commands wait for a node that has just started.
const AdmitFor = 10 * time.Second

// checkMember makes a command wait until the node has joined, unless it concerns only the connection or the node.
func (s *session) checkMember(cmd *command.Command) error {
	if s.srv.locals[cmd.ID()].early && !s.needsNodeNumber(cmd) {
		return nil
	}
	if cmd.Group == "pubsub" && !s.batch.InMulti() && s.isStandaloneApplication(cmd) {
		return s.awaitJoining()
	}
	err := s.awaitBarrier(forJoining, s.srv.joining.Wait(s.wake), cmd)
	if err != errWait && (cmd.Name == "MULTI" || cmd.Name == "DISCARD") {
		return nil // after a refused MULTI, pipelined commands could run unqueued
	}
	return err
}

// awaitJoining holds a pub/sub command, which clients do not expect to fail because Redis runs it while loading.
// After AdmitFor it closes the connection, so that the client can try another node.
func (s *session) awaitJoining() error {
	if s.srv.isClosing() || s.is(awaitedJoining) {
		s.conn.CloseAfterFlush()
		return errWait
	}
	s.set(awaitedJoining)
	s.wait.blocking = false
	s.park(forJoining, s.srv.joining.WaitUntilOpen(s.wake).WithTimeout(AdmitFor), stats.Nanotime())
	return errWait
}

// unsure is why a client could not log in: before the cluster's users are known here,
// nobody can say that it is not one of them.
func (srv *Service) unsure(err error) error {
	if srv.joining.Closed() {
		return admin.ErrNotJoined
	}
	return err
}

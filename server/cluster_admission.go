package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/pause"
)

// admission is the time before a node of a cluster is a member of it and all that was
// agreed upon until then (settings, users, libraries, scripts) is in force here. Until
// then it can know neither what a client may do nor what its commands mean: they wait
// with their sessions suspended, as under CLIENT PAUSE, and when that takes long they are
// refused. What tells of the connection or of the node is answered all the time.
//
// A node that comes back has what it knew when it went, and waits as well: a user's
// rights may have been taken away meanwhile. That this incarnation's own entry stands in
// the metadata proves that all from before it is there.
type admission struct {
	joining atomic.Bool

	mu        sync.Mutex
	over      bool           // guarded by mu; nobody waits any more
	suspended pause.WaitList // guarded by mu
}

// admitFor is how long clients wait for a node that has just started, as a rule.
const admitFor = 10 * time.Second

// begin has clients wait, for so long at most.
func (a *admission) begin(patience time.Duration) {
	a.joining.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.suspended.SetTimeout(patience, a.endWaiting)
}

// admit lets everybody go on.
func (a *admission) admit() {
	a.joining.Store(false)
	a.endWaiting()
}

// endWaiting has those who wait look again: they are served, or refused.
func (a *admission) endWaiting() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.over = true
	a.suspended.ResumeAll()
}

func (a *admission) remove(s *session) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.suspended.Remove(pausedSession{s})
}

// park has the session wait with its command unread; false: nobody waits any more.
func (a *admission) park(s *session) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over {
		return false
	}
	s.set(waiting)
	s.conn.Park()
	a.suspended.Add(pausedSession{s})
	return true
}

// checkMember has a command wait until the node is a member of its cluster, and refuses it
// when that takes too long.
func (s *session) checkMember(cmd *command.Command) error {
	a := &s.srv.admission
	switch {
	case s.srv.locals[cmd.ID()].early && !s.needsNodeNumber(cmd):
		return nil
	case a.park(s):
		return errWait
	case cmd.Name == "MULTI" || cmd.Name == "DISCARD": // after a refused MULTI, pipelined commands could run unqueued
	case a.joining.Load():
		return admin.ErrNotJoined
	}
	return nil
}

// unsure is why a client could not log in: before the cluster's users are known here,
// nobody can say that it is not one of them.
func (srv *Server) unsure(err error) error {
	if srv.admission.joining.Load() {
		return admin.ErrNotJoined
	}
	return err
}

// learnMetadata applies new metadata, and admits clients once it contains this incarnation of the node.
func (m *clusterMode) learnMetadata(node *cluster.Node, s *meta.State) {
	m.srv.clusterSetup().AdoptLayout(s)
	m.replicated.Adopt(s)
	m.srv.clients.AdoptNodeNumber(node, s)
	a := &m.srv.admission
	if self := s.Nodes[node.ID()]; a.joining.Load() && self != nil && self.Incarnation == node.Incarnation() {
		a.admit()
		m.replicated.WarnOfReplicas(s)
		m.srv.logger.Info("applied the cluster configuration; serving clients", "version", s.Version)
	}
}

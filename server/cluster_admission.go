package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/acl"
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

// learn puts newer metadata in force, and lets clients in once this start of the node
// stands in it.
func (r *replicatedConfig) learn(node *cluster.Node, s *meta.State) {
	r.adopt(s)
	r.srv.clients.AdoptNodeNumber(node, s)
	a := &r.srv.admission
	if m := s.Nodes[node.ID()]; a.joining.Load() && m != nil && m.Incarnation == node.Incarnation() {
		a.admit()
		r.warnOfCopies(s)
		r.srv.logger.Info("applied the cluster configuration; serving clients", "version", s.Version)
	}
}

// warnOfCopies tells that the cluster keeps another number of copies than this node was told.
func (r *replicatedConfig) warnOfCopies(s *meta.State) {
	if r.replicas != 0 && s.Replicas != 0 && r.replicas != s.Replicas {
		r.srv.logger.Warn("ignoring --replicas because the cluster has a different replica count; change it with CONFIG SET replicas",
			"replicas", r.replicas, "copies", s.Replicas)
	}
}

// closeChanged closes who came, before the node was let in, as a user that is another by
// now: rights that are taken away do not end what a session has by them.
func (srv *Server) closeChanged(before map[*acl.User]string) {
	after := srv.rulesByUser()
	var changed []*acl.User
	for u, rules := range before { // order: all are closed
		if after[u] != rules {
			changed = append(changed, u)
		}
	}
	srv.closeUsers(nil, changed)
}

// rulesByUser is what all users may do now.
func (srv *Server) rulesByUser() map[*acl.User]string {
	list := srv.users.List()
	all := make(map[*acl.User]string, len(list))
	for _, u := range list {
		all[u] = described(u)
	}
	return all
}

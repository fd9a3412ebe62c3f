package session

import (
	"net"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/slots"
)

func clusterCommands() []local { return adminRows(clusteradmin.ClusterCommands(), clusterHandler) }

func nodeCommands() []local { return adminRows(clusteradmin.NodeCommands(), clusterHandler) }

func clusterHandler(s *session) clusteradmin.Handler {
	return clusteradmin.Handler{Cluster: s.srv.clusterAdmin, Conn: clusterAdminConn{s}}
}

// clusterAdminConn implements clusteradmin.Conn.
type clusterAdminConn struct{ s *session }

func (c clusterAdminConn) SeesCluster() bool        { return c.s.mayDiscoverCluster() }
func (c clusterAdminConn) Local() bool              { return c.s.onThisMachine() }
func (c clusterAdminConn) OnClusterPort() bool      { return c.s.caller.OnClusterPort() }
func (c clusterAdminConn) OnReplicaPort() bool      { return c.s.caller.OnReplicaPort() }
func (c clusterAdminConn) Master() cluster.NodeID   { return c.s.master() }
func (c clusterAdminConn) Slots() *slots.View       { return c.s.slotView() }
func (c clusterAdminConn) MayRun(words string) bool { return c.s.mayRun(words) }
func (c clusterAdminConn) SetReadAge(call *engine.Call, age command.Age) {
	clientConn(c).SetReadAge(call, age)
}

func (c clusterAdminConn) NoteChange(kind, text, detail string) {
	c.s.srv.recorder.NoteChange(c.s.actor(), kind, text, detail)
}

func (c clusterAdminConn) OnThisHost() bool {
	local, _, _ := net.SplitHostPort(c.s.conn.LocalAddr())
	remote, _, _ := net.SplitHostPort(c.s.conn.RemoteAddr())
	return c.s.onThisMachine() || local == remote
}

package server

import (
	"context"
	"net"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/slots"
)

func (srv *Server) openClusterAdmin() {
	o := clusteradmin.Options{
		Config: srv.config, Stats: srv.stats, Member: &srv.member,
		Reports: nodeReports{srv}, Shared: clusterSettings{srv},
	}
	srv.mode.configureClusterAdmin(&o)
	srv.clusterAdmin = clusteradmin.New(o)
}

func clusterCommands() []local { return adminRows(clusteradmin.ClusterCommands(), clusterHandler) }

func nodeCommands() []local { return adminRows(clusteradmin.NodeCommands(), clusterHandler) }

func clusterHandler(s *session) clusteradmin.Handler {
	return clusteradmin.Handler{Cluster: s.srv.clusterAdmin, Conn: clusterAdminConn{s}}
}

// Status returns the cluster's status. It returns an error on a standalone node.
func (srv *Server) Status(ctx context.Context) (*cluster.Status, error) {
	switch {
	case !srv.mode.hasCluster():
		return nil, admin.ErrStandalone
	case srv.Node() == nil:
		return cluster.StartingStatus(srv.config.String("cluster-name")), nil
	}
	st := srv.Node().Status(ctx)
	st.Problems = append(st.Problems, srv.mirrors.Problems()...)
	if st.State == "ok" && len(st.Problems) > 0 {
		st.State = "degraded"
	}
	st.Lookups = srv.recorder.RecentLookups()
	return st, nil
}

// nodeReports implements clusteradmin.Reports.
type nodeReports struct{ srv *Server }

func (r nodeReports) History() *activity.History                          { return r.srv.History() }
func (r nodeReports) Activity(may func(string) bool) *activity.Now        { return r.srv.Activity(may) }
func (r nodeReports) Status(ctx context.Context) (*cluster.Status, error) { return r.srv.Status(ctx) }

// clusterSettings implements clusteradmin.SharedConfig and sharedconfig.Admission.
type clusterSettings struct{ srv *Server }

func (c clusterSettings) Joining() bool { return c.srv.joining.Closed() }

func (c clusterSettings) Settings() map[string]string { return c.srv.shared.ClusterSettings() }

func (c clusterSettings) Preview(pairs []string, local bool) (config.Preview, error) {
	return c.srv.shared.Preview(pairs, local)
}

func (c clusterSettings) Save(names []string) error  { return c.srv.shared.Save(names) }
func (c clusterSettings) Stage(pairs []string) error { return c.srv.shared.Stage(pairs) }
func (c clusterSettings) Restart() config.Restart    { return c.srv.shared.Restart() }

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

func (c clusterAdminConn) OnThisHost() bool {
	local, _, _ := net.SplitHostPort(c.s.conn.LocalAddr())
	remote, _, _ := net.SplitHostPort(c.s.conn.RemoteAddr())
	return c.s.onThisMachine() || local == remote
}

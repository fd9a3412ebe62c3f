package server

import (
	"cmp"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/clustersetup"
)

// ResolvePorts makes cfg report the ports that a node with these settings uses. They depend on the data
// directory if a cluster member has closed its unencrypted port. New does this by itself.
func ResolvePorts(cfg *config.Config) { clustersetup.KeepBasePort(cfg) }

func (srv *Server) clusterSetup() *clustersetup.Setup {
	var test *clustersetup.TestNode
	if srv.o.AnyPort {
		test = &clustersetup.TestNode{Dir: srv.o.ClusterDir, Protocol: srv.o.Protocol, Heartbeat: srv.o.Heartbeat}
	}
	return clustersetup.New(srv.config, srv.logger, srv.certs, srv.auth.Users(), test)
}

// clusterOptions connects the configured cluster node to this server's log, keyspace and ports.
func (m *clusterMode) clusterOptions() (cluster.Options, error) {
	srv := m.srv
	o, err := srv.clusterSetup().Options(portOf(cmp.Or(srv.Addr(), srv.AddrTLS())), portOf(srv.AddrCluster()), portOf(srv.AddrReplica()))
	if err != nil {
		return o, err
	}
	o.TLSPort = portOf(srv.AddrTLS())
	o.Machine, o.Partitions, o.Release = m.shards, m.shards.Layout().Count(), Version
	o.Splitter = splitter{m}
	o.Keys, o.OpenBus = srv.encryption.Ring(), srv.openBus
	o.Clock, o.TimeAhead = srv.clock, m.shards.TimeAhead
	o.Vitals, o.Evictions = srv.vitals, srv.ks.PartitionEvictions
	o.Size = func(p int) (bytes, keys int64) { return srv.ks.PartitionBytes(p), int64(srv.ks.PartitionKeys(p)) }
	if srv.o.adjustCluster != nil {
		srv.o.adjustCluster(&o)
	}
	return o, nil
}

// adoptSecrets applies a change of cluster-secret to a running cluster node.
func (srv *Server) adoptSecrets() error {
	if node := srv.Node(); node != nil {
		return node.SetSecrets(clustersetup.Secrets(srv.config)) //nolint:wrapcheck // it is the reply to CONFIG SET
	}
	return nil
}

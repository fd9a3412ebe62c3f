package server

import (
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/slots"
)

// modeInfo describes the node to INFO, ROLE and CLUSTER.
type modeInfo interface {
	// collectInfo adds the cluster's values to the requested sections.
	collectInfo(*info.Snapshot, infoRequest)
	// infoAsksPeers reports whether collectInfo waits for other nodes.
	infoAsksPeers(infoRequest) bool
	// unlockedInfo returns the sections that can be collected without taking a stripe.
	unlockedInfo() info.Sections
	// slotView returns the cluster as Redis Cluster clients see it.
	slotView(slots.Viewer) *slots.View
}

func (*standaloneMode) slotView(slots.Viewer) *slots.View       { return &slots.View{Me: -1} }
func (*standaloneMode) collectInfo(*info.Snapshot, infoRequest) {}
func (*standaloneMode) infoAsksPeers(infoRequest) bool          { return false }
func (*standaloneMode) unlockedInfo() info.Sections {
	return info.SectionServer | info.SectionReplication
}

// unlockedInfo omits Replication, whose offsets come from the partitions.
func (*clusterMode) unlockedInfo() info.Sections { return info.SectionServer }

// infoAsksPeers is true for the key counts, which cover all nodes except on the cluster port.
func (*clusterMode) infoAsksPeers(r infoRequest) bool {
	return r.sections.Has(info.SectionKeyspace) && r.client != nil && !r.client.caller.OnClusterPort()
}

func (m *clusterMode) collectInfo(s *info.Snapshot, r infoRequest) {
	s.ClusterEnabled = r.client == nil || !r.client.seesOneServer()
	if r.sections.Has(info.SectionServer) && r.client != nil && r.client.onStandalonePort() {
		s.Server.RunID = m.sharedRunID()
	}
	if r.sections.Has(info.SectionKeyspace) && r.client != nil {
		s.Keyspace.Databases = m.shards.Databases(m.session(r.client).scope())
	}
	if r.sections.Has(info.SectionPersistence) {
		s.Persistence.WAL = m.srv.config.Bool("appendonly")
	}
	if r.sections.Has(info.SectionReplication) {
		s.Replication.Role = m.roleInfo(r.client)
	}
	if r.sections.Has(info.SectionCluster) && s.ClusterEnabled {
		m.collectCluster(s)
	}
	if r.sections.Has(info.SectionPartitions) {
		s.Partitions = m.partitionInfo()
	}
}

// roleInfo returns the node's role as a client sees it. The HTTP port (a nil client) sees all
// followers, because they are hidden only for Sentinel's sake.
func (m *clusterMode) roleInfo(client *session) *info.ClusterRole {
	role := &info.ClusterRole{}
	role.Applied, role.Behind = m.srv.replication()
	if client == nil {
		role.Replicas = m.followers(role.Behind)
	} else {
		at := client.clusterPlace()
		role.Leader, role.Replicas = at.leader, at.replicas
	}
	return role
}

func (m *clusterMode) collectCluster(s *info.Snapshot) {
	srv, c := m.srv, &s.Cluster
	c.Facts, c.Partitions = m.slotView(slots.Viewer{}).Facts(), m.shards.Layout().Count()
	for p := range c.Partitions {
		if m.shards.Leads(p) {
			c.Led++
		}
	}
	node := srv.Node()
	if node == nil {
		return
	}
	figures := node.Figures()
	c.Node, c.Divergences = &figures, m.shards.Divergences()
	c.Forwarded, c.Received = m.shards.Forwarded()
	c.LeaseReads = m.shards.LeaseReads()
	c.BlockingTransactions = m.blockingTransactions.Load()
	c.ReadLeases = int64(m.shards.ReadLeases())
	c.Hits, c.Misses = srv.recorder.Lookups()
	c.Unserved, _ = srv.outages.Total(s.Time)
}

// partitionInfo describes the partitions that have a replica on this node.
func (m *clusterMode) partitionInfo() (list []info.Partition) {
	node, ks := m.srv.Node(), m.srv.ks
	if node == nil {
		return nil
	}
	all := node.Topology().Partitions
	for p := range min(len(all), ks.Layout().Count()) {
		for _, r := range all[p].Replicas {
			if r.Node == node.ID() {
				list = append(list, info.Partition{
					Number: p, Leader: m.shards.Leads(p),
					Keys: ks.PartitionKeys(p), Bytes: ks.PartitionBytes(p), Evicted: ks.PartitionEvictions(p),
				})
				break
			}
		}
	}
	return list
}

func (*standaloneMode) heldReplyBytes() int64 { return 0 }
func (m *clusterMode) heldReplyBytes() int64  { return m.shards.HeldReplyBytes() }

package server

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/slots"
)

func (m *clusterMode) collectInfo(s *info.Snapshot, r infoRequest) {
	s.ClusterEnabled = r.client == nil || !r.client.SeesOneServer()
	if r.sections.Has(info.SectionServer) && r.client != nil && r.client.OnStandalonePort() {
		s.Server.RunID = m.sharedRunID()
	}
	if r.sections.Has(info.SectionKeyspace) && r.client != nil {
		s.Keyspace.Databases = m.shards.Databases(r.client.Scope())
	}
	if r.sections.Has(info.SectionPersistence) {
		s.Persistence.WAL, s.Persistence.CacheDatabases = m.srv.config.Bool("appendonly"), m.shards.Layout().CacheDatabases()
	}
	if node := m.srv.Node(); node != nil {
		s.Stats.CacheResets = node.Meta().CacheResets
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

// sharedRunID returns the run_id of the one server, or "" before the node has joined. Like that of Redis, it changes
// when a restart may have lost data, because a partition then has a new epoch.
func (m *clusterMode) sharedRunID() string {
	node := m.srv.Node()
	if node == nil || !node.Meta().Born() {
		return ""
	}
	sum := sha256.Sum256(fmt.Append(nil, m.shards.ClusterNumber(), m.shards.Life()))
	return hex.EncodeToString(sum[:20])
}

// roleInfo returns the node's role as a client sees it. The HTTP port (a nil client) sees all
// followers, because they are hidden only for Sentinel's sake.
func (m *clusterMode) roleInfo(client session.InfoClient) *info.ClusterRole {
	role := &info.ClusterRole{}
	role.Applied, role.Behind = m.srv.member.Replication()
	if client == nil {
		role.Replicas = m.followers(role.Behind)
	} else {
		role.Leader, role.Replicas = client.Place()
	}
	return role
}

// followers are the nodes that have copies of what this one leads.
func (m *clusterMode) followers(behind map[cluster.NodeID]cluster.Behind) (list []*slots.Node) {
	view := m.srv.sessions.SlotView()
	for i := range view.Members {
		if _, follows := behind[view.Nodes[i].Name]; follows {
			list = append(list, &view.Nodes[i])
		}
	}
	return list
}

func (m *clusterMode) collectCluster(s *info.Snapshot) {
	srv, c := m.srv, &s.Cluster
	c.Facts, c.Partitions = m.srv.sessions.SlotView().Facts(), m.shards.Layout().Total()
	for p := range m.shards.Layout().All() {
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
	c.BlockingTransactions = srv.sessions.Figures().BlockingTransactions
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
	for p, part := range node.Topology().All() {
		for _, r := range part.Replicas {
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

package server

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/slots"
)

// What ROLE, INFO and HELLO call a node of a cluster depends on the port that is asked.
//
// On the cluster port it is what CLUSTER NODES shows: a master if it leads anything, else
// a replica of the node of whose slots it has the most, and a master's replicas are the
// nodes that call themselves so. On any other port each node takes writes, so each is a
// master without replicas: what looks for a master (health checks, Sentinel) accepts all
// of them and finds nobody to reconfigure.

// followers are the nodes that have copies of what this one leads.
func (srv *Server) followers(behind map[cluster.NodeID]cluster.Behind) (list []*slots.Node) {
	view := srv.slotView()
	for i := range view.Nodes {
		if _, follows := behind[view.Nodes[i].Name]; follows {
			list = append(list, &view.Nodes[i])
		}
	}
	return list
}

// replication counts entries where Redis counts bytes: an offset is how many of them this
// node's copies have applied, all together, and a replica's is less by what it lacks of
// the partitions that are led here. So the difference of the two tells the lag, and
// offsets of several nodes are not to be compared.
func (srv *Server) replication() (applied uint64, behind map[cluster.NodeID]cluster.Behind) {
	if srv.Node() == nil {
		return 0, nil
	}
	return srv.Node().Replication()
}

// clusterRole answers ROLE of a node in a cluster.
func (s *session) clusterRole(c *engine.Call) {
	at := s.srv.clusterPlace(s.onClusterPort)
	applied, behind := s.srv.replication()
	if at.leader != nil {
		c.Out.Array(5)
		c.Out.BulkString("slave")
		c.Out.BulkString(at.leader.Host)
		c.Out.Int(int64(at.leader.Port))
		c.Out.BulkString(map[bool]string{true: "connected", false: "connect"}[at.leader.Up])
		c.Out.Int(int64(applied))
		return
	}
	c.Out.Array(3)
	c.Out.BulkString("master")
	c.Out.Int(int64(applied))
	c.Out.Array(len(at.replicas))
	for _, n := range at.replicas {
		c.Out.Array(3)
		c.Out.BulkString(n.Host)
		c.Out.BulkInt(int64(n.Port))
		c.Out.BulkInt(int64(applied - behind[n.Name].Entries))
	}
}

// clusterPlace is a node's place in its cluster as a port tells it. Without a leader it is
// a master.
type clusterPlace struct {
	leader   *slots.Node
	replicas []*slots.Node
}

// clusterPlace is this node's place; clusterPort: as the cluster port tells it.
func (srv *Server) clusterPlace(clusterPort bool) (at clusterPlace) {
	if !clusterPort {
		return at
	}
	view := srv.slotView()
	if view.Me < 0 {
		return at
	}
	if of := view.Nodes[view.Me].Of; of >= 0 {
		at.leader = &view.Nodes[of]
	}
	for _, i := range view.ReplicasOf(view.Me) {
		at.replicas = append(at.replicas, &view.Nodes[i])
	}
	return at
}

// replicationRole is the node's part in replication, as HELLO tells it.
func (s *session) replicationRole() string {
	if s.srv.isReplica() || s.srv.clusterPlace(s.onClusterPort).leader != nil {
		return "replica"
	}
	return "master"
}

package wire

import (
	"net"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// MetaServer is a node's replica of the meta group: bound to its dir, not to an
// incarnation, since it comes back with all that it promised.
func MetaServer(node meta.NodeID, disk string) group.ServerID {
	return group.ServerID(bus.ServerID(node, disk, 0))
}

// ServerID names a replica in its group's configuration.
func ServerID(r meta.Replica) group.ServerID {
	return group.ServerID(bus.ServerID(r.Node, strconv.FormatUint(r.Lineage, 16), r.Generation))
}

// ServerIDs returns the ServerID of each replica.
func ServerIDs(replicas []meta.Replica) (ids []group.ServerID) {
	for _, r := range replicas {
		ids = append(ids, ServerID(r))
	}
	return ids
}

// ServerOf is the other way; generations are never given twice, so that they
// name a replica alone.
func ServerOf(id group.ServerID) (meta.NodeID, uint64) {
	s := string(id)
	generation, _ := strconv.ParseUint(s[strings.LastIndexByte(s, '.')+1:], 10, 64) //nolint:errcheck // 0 is nobody's
	return bus.NodeOf(raft.ServerID(id)), generation
}

// AddressOf returns a member's bus address, or "" if it has none.
func AddressOf(m *meta.Node) string {
	if m.Host == "" || m.BusPort == 0 {
		return ""
	}
	return net.JoinHostPort(m.Host, strconv.Itoa(m.BusPort))
}

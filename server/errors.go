package server

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
)

// Reasons why a cluster node refuses a setting, or should get no clients.
const (
	errDoorsOfMember = protocol.Error("a cluster node cannot change its address or port at run time: edit the configuration and restart the node. Back up first unless other nodes hold replicas of its data")
	errLogOfMember   = protocol.Error("a cluster node cannot change appendonly at run time: edit the configuration and restart the node. Back up first unless other nodes hold replicas of its data")
	errNotInForce    = protocol.Error("the cluster configuration has not been applied on this node yet")
	errCutOff        = protocol.Error("this node cannot reach a majority of the cluster")
	errLeaving       = protocol.Error("leaving")
)

// errImporting is why a node is not ready while its cluster imports standalone data.
var errImporting = errors.New("the cluster is loading its data")

// errParts tells that the keyspace could not be made in which commands combine keys of several partitions.
func errParts(err error) protocol.Error {
	return protocol.Errorf("ERR cannot create temporary storage for this command: %v", err)
}

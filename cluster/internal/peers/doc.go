// Package peers owns what this node knows about the members: their addresses, gossip, the secret that connections
// prove, and the leader of each partition. It combines them with the metadata and publishes the Topology.
//
// All of it is a hint. Only the metadata proves that a node or a replica is gone.
package peers

// Package placement decides where replicas, metadata votes and leaders belong. Its input is the
// cluster's metadata and what the nodes have reported. Its output is the next steps, each with a
// reason. Package cluster executes them.
//
// The package reads no clock, performs no I/O and starts no goroutines, so its tests run a model
// of a cluster through random histories. ../DESIGN.md explains the rules.
package placement

import "github.com/cachedserver/cached/cluster/meta"

// NodeID identifies a member of the cluster.
type NodeID = meta.NodeID

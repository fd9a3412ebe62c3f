// Package shard makes one keyspace of the partitions that a cluster's nodes lead: it
// is the engine.Log of a node in a cluster, and the cluster.Machine that its groups
// replicate.
//
// The life of a write: Log.Propose encodes the call into the batch of its partition,
// among its session's inflight calls. When the session has no more to say they are submitted:
// each batch goes to the queue of its partition, here or, in one hop, on the node
// that leads it. All batches that have gathered there become one entry. When a
// majority has the entry each replica's machine applies it; on the leader the replies
// go into the batches, and when the last of a session's batches has its replies, the
// session goes on.
//
// What a call does must depend on the entry and on the logical content alone. Calls
// of which that cannot be said (scripts, EXEC with WATCH, SPOP, writes that serve those who
// wait) are speculated on the leader, and their effects are the entry.
//
// Package wire has the formats of entries and batches, package memory admits writes and
// starts evictions, and twophase.go introduces transactions over several partitions.
//
// DESIGN.md tells of the entry, the gate, the reply cache and reads. Which node
// leads what, and how entries reach a majority, is package cluster's; sockets and
// sessions are the server's.
package shard

// Package shard constructs the components that present a cluster's partitions as one keyspace. DESIGN.md lists
// them, and follows a request through them.
package shard

// Package memory keeps the partitions of a cluster node within maxmemory and their prefix quotas.
// It measures the partitions, admits writes, exchanges reports with the other nodes and starts
// evictions. The decisions come from a budget.Planner, whose package explains the protocol.
//
// A node has one [Controller], which has one [Account] per partition. Before the leader queues
// a write, it calls [Account.Admit]. Most writes are paid from the account's credit and take no
// node-wide lock. A write that does not fit waits until [Controller.Run] has made room for it or
// has refused it.
//
// The package knows nothing about commands or the Raft log. Its caller estimates the size of each
// write, and implements [Partition] to describe the queue and to log evictions.
//
// # Lock order
//
// Controller.mu is taken before a partition's [Queue] and before Account.creditMu, which is a leaf
// lock. The holder of Controller.mu never waits for a stripe of the keyspace.
package memory

// Package model checks five Promela models with Spin (make model). Three cover the parts of replication
// that package cluster/group adds to hashicorp/raft:
//
//	commit.pml   the commit fast path        3 replicas, 4 terms, 2 log entries, any number of restarts
//	leases.pml   leader and read leases      3 replicas, one term and its successor, one lease holder,
//	                                         one heartbeat and one lease request in flight, one restart at a
//	                                         time, clock rates that differ by a factor of up to 2
//	reads.pml    reads under a read lease    one term, one lease holder, one key, 3 log entries
//
// Two cover how a leader in package server/shard/replica runs scripts before they commit, and how keys expire:
//
//	execution.pml   one partition, 2 keys, a pipeline of 3 requests, 2 leader changes or reconnections
//	expiry.pml      one key, 6 clock values, 3 entries in flight, any number of leader changes
//
// Each model must have no violation in an exhaustive search within these bounds. It must have one when
// any single rule in its mtype declaration is removed, which shows that the model can detect the fault.
//
// The models are written from the design documents, so they check the design and not the code. They
// leave out membership changes, snapshots, more than three voters, takeovers with two replicas, read
// barriers, WATCH, transactions across partitions and reads of several keys. The tests in cluster/group
// and tests/chaos cover these on the real code.
//
// To print a counterexample as the line numbers of its steps, take WITHOUT from the output of make model:
//
//	spin -a leases.pml && cc -DSAFETY -DBFS -o pan pan.c
//	WITHOUT=4 ./pan && WITHOUT=4 ./pan -r
package model

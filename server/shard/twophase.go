package shard

// Two-phase commit. A transaction whose keys are in several partitions locks each of them with an
// exclusive speculative run (speculate.go), and commits through the partitions' own Raft logs.
// Log.Transact (transact.go) is the entry point. DESIGN.md covers recovery and the invariants.
//
//	1. Begin    The leader of the transaction's home partition becomes its coordinator.
//	2. Join     The leader of each other partition starts a participant, which runs the calls it receives.
//	3. Prepare  Each participant that changed something logs its effects without applying them.
//	4. Decide   The home logs its own effects. Committing that entry commits the transaction.
//	5. Finish   Each prepared partition logs the outcome, and applies or discards its effects.
//
// The protocol:
//
//	twophase_coordinator.go  locks the partitions, routes the calls and decides
//	twophase_participant.go  runs a transaction's calls on the leader of another partition
//	twophase_prepared.go     applies the prepare, decide and finish entries
//	twophase_outcome.go      recovers the outcome if a participant is not told
//	twophase_unlock.go       decides whether a partition without changes may unlock early
//	wire/tx.go               encodes the messages
//
// Commands, reads and memory:
//
//	twophase_call.go      runs one call in one partition
//	twophase_keyspace.go  runs commands such as SCAN and FLUSHDB in every partition
//	twophase_history.go   lets split reads detect a concurrent transaction
//	twophase_usage.go     adds up the memory that a transaction uses in its partitions
//	twophase_transfer.go  moves large values in pieces between two attempts
//	twophase_tags.go      keeps a tagged value from escaping an invalidation when it moves
//
// Optimizations:
//
//	twophase_local*.go    run and group transactions in-process if one node leads their partitions
//	twophase_plan.go      sends the calls that are known in advance with the first message
//	twophase_group.go     commits several transactions together
//	twophase_prefetch.go  answers a script's reads from copies of its small declared keys
//	twophase_deletes.go   defers and batches deletes
//	twophase_pause.go     lets reads of unchanged keys pass a locked partition's gate
//
// The protocol is part of this package because it shares the queue, the gate and the savepoint of a
// partition with other writes. Package multikey splits a command such as RENAME into calls that each
// use one partition, and takes no part in the commit.

// Package fsm is the state machine of a partition: its keys, reply cache, transactions, mirror marks and time. The same
// log gives every [Machine] the same state, also if the entries have the format of an earlier release. The package knows
// entries and batches, but no request, proposal, leader or connection.
//
// # Entry points
//
//	apply a committed entry    Machine.Apply, then Machine.Advance
//	run ahead as the leader    Machine.Speculate, then Speculation.Draft or Speculation.Apply
//	end a speculation          Speculation.Adopt and Speculation.Close, or Speculation.RollBack
//	look up a reply            Speculation.Lookup
//	snapshot                   Machine.Snapshot
//	restore                    Machine.Reset, then Machine.Restore
//
// # The path of a write
//
// INCR has the same result everywhere, so the log holds the command:
//
//  1. replica.Replica.Enqueue admits the request and queues it.
//  2. The leader packs the queued batches into a wire.KindBatches entry, and proposes it.
//  3. Raft commits the entry, and every replica passes it to [Machine.Apply]. That runs each batch, unless the reply cache
//     shows that it is a retry, and caches the answer.
//  4. The leader receives the answers as [Reply] values, and completes its requests.
//
// SPOP or a script could have different results, so the log holds its effects:
//
//  1. The leader shuts its gate against readers, and calls [Machine.Speculate], which takes a savepoint.
//  2. [Speculation.Apply] executes any entries that are still in flight, because the write must see them.
//  3. [Draft.Run] executes the batch, unless [Speculation.Lookup] knows its answer. [Draft.Seal] encodes the effects and
//     the answer as a wire.KindEffects entry, which the leader proposes.
//  4. Followers replay the committed entry in [Machine.Apply]. The leader already has its changes, so it calls
//     [Speculation.Adopt], opens the gate and replies. If the entry is lost, it calls [Speculation.RollBack].
//
// # Concurrency
//
// The caller serializes all calls for one machine, including those of its speculation and draft. These methods of
// Machine are exempt: Advance, Time, EntryVersion, Settled, HasDecided, Observers, HoldsReplies, HeldReplies and AgeReplies.
// Clients read the keyspace directly, so the caller must keep them from uncommitted changes.
package fsm

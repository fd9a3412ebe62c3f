// Package wire defines the binary formats of package shard: the [Entry] that a partition's Raft
// group replicates, the [Batch] of commands that nodes forward and log, and the messages of
// two-phase commit ([TxHead], [TxCall]).
//
// Entries are stored in the WAL, and nodes of different releases exchange all of these formats.
// The encodings and the values of the constants must therefore never change.
//
// In the format descriptions, u8 and u64 are little-endian integers, and numbers without a width
// are unsigned varints. Decoders do not copy, so their results point into the input. Decoders
// that take a pack.Reader report malformed input through its Bad field.
package wire

// Package transfer copies a large value to another partition in pieces, for RENAME and COPY.
//
// A transaction that needs such a value registers it in its Set and rolls back. With no partition locked, Set.Run
// then captures the value on the source's leader, and writes it to a hidden stage in the destination with
// ordinary log entries. The transaction runs again. It asks the source for the changes since the capture, which are
// usually none, and promotes the stage to the destination key with one small effect.
//
// Only that transaction changes what clients see, so two-phase commit makes the command atomic. A capture or
// stage that is lost only causes another transfer, three times at most, and both expire 15 s after their last use.
// A captured key is not evicted. Snapshots and savepoints include stages, so every replica can apply a promotion.
//
// Values are staged from 2 MiB on. If memory is short, the value exists only within the transaction, or an upgrade
// is in progress, the transaction copies the value itself, within cluster-max-write. A feed receives a promotion
// as a RESTORE, and must take a new snapshot above 64 MiB.
//
// Pieces and changes are tree edits (server/value/patch.go), so no code depends on the value's type. The trade-off
// is that the log contains the internal encoding of elements.
package transfer

// Package transfer copies a large value to another partition in pieces, for RENAME and COPY.
//
// A transaction that needs such a value registers it in its Set and rolls back. With no partition locked, Set.Run
// then captures the value on the source's leader, and writes it to a hidden stage in the destination with
// ordinary log entries. The transaction runs again. It asks the source for the changes since the capture, which are
// usually none, and promotes the stage to the destination key with one small effect.
//
// Only that transaction changes what clients see, so two-phase commit makes the command atomic. A capture or
// stage that is lost only causes another transfer, and one that is abandoned expires. See "Large values" in
// server/shard/DESIGN.md.
package transfer

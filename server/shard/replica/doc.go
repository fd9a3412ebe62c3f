// Package replica runs one partition on one node: admission, the queue, proposals, replies, and the gate that hides
// uncommitted changes from readers. The replicated state is an fsm.Machine, and the comment of package fsm follows a write
// through both packages. A replica knows no other partition, no session and no forwarding. DESIGN.md has its invariants.
package replica

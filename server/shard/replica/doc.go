// Package replica runs one partition on one node: its queue, execution, undo, uncommitted keys, reply cache and
// snapshots. It knows no other partition, no session and no forwarding. DESIGN.md has its invariants.
package replica

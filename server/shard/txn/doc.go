// Package txn runs scripts and transactions, with two-phase commit if they use several partitions. It uses replicas
// only through their exported methods. DESIGN.md has the protocol, and coordinator.go has its stages in order.
package txn

// Package reserve accounts for the memory of a node that is not keys and values.
//
// A long-lived owner charges an account in the [Ledger]. A request holds a [Reservation] from the node's
// [Pool]. Both count against maxmemory, so no write can take the memory before its owner releases it.
//
// A reservation grows in one of three ways:
//
//   - [Reservation.Acquire] waits in the pool's queue until eviction has freed the memory. The caller must
//     hold no lock. An event loop uses [Reservation.Request], which calls back instead of blocking.
//   - [Reservation.TryGrow] succeeds only if the memory is available now. After a failure, the caller
//     releases its locks, calls Acquire and starts again.
//   - [Reservation.Grow] always succeeds. The part that is not available becomes an overdraft.
//
// server/MEMORY.md describes how each kind of request uses them.
package reserve

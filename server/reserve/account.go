package reserve

import "sync/atomic"

// Class identifies an owner of memory other than the keys and values.
type Class uint8

// The classes. Requests belongs to the Pool, and all others are long-lived.
const (
	Requests    Class = iota // reservations
	Clients                  // input and output buffers, queued transactions and subscriptions
	Tracking                 // the tables for client-side caching
	Feeds                    // backlogs of change feeds and Redis replicas
	Snapshots                // old values that a snapshot, a backup or a rollback still needs
	Pinned                   // deleted values that are still being sent
	Compression              // dictionaries and samples
	Heap                     // the rest of the Go heap

	numClasses
)

// Ledger has one account for each class. The zero value is ready to use, and it is safe for concurrent use.
type Ledger struct {
	total    atomic.Int64
	accounts [numClasses]atomic.Int64
}

// Charge adds delta bytes to the account of a class.
func (l *Ledger) Charge(c Class, delta int64) {
	l.accounts[c].Add(delta)
	l.total.Add(delta)
}

// Balance returns the bytes that are charged to a class.
func (l *Ledger) Balance(c Class) int64 { return l.accounts[c].Load() }

// Total returns the bytes that are charged to all classes.
func (l *Ledger) Total() int64 { return l.total.Load() }

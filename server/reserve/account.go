package reserve

import "sync/atomic"

// Class identifies an owner of memory other than the keys and values.
type Class uint8

// The classes. Requests belongs to the Pool, and all others are long-lived.
const (
	Requests    Class = iota // reservations
	Clients                  // input and output buffers, queued transactions and subscriptions
	TLS                      // state, buffers and goroutine stacks of TLS connections; charged as Heap
	Tracking                 // the tables for client-side caching
	Feeds                    // backlogs of change feeds and Redis replicas
	Snapshots                // old values that a snapshot, a backup or a rollback still needs
	Resyncs                  // old values that the resync of a replica still needs; charged as Snapshots
	RaftLogs                 // entries of the Raft logs; charged as Heap
	Pinned                   // deleted values that are still being sent
	Compression              // dictionaries and samples
	Advisor                  // the simulations that predict hit ratios; charged as Heap
	Replies                  // replies that replicas hold for a retry; charged as Heap
	FreeBuffers              // buffers that are kept for reuse; charged as Heap
	Removals                 // the records of removed keys; charged as Heap
	Heap                     // the rest of the Go heap

	numClasses
)

var classNames = [numClasses]string{
	Requests: "requests", Clients: "clients", TLS: "tls", Tracking: "tracking", Feeds: "feeds", Snapshots: "snapshots",
	Resyncs: "resyncs", RaftLogs: "raft_logs", Pinned: "pinned", Compression: "compression", Advisor: "advisor", Heap: "heap",
	Replies: "replies", FreeBuffers: "free_buffers", Removals: "removals",
}

// String returns the name of the class in INFO and in metrics.
func (c Class) String() string { return classNames[c] }

// Balances holds bytes by Class.
type Balances [numClasses]int64

// Total returns the sum of all classes.
func (b *Balances) Total() (bytes int64) {
	for _, n := range b {
		bytes += n
	}
	return bytes
}

// Attribute moves the given parts of one class to the classes that own them. This names the owners of
// memory that is only measured as a whole, at no cost to them. If the parts exceed the balance, they
// shrink in proportion, so the total never changes.
func (b *Balances) Attribute(from Class, parts Balances) {
	scale := min(1, float64(max(b[from], 0))/float64(max(parts.Total(), 1)))
	for c, n := range parts {
		n = int64(float64(n) * scale)
		b[c] += n
		b[from] -= n
	}
}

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

// Balances returns the balances of all classes.
func (l *Ledger) Balances() (b Balances) {
	for c := range b {
		b[c] = l.accounts[c].Load()
	}
	return b
}

// Total returns the bytes that are charged to all classes.
func (l *Ledger) Total() int64 { return l.total.Load() }

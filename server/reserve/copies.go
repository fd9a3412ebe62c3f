package reserve

import "math/bits"

// Route is the set of steps that copy the data of a request.
type Route uint8

// Each step makes one copy.
const (
	Logged    Route = 1 << iota // into a log entry
	Sent                        // into a message for another node
	Persisted                   // by the WAL, or by a snapshot
	Detached                    // out of the connection's buffers
	Appended                    // by a buffer that grows in steps
	Computed                    // into a result that is derived from it
	Stored                      // into the keyspace

	// Replicated is the route of data that a transaction writes in a cluster.
	Replicated = Logged | Sent | Stored
)

// Copies returns the number of copies that the route makes.
func (r Route) Copies() int64 { return int64(bits.OnesCount8(uint8(r))) }

// Estimate returns the memory to reserve for the copies of size bytes. The copies rarely all exist at
// the same time, so those after the first count only up to the Eviction share.
func Estimate(size int64, route Route, maxMemory int64) int64 {
	return min(route.Copies()*size, size+Eviction.Of(maxMemory))
}

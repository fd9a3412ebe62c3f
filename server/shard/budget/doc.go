// Package budget decides, for one node of a cluster, which writes fit into memory and which
// partition evicts next. It is a state machine without locks, clocks or I/O. Package memory
// measures the partitions, carries the reports and starts the evictions.
//
// # Accounting
//
// A follower cannot refuse a committed entry, so a leader must know before it proposes a write
// that every replica has room for it. All replicas of a partition have the same size, which
// splits the question into two parts that do not depend on replication lag:
//
//	capacity(node)   the dataset that fits into its maxmemory      reported by the node
//	size(partition)  stored bytes + admitted writes - victims      reported by the leader
//
//	room(node) = capacity(node) - the sizes of the partitions that it stores
//
// Sizes count uncompressed bytes. Each node also reports what value compression saves in its own
// replicas, which adds to its capacity; see [Savings].
//
// A prefix quota is the same calculation over the bytes of one prefix. Both are a limit. So is a small [Disk],
// if a majority of a partition's replicas have one.
//
// # Eviction
//
// Leaders also report the coldness of each partition's next victim. When the room of a limit
// falls below its reserve, every leader looks for the coldest partition under that limit. They
// see the same reports, so they find the same partition. Its leader evicts one step and reports
// immediately, which passes the turn on. If that leader does not act, the others skip it.
// Turns can overlap while reports are in flight, so the leaders share the room above a floor; see overlap.go.
//
// # Admission
//
// A leader admits a write immediately if there would still be room after every other leader
// had admitted as much. Other writes wait. The leader announces the oldest of them in its
// report, the other leaders set that room aside and evict for it, and the write is admitted
// after they have acknowledged the report. Announced writes are served oldest first, so two
// large writes never count on the same room. A write is refused only after the same
// acknowledgement, so that a deletion in another leader's partition is taken into account.
package budget

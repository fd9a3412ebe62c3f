// Package store is the keyspace: entries by key and database, their expiry and
// eviction, and the count of memory.
//
// One GET: DB.LockKey hashes the key and locks its stripe; DB.Get finds the
// handle in the index of (stripe, database), the address in the heap's handle
// table, compares the key, marks the access in the entry and in the policy, and
// returns a Value that points at the entry's bytes; the caller copies what it
// wants and unlocks. One SET: the same way to the entry, which is overwritten in
// its block if it fits or given another block under the same handle; then the
// timer wheel, the policy and the counters are told.
//
// Promises: entries lie off Go's heap; no call on one key allocates Go memory;
// background steps hold a lock well below a millisecond; SCAN goes in hash
// order and never misses a key that was there throughout; what is freed is
// credited at once.
//
// It leaves to others: when to evict and expire (the engine calls Over, Evict,
// ExpireStep, Maintain), what commands mean, time (it comes with Begin) and
// randomness (seeds come with the call).
//
// # The way of a key
//
//	hash of the key (64 bits, secret seed)
//	  top k bits ............. stripe: mutex, heap, indexes, wheel, policy, counters
//	  next 32 bits ........... fragment: the order of keys in the stripe
//	                            |
//	  index of (stripe, database)                    one per database, from its first write on
//	  dir[top d bits] --> segment: fragment|handle, fragment|handle, ...     sorted
//	                            |
//	  handle table              handle --> address: page number, unit in page    4 B a key
//	                            |
//	  page   [hdr|entry][hdr|entry][ free ][hdr|segment][hdr|chunk] ...          64 KiB
//	                            |
//	  run of the arena          values above a quarter page, in system pages
//
// Index, policy, timer wheel, pins and collections hold handles only; the handle table alone knows
// addresses. So a block moves by one store.
//
// Layouts are drawn in heap/heap.go, entry.go, indexsegment.go and chunk.go. A key of 20 and a value of 64 bytes
// take 96 in the page, 5.6 in the index, 4 in the handle table, 7 in the policy (adaptive), 1 to 2 % of
// holes.
//
// # Decisions and their price
//
//   - Blocks with best fit, not size classes. 4-byte steps, bins by length with a bitmap, split, merged with
//     both neighbours at once. Any hole serves any length that fits. Price: some 100 ns more an allocation
//     than a slab's pop.
//   - Compaction by handle. The emptiest page but the newest is emptied into the holes of others: 50 us at
//     most under the lock. Idle: above an eighth of holes (Maintain). When resident memory is near maxmemory:
//     above a 40th, and whoever takes a page or a run pays with a page's move first. Price: about a move for
//     every two or three writes while sizes drift.
//   - Pages come and go in bulk. On Linux a heap of more than 8 pages has a new one resident in one step
//     (MADV_POPULATE_WRITE: half of what 16 page faults cost), and what a partition leaves behind goes back
//     64 pages a call (process_madvise).
//   - The index is sorted by hash (index.go). It has no gaps at any count, and SCAN needs no
//     sorting: cursor = stripe and fragment, less than 2^40. A key that is there throughout is seen exactly
//     once; keys of one fragment travel together. Price: an insertion moves about 0.5 KiB.
//   - Runs for large values. A gigabyte of address space at a time, free runs merged; only touched pages are
//     counted, so that APPEND can reserve as much again for nothing. Above 1 MiB freed runs go back to the
//     system in steps.
//   - Freed runs of up to 2 MiB stay resident for the next values (reuse.go), in memory that is otherwise free.
//     A reused run is overwritten or cleared. Price: up to 4 MiB of RSS within maxmemory, for 2 s after a write.
//   - A long string is received into a run (buffer.go), which its entry takes over.
//   - Pins count on runs, in a table that is asked only if the run's shared bit is set. A pinned run is
//     never written: writers copy. If its entry goes, its bytes are counted as external until the last
//     Release.
//   - Timer wheel through the entries: 16 bytes a TTL, millisecond slots, bounded steps. Reads judge expiry
//     by the clock of the call and never delete.
//   - Flush swaps the stripe's heap for a new one if no other database lives in it; otherwise the index is
//     retired and emptied in steps.
//   - One budget. Evict asks the stripe that was coldest when last asked; accesses only make victims warmer,
//     so what is remembered bounds from above.
//   - Two counts. dataset = sum of (32 + key + value + 16 if TTL + chunks), the same on every replica. used
//     = live blocks + runs + handle tables + directories + policies, compared with maxmemory less a 40th for
//     holes. Evictions are credited at once in both; holes are in neither, so that they cannot cause
//     evictions.
//   - Items of collections: while a view has some open, nothing moves but what is resized itself; pages are
//     taken instead, and compaction catches up later.
//   - RENAME and MOVE of a value in a run hand the run over; chunks change hands within a stripe, and their
//     pages between stripes (relocate.go). Between partitions, a value is read from a capture (capture.go)
//     and written to a stage (stage.go).
//   - A change of policy is made in steps of 128 entries a stripe, in the old policy's order; until a stripe
//     is through, both policies serve it, each its own entries (repolicy.go).
//   - Prefixes with a quota or policy have an instance of a policy in each stripe with dense slots of its
//     own, since policies keep columns as long as their highest slot: 8 bytes an entry. Over the quota the
//     coldest entry of all the instances (group.go) goes. A change re-sorts a stripe's entries in one step
//     under the lock (stripeprefix.go): 0.1 s a million.
//   - No huge pages: no gain was measured, and one live block keeps 2 MiB.
//   - Prefetch (prefetch.go): each step of the look-up is done for several keys, so that their waits for
//     memory overlap: 190 ns a GET instead of 320. So it is for the keys of a pipeline or of one command, for
//     the elements of a large collection, and for the entries that a scan or a snapshot comes to next.
//   - Stripes: one below 64 MB (32 KiB pages), one more per 32 MB in powers of two, up to 8 x GOMAXPROCS (at
//     least 16). Fixed at Open; at most 2^28 blocks per stripe.
//   - Stripes of partitions (partition.go): one each from 16 partitions on, 64 in all where there are fewer,
//     so that one partition is not one lock. The hash chooses among a partition's stripes, so
//     that keys of one tag are spread, too. The number is constant, for cursors and access samples name
//     stripes. Price: a mark of a whole partition takes 64 locks: some microseconds.
//   - The hash is Go's own fallback hash with a seed of ours: maphash takes no seed, and replicas must agree
//     on the order.
//   - unsafe is in heap/unsafe.go only. Little-endian machines.
//
// # Snapshots
//
// Snapshot marks an instant under all locks (20 us with 16 stripes of 200,000 keys) and is read while writes
// go on. Each stripe gets a set of handles, a bit each: in it are blocks newer than the mark, and those that
// the snapshot has. The reader walks in SCAN order, 64 entries or 64 KiB a step. Whoever changes or frees a
// block that is not in the set has it kept first:
//
//   - small: copied: its length, once
//   - string in a run: pinned: a table entry; in-place writers copy, as with any pin
//   - collection in chunks: its tree headers now, each chunk when it is first written: some KiB a
//     change
//   - collection that is deleted: its chunks wait for the reader: nothing
//   - whole heap, flushed: left to the snapshot: nothing
//
// write, drop, edit, Expire, transfer, Item (for writers) and expireFields call preserve; snapshotGuard is
// the memory of an item whose chunks are wanted; heap.Marks marks handles that are given out again. What is
// kept is charged to the node, read before the walk goes on, and bounded (docs/operate/persistence.md).
//
// A savepoint (savepoint.go) is a snapshot that takes back what was done since its instant: what a leader
// had run ahead. It has marks of its own, so it can begin while a snapshot is read. It keeps only the written
// pages of a long string (patch.go), and restores values in place (rollback.go).
//
// # Compression
//
// A compressed string (compressed.go) is another representation of the same entry. Its charge stays that of the
// plain value, so partition sizes and quotas agree between replicas. Each stripe counts its saved bytes separately,
// and the node's sums, which maxmemory limits, exclude them. Snapshots keep values compressed until Next returns them.
//
// CompressStep (compresssweep.go) encodes in the background with no stripe locked, and expands hot values
// (compresshot.go). Loading and replay encode each value right after they unlock (compresspending.go). Writes far
// above the limit encode under the lock (compression.go).
// A dictionary (dictionary.go) lives as long as a value refers to it.
//
// # Figures
//
// A GET of a random key among 1 M takes 320 ns of processor time, a SET in place 400 ns; no allocations. The
// longest step under a lock is 0.2 ms.
package store

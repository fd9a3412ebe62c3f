// Package wal keeps the Raft logs, terms and votes of all groups of a node in
// one log of segments, so that entries of many groups share one write and one
// fsync, and the groups' snapshots in files beside it.
//
// One entry's life: Store.StoreLogs appends a record to the last segment and
// waits until a sync, its own or somebody else's, covers it; the group deletes
// it when a snapshot holds it; when little in the oldest segment is alive, that
// little is appended anew and the file removed.
//
// It promises that what StoreLogs (Sync Always) and Set and SetUint64 (in every
// mode) returned from survives the end of the process and of the machine; that
// an end in the middle of a write costs that write alone; and that damage
// elsewhere is an error at Open, never a silently shorter log. It leaves
// to others: what entries mean, and which replicas a node has (cluster).
//
// # Why one log
//
// A log a group means an fsync a group. Here whoever comes while an fsync runs waits for the next one, which
// one of them does for all, as soon as no other goroutine is about to write: 0.6 ms alone, 0.2 ms an entry
// with 16 groups, 6 us in the best case with 64 (2 cores, a virtual disk).
//
// Writes are system calls that the runtime knows of. Raw ones would save an eighth of the processor time of a
// replicated SET with appendfsync everysec, but a disk that hangs would then stop the next garbage collection,
// and with it the whole node.
//
// # Form
//
// Segments of 64 MiB, each a header and records with a CRC-32C over length and body (record.go draws them).
// Records of all groups lie mixed in the order of writing. Where each entry lies is kept in memory (about 7 bytes
// an entry); groups keep their newest entries in memory anyway, so files are read at start and by replicas
// that lag.
//
// # What is safe when
//
// Term and vote: always, before Set returns. Entries: by Sync. A sync covers the last segment, and the one
// before it until that has been synced once.
//
// # Rotation
//
// With appendfsync always, a segment is synced before the next is begun. In the other modes, a background
// goroutine creates the next segment and syncs the previous one, while appends continue (rotate.go). The first
// record of the new segment holds the length of the previous one, so that Open detects a gap after a power loss.
// Releases up to 0.7.0 ignore that record.
//
// # Reserved place
//
// With appendfsync always zeros (reserve.go) stand behind the last record, 256 KiB at a time, and records
// take their place, so that a sync changes neither the file's length nor where its blocks are: 1.3 to 1.6
// times the writes on ext4. fallocate alone brings two thirds of that, for its blocks are noted as written
// by the same journal. Price: short records are written twice, and where the log ends is told from records.
//
// On a full disk that returns no freed blocks, an allocated file becomes the last segment (extend.go).
//
// # When the disk fails
//
// A failed write costs that write only: what stands of it is cut off before the next one. A failed sync is
// reported by the system once, and what it should have brought to the disk may be forgotten then, so those
// bytes are kept in memory and written again before anything else is written or acknowledged. A value whose
// sync failed is synced before anybody is told of it. If no new segment can be made, the last one grows
// beyond its size; a segment at the end without records is removed at Open. Price: a sync that fails again
// and again holds up to a second's writes in memory. After a restart of the process in that state, Open
// believes what it can read.
//
// # The end of the last segment
//
// It may be a record that was not written whole: that is cut off, with a warning that says where and how much.
// What looks like damage instead is an error at Open, for a shorter log would break a promise to the group's
// quorum: a bad record with good ones behind it and no unwritten (zero) sector in it, anything wrong in an
// earlier segment, a missing segment, a gap in a group's entries. Price: a power loss may leave the same
// within what was never synced; then the node comes back as a new replica.
//
// # Compaction
//
// Only the oldest segment may go, since later ones hold the deletions of what lies in it. When less than
// half of it is alive, what lives is appended anew, synced, and the file removed. A copy is made in one step
// with the check that the record still lives. Open takes entries in any order, since copies lie behind later
// entries. When more than half of the whole log is dead (beyond two segments), even an oldest segment that
// is alive is moved, so bytes on disk stay within twice what is alive plus two segments.
//
// # Snapshots
//
// They are files in a directory a replica: written under a temporary name in steps (package writeback), synced, renamed,
// the directory synced, the older removed. One that ends after a newer one is thrown away. A damaged one is an error, not absence.
//
// # Encryption
//
// By package atrest each record is sealed at its place, with a new random nonce, under the same length and
// sum as in the clear: torn ends and damage are told apart as before, without the key. A place is known only
// when the record is written, so sealing happens under the log's lock. Price: 28 bytes a record, and about a
// microsecond. When the first key changes, the next write begins a segment, and older ones are moved like
// those that are mostly dead (Renew).
//
// # Tests of faults
//
// All files are reached through FS. Package simdisk is one in memory that fails at its n-th change;
// faults_test.go runs one history for every n and each kind of fault. The simulations of package group and
// tests/chaos run on such disks, too.
package wal

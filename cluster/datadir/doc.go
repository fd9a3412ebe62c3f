// Package datadir manages the data directory of a cluster node: its identity, the store and
// snapshots of the metadata group, and the small files that describe the WAL and the peers.
//
// The files refer to each other, so that LoadIdentity detects a file that is missing, corrupt,
// outdated or from another node before the node serves any request:
//
//	node.json      the disk ID, the lineage, and the last incarnation that opened the other files
//	meta.db        the same disk ID and incarnation
//	wal/lineage    the same lineage
//	wal/log        the same incarnation; its segments reach at least as far as written.json records
//	written.json   how far meta.db and the WAL had been written
//	peers.json     the addresses of the other nodes, used as hints
//
// A file that the system refuses to read or write is not inconsistent (Refused): the startup fails.
// An inconsistent file is never deleted at startup. It is moved aside (MoveAside), and one warning
// is logged. A node that lost its metadata or its WAL resyncs as a new replica. A node that lost its
// identity never bootstraps a cluster.
//
// Package cluster checks and opens the WAL itself, manages saved replicas, and deletes the files
// that were moved aside once the cluster has their contents again.
package datadir

// Package replicas owns this node's replicas of partitions: their Raft groups, the WAL, the files saved at a shutdown
// and the node lease. It opens and closes replicas as the metadata says, executes the controller's orders, and takes
// the local steps of a split or a move.
//
// The server calls the methods in partition.go and readlease.go for each command. They use no interface and take no
// lock of this package.
package replicas

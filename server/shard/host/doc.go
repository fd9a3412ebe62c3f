// Package host holds what all parts of a cluster node share: the cluster connection, timeouts, background tasks, the
// leaders of the partitions and the rounds of group commit. It knows no replica.
package host

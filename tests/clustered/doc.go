// Package clustered tests what clients see of a cluster: routing, transactions across partitions, ordering,
// the cluster port, Pub/Sub, near caches, leases, metrics and failover. A check that leaves the
// cluster unchanged belongs in TestThreeNodes, which starts one cluster for all of them.
package clustered

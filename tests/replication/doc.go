// Package replication tests copying data between deployments: Redis replication in both directions,
// the change feeds of a cluster, and mirrors between clusters.
package replication

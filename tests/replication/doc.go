// Package replication tests copying data between deployments: Redis replication in both directions, and
// mirrors between clusters.
package replication

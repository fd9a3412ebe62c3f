// Package machine presents the replicas of a node to the cluster as one state machine, and schedules their expiration
// and eviction.
package machine

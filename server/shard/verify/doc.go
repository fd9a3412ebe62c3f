// Package verify compares the replicas of each partition, and resyncs a replica that differs from the majority.
package verify

// Package localread serves reads from the replicas on this node, if they can prove that they are recent enough.
package localread

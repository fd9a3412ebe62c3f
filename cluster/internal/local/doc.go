// Package local owns what all components share during one run of a node: its options, identity and bus, whether it is
// starting or draining, its goroutines, and the channels that wake the reconcile loop and the report loop.
//
// It knows nothing about other nodes.
package local

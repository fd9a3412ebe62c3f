// Package quorum counts voters. It tells whether a group can commit with some of its nodes, and whether a node may
// leave. It has no state.
package quorum

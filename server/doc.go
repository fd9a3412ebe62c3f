// Package server assembles a node from its components, and starts and stops them. The components are the packages
// under server and server/internal. Each owns its state, and none holds the [Server].
//
// Package server/internal/session serves the clients. To follow a command, start there. To see what a node is made
// of, start with server.go, which constructs the components in order.
//
// The first word of a file's name says what it is about:
//
//	wire_      constructs the components of one subject, and supplies what they need from the node
//	mode_      what a standalone node and a cluster node do differently
//	cluster    assembles the parts that only a cluster node has
//	config     applies settings at startup and when they change
//	info       collects the node's statistics
//	persist    opens and loads the node's files
package server

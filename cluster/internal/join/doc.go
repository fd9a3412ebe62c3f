// Package join makes this node a member of a cluster. It owns the discovery of other nodes, the bootstrap vote and the
// import of standalone data. On the metadata leader, it also admits other nodes.
package join

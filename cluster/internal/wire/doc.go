// Package wire defines what several components send between nodes: the kinds of requests, reports, orders, errors and
// the names of Raft servers. It has no state.
//
// Nodes of different releases exchange these messages, so their encodings must stay compatible.
package wire

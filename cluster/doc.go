// Package cluster is one node of a cluster: it joins or begins one, keeps its
// identity, carries a Raft group for each partition that the meta group assigns
// to it, and brings replicas to where the ring wants them, one safe step at a
// time.
//
// The life of one write: Propose hands an entry to the group of its partition;
// a majority has it; each replica's Machine applies it; the proposer's done is
// called. The life of one read: Readable, read, LeaseHolds - or Barrier first.
//
// Node assembles, starts and stops the components under internal, which own the
// state; DESIGN.md lists them. It keeps what spans them all: readiness, reports,
// draining and recovery.
//
// What entries mean, how clients' commands become entries and how replies find
// their way back is left to the Machine and to those who propose.
package cluster

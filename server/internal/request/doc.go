// Package request holds a client's request from its first byte until it has run.
//
// A [ReadAhead] parses a pipeline some commands at a time, and prefetches their keys. A [Spooled] request waits in a
// temporary file while it may be too large for memory. [Copies] keep the arguments of a [Call] that outlives the
// input buffer. The functions in kinds.go classify commands and encoded replies for the later packages.
//
// The package knows no session and no node. Package session decides when a request is read, spooled or copied.
package request

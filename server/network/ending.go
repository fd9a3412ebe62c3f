package network

import "sync/atomic"

// ending records whether a connection has ended, and how. It is one word, because a second would move Conn into
// the allocator's next size class. The first cause stays.
type ending struct{ cause atomic.Uint32 }

const (
	notEnded = iota
	endedByClose
	endedByKill
)

// Load reports whether the connection has ended.
func (e *ending) Load() bool { return e.cause.Load() != notEnded }

// end records a cause, and reports whether it is the first.
func (e *ending) end(cause uint32) bool { return e.cause.CompareAndSwap(notEnded, cause) }

func (e *ending) killed() bool { return e.cause.Load() == endedByKill }

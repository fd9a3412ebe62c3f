package clients

import (
	"sync/atomic"
)

// Settings are the options that a client sets for its own connection. They take four bytes, because
// every session contains them. The zero value holds the defaults.
//
// Only the connection's own commands change them, but any goroutine may read them.
type Settings struct{ bits atomic.Uint32 }

const (
	noEvict uint32 = 1 << iota
	noTouch
	replyOff
	replySkip     // the reply of the current command is dropped
	replySkipNext // the reply of the next command will be dropped
	movesOn       // the client wants maintenance notifications; see moving.go
	movesByIP     // it accepts an IP address in them
	movesByName   // it accepts a host name in them
	movesExternal // it reported that it is outside the nodes' network
)

func (s *Settings) has(bits uint32) bool { return s.bits.Load()&bits != 0 }

func (s *Settings) set(bits uint32, on bool) {
	if on {
		s.bits.Or(bits)
	} else {
		s.bits.And(^bits)
	}
}

// Reset restores the defaults.
func (s *Settings) Reset() { s.bits.Store(0) }

// NoEvict reports whether the connection is exempt from client eviction.
func (s *Settings) NoEvict() bool { return s.has(noEvict) }

// NoTouch reports whether the connection's reads leave the recency of keys unchanged.
func (s *Settings) NoTouch() bool { return s.bits.Load()&noTouch != 0 }

// SetNoTouch sets the option that NoTouch reports.
func (s *Settings) SetNoTouch(on bool) { s.set(noTouch, on) }

// MayMute reports whether CLIENT REPLY OFF or SKIP is in effect. If so, the caller must call Mute.
// It runs for every command. It does not call has, which would make its caller too costly to inline.
func (s *Settings) MayMute() bool { return s.bits.Load()&(replyOff|replySkip|replySkipNext) != 0 }

// MuteAgain makes Mute drop the reply of a muted command that is being repeated.
func (s *Settings) MuteAgain() { s.set(replySkip, true) }

// Mute reports whether the current command's reply must be dropped. Call it once per command,
// because it advances CLIENT REPLY SKIP.
func (s *Settings) Mute() bool {
	muted, next := s.has(replyOff|replySkip), s.has(replySkipNext)
	s.set(replySkipNext, false)
	s.set(replySkip, next)
	return muted
}

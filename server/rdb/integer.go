package rdb

import "github.com/cachedserver/cached/protocol"

// maxIntegerLen is the length of the smallest int64 in decimal.
const maxIntegerLen = 20

// IsInteger reports whether the value of the current entry is a string that holds an integer.
// It consumes nothing, and returns false once the value has been read.
func (r *Reader) IsInteger() bool {
	return r.pending && r.entry.Lease == nil && r.in.atInteger(r.entry.Type)
}

// IsInteger reports whether the value is a string that holds an integer.
func (p Payload) IsInteger() bool {
	in := input{rest: p.Body[1:]}
	return in.atInteger(p.Type())
}

// atInteger reports whether the next value, which has the type t, is an integer.
func (in *input) atInteger(t Type) bool {
	if t != typeString {
		return false
	}

	head := in.peek(1)
	switch {
	case head == nil:
		return false
	case head[0] > maxIntegerLen:
		return head[0] == formInt8 || head[0] == formInt16 || head[0] == formInt32
	}

	// An integer of more than 32 bits is stored as text.
	text := in.peek(1 + int(head[0]))
	if text == nil {
		return false
	}
	_, ok := protocol.ParseInt(text[1:])
	return ok
}

// peek returns the next n bytes without taking them, or nil if there are fewer.
func (in *input) peek(n int) []byte {
	next := in.rest
	if in.r != nil {
		next, _ = in.source(n).Peek(n) // the error recurs when the bytes are taken
	}
	if len(next) < n {
		return nil
	}
	return next[:n]
}

package command

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol"
)

// Removals counts the keys that calls ask to remove or to overwrite as a whole. The keys may not exist.
type Removals struct {
	Removed, Replaced int64

	stores bool // a call has added data
}

// Add counts a call.
func (r *Removals) Add(cmd *Command, args [][]byte) {
	switch {
	case !cmd.Is(Removes):
		r.stores = r.stores || cmd.Is(DenyOOM)
	case cmd.DeletesKeys():
		r.Removed += int64(len(args) - 1)
	case cmd.Keys[0].Flags&Delete != 0:
		r.Removed++
	case cmd.Keys[0].Flags&OW != 0:
		if slices.ContainsFunc(args[4:], func(option []byte) bool { return bytes.EqualFold(option, []byte("REPLACE")) }) {
			r.Replaced++
		}
	default: // it sets a TTL
		if ttl, ok := protocol.ParseInt(args[2]); ok && ttl <= 1 {
			r.Removed++
		}
	}
}

// IsCleanup reports whether the calls remove keys and store nothing else. A transaction that finishes a job deletes its
// key too, but also records the result or fetches the next job.
func (r *Removals) IsCleanup() bool { return r.Removed+r.Replaced > 0 && !r.stores }

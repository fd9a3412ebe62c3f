package command

import (
	"bytes"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// RemovesByTTL reports whether the command is EXPIRE or one of its variants, whose keys may leave by expiring.
func (c *Command) RemovesByTTL() bool { return c.Is(Removes) && c.Keys[0].Flags&(Delete|OW) == 0 }

// Removals returns how many keys a call asks to remove, and to replace with serialized values. The keys may not exist.
// A TTL of at most a second counts as a removal. now is in ms.
func (c *Command) Removals(args [][]byte, now int64) (removed, replaced int) {
	switch {
	case !c.Is(Removes):
		return 0, 0
	case c.DeletesKeys():
		return len(args) - 1, 0
	case c.Keys[0].Flags&Delete != 0:
		return 1, 0
	case c.Keys[0].Flags&OW != 0:
		if slices.ContainsFunc(args[4:], func(option []byte) bool { return bytes.EqualFold(option, []byte("REPLACE")) }) {
			return 0, 1
		}
		return 0, 0
	}

	// The others are EXPIRE and its variants.
	latest := int64(1000)
	if strings.HasSuffix(c.Name, "AT") {
		latest += now
	}
	if c.Name[0] != 'P' {
		latest /= 1000
	}
	if at, ok := protocol.ParseInt(args[2]); ok && at <= latest {
		return 1, 0
	}
	return 0, 0
}

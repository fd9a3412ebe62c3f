package engine

import (
	"encoding/binary"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
)

// Effects do not show which keys a call has changed: they may name keys that stay the same, and a
// DEL of an absent key has none. The leader therefore appends each call's list of changes to its
// effects, as a command with an empty name, which no client can send:
//
//	"" (flags u8 | database, key)*

const (
	changeCreated = 1 << iota
	changeFill
	changeTTLOnly
	changeEnds
	_ // set in stored logs, and ignored
)

// ListChanges makes all calls from now on list their changes to the wanted keys; see
// [command.Call.Changed]. wanted is called with stripes locked.
func (e *Engine) ListChanges(wanted func(key []byte) bool) { e.listed.Store(&wanted) }

func (e *Engine) listedKeys() func(key []byte) bool {
	if wanted := e.listed.Load(); wanted != nil {
		return *wanted
	}
	return nil
}

// appendChanges appends the changes that a call has listed to effects.
func appendChanges(effects *[]byte, c *Call) {
	changes := c.Changed()
	if effects == nil || len(changes) == 0 {
		return
	}
	args := make([][]byte, 1, 1+2*len(changes))
	for _, ch := range changes {
		var flags byte
		if ch.Created {
			flags |= changeCreated
		}
		if ch.Fill {
			flags |= changeFill
		}
		if ch.TTLOnly {
			flags |= changeTTLOnly
		}
		if ch.Ends {
			flags |= changeEnds
		}
		args = append(args, binary.AppendUvarint([]byte{flags}, uint64(ch.DB)), ch.Key)
	}
	e := protocol.Entry{Version: command.ListsChangesFrom, Now: c.Now, Commands: [][][]byte{args}}
	*effects = appendSized(pack.Grow(*effects, sizeOf(&e)), &e)
}

// IsChangeList reports whether a command of effects is a list of changes.
func IsChangeList(args [][]byte) bool { return len(args) > 0 && len(args[0]) == 0 }

// EachChange visits the changes of a list for which IsChangeList is true.
func EachChange(args [][]byte, visit func(command.Change)) {
	for i := 1; i+1 < len(args); i += 2 {
		d := pack.Reader{Rest: args[i]}
		flags := d.Byte()
		visit(command.Change{DB: int(d.Uvarint()), Key: args[i+1], Created: flags&changeCreated != 0, Fill: flags&changeFill != 0,
			TTLOnly: flags&changeTTLOnly != 0, Ends: flags&changeEnds != 0})
	}
}

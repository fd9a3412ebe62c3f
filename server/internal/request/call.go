package request

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Call is a command with its arguments.
type Call struct {
	Cmd  *command.Command
	Args [][]byte
}

// Size is how long a command is on the wire.
func Size(args [][]byte) (n int) {
	n = len("*\r\n") + digits(len(args))
	for _, a := range args {
		n += len("$\r\n\r\n") + digits(len(a)) + len(a)
	}
	return n
}

func digits(n int) (d int) {
	for d = 1; n > 9; d++ {
		n /= 10
	}
	return d
}

// CommonSlot is the slot of a command's keys and of those before it.
func CommonSlot(slot int, cmd *command.Command, args [][]byte) (int, error) {
	if i := cmd.OneKey(); i != 0 {
		return SameSlot(slot, args[i])
	}
	if !cmd.HasKeys() {
		return slot, nil
	}
	var room [16]command.KeyRef
	refs, err := cmd.KeyRefs(args, room[:0])
	if err != nil {
		return slot, nil //nolint:nilerr // the handler refuses it, in its own words
	}
	for _, r := range refs {
		if slot, err = SameSlot(slot, args[r.Pos]); err != nil {
			return slot, err
		}
	}
	return slot, nil
}

// SameSlot returns the slot of key, or an error if slot is another one. A slot of -1 matches any.
func SameSlot(slot int, key []byte) (int, error) {
	n := int(protocol.Slot(key))
	if slot >= 0 && slot != n {
		return slot, protocol.ErrCrossSlot
	}
	return n, nil
}

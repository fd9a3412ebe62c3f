package stats

import (
	"encoding/binary"
	"fmt"
)

// SavedArgs holds as much of commands' arguments as a CommandLog shows. It lets a command be
// logged after its input buffer was reused, without an allocation per command.
//
// A command is its argument count, followed by the full length and the first bytes of each argument.
type SavedArgs []byte

// Append adds a command. Slice the result at len(s) to read it.
func (s SavedArgs) Append(args [][]byte) SavedArgs {
	s = binary.AppendUvarint(s, uint64(len(args)))
	for _, a := range args[:min(len(args), slowlogArgs)] {
		s = binary.AppendUvarint(s, uint64(len(a)))
		s = append(s, a[:min(len(a), slowlogBytes)]...)
	}
	return s
}

// first returns the arguments of the first command, with Redis's remarks on omitted parts.
func (s SavedArgs) first() []string {
	number := func() int {
		n, width := binary.Uvarint(s)
		s = s[width:]
		return int(n)
	}
	count := number()
	args := make([]string, min(count, slowlogArgs))
	for i := range args {
		size := number()
		kept := min(size, slowlogBytes)
		args[i], s = string(s[:kept]), s[kept:]
		if size > kept {
			args[i] += fmt.Sprintf("... (%d more bytes)", size-kept)
		}
	}
	if count > slowlogArgs {
		args[slowlogArgs-1] = fmt.Sprintf("... (%d more arguments)", count-slowlogArgs+1)
	}
	return args
}

package command

import "strconv"

// Commands and options that an earlier release does not know. Its nodes would answer them with an
// error, as replicas of what others have acknowledged, too: a write would be missing there. So a cluster
// refuses them until all nodes know them, and what logs and replicas are told of such a write
// are words of Redis 7.0.

// Protocol versions of nodes that brought commands (cluster/meta has all versions).
const (
	Redis8    = 4  // compare and set, MSETEX, INCREX
	Release3  = 5  // all others that Redis and Valkey have brought since 7.2
	Release4  = 6  // mirrors
	Release7  = 9  // RM
	Release11 = 13 // database rules

	// LatestFeature is the highest version that any command requires.
	LatestFeature = Release11
)

// since is for Recent of a command that is new as a whole.
func since(version uint32) func([][]byte) uint32 {
	return func([][]byte) uint32 { return version }
}

// sinceIf is for Recent of a command that has new options, which uses tells.
func sinceIf(version uint32, uses func(args [][]byte) bool) func([][]byte) uint32 {
	return func(args [][]byte) uint32 {
		if uses(args) {
			return version
		}
		return 0
	}
}

// says is for sinceIf: the call has these words behind each other. A key of such a name counts, too.
func says(words ...string) func(args [][]byte) bool {
	return func(args [][]byte) bool {
		for i := 1; i+len(words) <= len(args); i++ {
			n := 0
			for n < len(words) && equalFold(args[i+n], words[n]) {
				n++
			}
			if n == len(words) {
				return true
			}
		}
		return false
	}
}

// keepAsSet has logs and replicas take over the string at a key, with its time of expiry or none,
// and not the call.
func (c *Call) keepAsSet(key, value []byte, expireAt int64) {
	if !c.Kept {
		return
	}
	set := [][]byte{[]byte("SET"), key, value}
	if expireAt != 0 {
		set = append(set, []byte("PXAT"), strconv.AppendInt(nil, expireAt, 10))
	}
	c.tellInstead(set)
}

// tellInstead has logs and replicas told these commands, too, and not the call.
func (c *Call) tellInstead(commands ...[][]byte) {
	if c.Kept && c.Instead == nil && len(commands) > 0 {
		c.Instead, commands = commands[0], commands[1:]
	}
	if c.Kept {
		c.Behind = append(c.Behind, commands...)
	}
}

// keepAsRestored has logs and replicas take over the value at a key, or that there is none, and not
// the call.
func (c *Call) keepAsRestored(key []byte) {
	if c.Kept && c.Changes > 0 {
		c.Instead = c.restored(key, expireOf(c.DB.Peek(key)))
	}
}

package recorder

import (
	"bytes"
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// maxStored limits RemovalCounter.stored, so that old writes do not hide a later cleanup.
const maxStored = 256

// RemovalCounter counts the keys that one connection removes, for NoteRemovals. The requests say which commands remove
// keys. Only the replies say whether the keys existed, because other nodes may store them.
//
// The zero value is ready to use. It is not safe for concurrent use.
type RemovalCounter struct {
	asked             int32 // keys that the unanswered commands may remove
	removed, replaced int32 // since the last Take
	db                int32
	byTTL             bool // see Removals

	// stored counts the writes that no removal has offset yet. A client that stores as much as it removes is working
	// with locks or jobs, and is not cleaning up.
	stored int32
}

// DB returns the database of the current counts. Take them before calling Expect for another database.
func (c *RemovalCounter) DB() int { return int(c.db) }

// Store counts a write that stores data.
func (c *RemovalCounter) Store() { c.stored = min(c.stored+1, maxStored) }

// Expect counts a command, or the commands of a transaction, before they run. now is in ms.
func (c *RemovalCounter) Expect(db int, calls []request.Call, now int64) {
	c.db = int32(db)
	for _, q := range calls {
		if q.Cmd.Is(command.DenyOOM) {
			c.Store()
		}
		if q.Cmd.Is(command.Removes) {
			removed, replaced := q.Cmd.Removals(q.Args, now)
			c.asked, c.replaced = c.asked+int32(removed), c.replaced+int32(replaced)
			c.byTTL = c.byTTL || removed > 0 && q.Cmd.RemovesByTTL()
		}
	}
}

// ExpectAny lets the next reply alone count, for a request whose keys are not all in memory.
func (c *RemovalCounter) ExpectAny() { c.asked = math.MaxInt32 }

// ExpectNone forgets the expected removals that no reply has confirmed.
func (c *RemovalCounter) ExpectNone() { c.asked = 0 }

// Confirm reads the reply to a command, which starts at mark.
func (c *RemovalCounter) Confirm(cmd *command.Command, out *protocol.Writer, mark int) {
	if c.asked == 0 || !cmd.Is(command.Removes) && cmd.Name != "EXEC" {
		return
	}

	reply, _ := out.Since(mark)
	found := int32(min(foundIn(reply), int64(c.asked)))
	offset := min(found, c.stored)
	c.asked, c.stored, c.removed = c.asked-found, c.stored-offset, c.removed+found-offset
}

// foundIn returns the most keys that can have been removed, given the reply to a removal or to a transaction.
func foundIn(reply []byte) (keys int64) {
	for line := range bytes.SplitSeq(reply, []byte("\r\n")) {
		switch {
		case bytes.HasPrefix(line, []byte(":")):
			n, _ := protocol.ParseInt(line[1:])
			keys += min(max(n, 0), 1<<31)
		case bytes.HasPrefix(line, []byte("$")) && !bytes.Equal(line, []byte("$-1")): // of GETDEL
			keys++
			if reply[0] == '$' { // the rest is the value
				return keys
			}
		}
	}
	return keys
}

// Take returns the counts since the last call. ok is false if no key was removed or replaced.
func (c *RemovalCounter) Take() (keys Removals, ok bool) {
	if c.removed+c.replaced == 0 {
		return keys, false
	}

	keys = Removals{DB: c.DB(), Removed: int64(c.removed), Replaced: int64(c.replaced), ByTTL: c.byTTL}
	c.removed, c.replaced, c.byTTL = 0, 0, false
	return keys, true
}

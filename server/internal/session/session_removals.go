package session

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
)

// A session counts the keys that its client removes, so that package recorder can recognize bulk deletions. The requests
// say which commands remove keys. Only the replies say whether the keys existed, because other nodes may store them.

// maxStored limits removals.stored, so that old writes do not hide a later cleanup.
const maxStored = 256

type removals struct {
	asked             int32 // keys that the unanswered commands may remove
	removed, replaced int32 // since the last report
	db                int32
	byTTL             bool // see recorder.Removals

	// stored counts the writes that no removal has offset yet. A client that stores as much as it removes is working
	// with locks or jobs, and is not cleaning up.
	stored int32
}

// expectRemovals is called for a write or a transaction that is about to run.
func (s *session) expectRemovals(cmd *command.Command, args [][]byte, now int64) {
	r := &s.removals
	if cmd.Flags&(command.DenyOOM|command.Removes) == command.DenyOOM { // the common case
		r.stored = min(r.stored+1, maxStored)
		return
	}

	if db := int32(s.caller.DB()); db != r.db {
		s.reportRemovals()
		r.db = db
	}

	for _, q := range s.batch.CallsOf(new([1]request.Call), cmd, args) {
		if q.Cmd.Is(command.DenyOOM) {
			r.stored = min(r.stored+1, maxStored)
		}
		if q.Cmd.Is(command.Removes) {
			removed, replaced := q.Cmd.Removals(q.Args, now)
			r.asked, r.replaced = r.asked+int32(removed), r.replaced+int32(replaced)
			r.byTTL = r.byTTL || removed > 0 && q.Cmd.RemovesByTTL()
		}
	}
}

// confirmRemovals reads the reply to a command, which starts at mark.
func (s *session) confirmRemovals(cmd *command.Command, out *protocol.Writer, mark int) {
	r := &s.removals
	if r.asked == 0 || !cmd.Is(command.Removes) && !s.srv.locals[cmd.ID()].exec {
		return
	}

	reply, _ := out.Since(mark)
	found := int32(min(foundIn(reply), int64(r.asked)))
	offset := min(found, r.stored)
	r.asked, r.stored, r.removed = r.asked-found, r.stored-offset, r.removed+found-offset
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

// reportRemovals passes the counts on. It is called once for all commands that arrive together.
func (s *session) reportRemovals() {
	if r := &s.removals; r.removed+r.replaced > 0 {
		s.srv.recorder.NoteRemovals(s.actor(), recorder.Removals{DB: int(r.db), Removed: int64(r.removed), Replaced: int64(r.replaced), ByTTL: r.byTTL})
		r.removed, r.replaced, r.byTTL = 0, 0, false
	}
}

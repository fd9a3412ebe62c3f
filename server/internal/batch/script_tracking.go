package batch

import (
	"bytes"
	"encoding/binary"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
)

// A cluster node must track a key before it is read, which is impossible for the undeclared keys of a forwarded
// script. The node that runs the script therefore appends them to its reply, and the client's node invalidates
// them. The last byte distinguishes this trailer from RESP:
//
//	(length, key)* | size of the keys u32 | 0
//
// If the trailer is missing, the client's whole cache is invalidated.

const (
	readsFooterSize = 4 + 1

	// maxUndeclaredBytes limits the memory of undeclaredReads. A key counts with undeclaredKeyCost extra bytes.
	maxUndeclaredBytes = 256 << 10
	undeclaredKeyCost  = 64
)

// undeclaredReads are the undeclared keys that the scripts of a tracking client's current command have read.
type undeclaredReads struct {
	keys       map[string]bool
	bytes      int
	incomplete bool
	noted      []broadcast.Noted // if the scripts run on the client's node
}

func newUndeclaredReads() *undeclaredReads { return &undeclaredReads{keys: map[string]bool{}} }

// watchUndeclared prepares for a tracked call, if it may read undeclared keys. settleUndeclared must follow.
func (r *Runner) watchUndeclared(q request.Call) {
	if r.undeclared == nil && request.RunsScript(q.Cmd) && r.srv.clustered() {
		if traits, _ := r.TraitsOf(q); !traits.Declared {
			r.undeclared = newUndeclaredReads()
		}
	}
}

// noteUndeclared records the undeclared keys of a read that the script is about to run.
func (h *scriptHost) noteUndeclared(cmd *command.Command, args [][]byte) {
	r, reads := h.runner, h.runner.undeclared
	known := len(reads.keys)
	for _, key := range cmd.KeysOf(args, nil) {
		if !reads.incomplete && !reads.keys[string(key)] && !h.declares(key) {
			reads.keys[string(key)] = true
			reads.bytes += len(key) + undeclaredKeyCost
			reads.incomplete = reads.bytes > maxUndeclaredBytes
		}
	}
	if r.caller.remote == nil && len(reads.keys) > known {
		reads.noted = r.srv.o.Notifier.Note(reads.noted, r.caller.conn.ID(), r.caller.DB(), cmd, args)
	}
}

// writeTrailer appends the keys to the reply of a forwarded call. reads may be nil.
func (reads *undeclaredReads) writeTrailer(out *protocol.Writer) {
	if reads == nil || reads.incomplete {
		return
	}
	var b []byte
	for key := range reads.keys { // order: each key is invalidated separately
		b = pack.AppendBytes(b, key)
	}
	out.Raw(append(binary.LittleEndian.AppendUint32(b, uint32(len(b))), 0))
}

// cutTrailer removes the trailer from the reply that starts at mark. The keys are valid until the next write.
func cutTrailer(out *protocol.Writer, mark int) (keys []byte, found bool) {
	reply, _ := out.Since(mark)
	end := len(reply) - readsFooterSize
	if end < 0 || reply[len(reply)-1] != 0 {
		return nil, false
	}
	size := binary.LittleEndian.Uint32(reply[end:])
	if uint64(size) > uint64(end) {
		return nil, false
	}
	start := end - int(size)
	out.Truncate(mark + start)
	return reply[start:end], true
}

// settleUndeclared invalidates the keys that a finished batch has read untracked. Its reply starts at mark.
func (r *Runner) settleUndeclared(b *engine.Batch, mark int) {
	reads := r.undeclared
	if reads == nil {
		return
	}
	if r.caller.remote != nil {
		reads.incomplete = reads.incomplete || b.Elsewhere // the reply comes from the reply cache
		return
	}
	r.undeclared = nil
	r.srv.o.Notifier.Check(reads.noted)
	keys, complete := []byte(nil), !reads.incomplete
	if b.Elsewhere {
		keys, complete = cutTrailer(b.Out, mark)
	}
	reply, _ := b.Out.Since(mark)
	switch t := r.session.Tracker(); {
	case t == nil || b.Err != nil || bytes.HasPrefix(reply, []byte("-")):
	case complete:
		for u := (pack.Reader{Rest: keys}); u.More(); {
			t.Invalidate(u.Bytes())
		}
	default:
		t.InvalidateAll()
	}
}

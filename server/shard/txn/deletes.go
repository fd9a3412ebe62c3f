package txn

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Scripts that flush a cache call DEL once for each key that SCAN or KEYS has returned. Such a key
// still exists, because its partition is locked and has a fixed time for the whole transaction. The
// coordinator therefore replies 1 immediately and sends the DEL with the partition's next call.
// It does the same for any other key if the script ignores the reply. Consecutive deletes travel as one
// command, because the log would otherwise spend more bytes on each command than on its key.

const (
	// These limit the deletes that wait for one partition.
	maxDeferredBytes = 64 << 10
	maxDeferredKeys  = 1024
)

// deferredDeletes holds the deletes that a locked partition has not received yet.
type deferredDeletes struct {
	db     int
	listed []byte // keys known to exist in db, as RESP bulk strings; any other call clears them

	calls       []deferredDelete
	keys, bytes int // of all calls
}

// deferredDelete is a DEL or UNLINK of one or more keys.
type deferredDelete struct {
	wire.TxCall
	listed int // keys that are known to exist, and therefore the lowest possible reply
}

// add merges the deletion of one key into the last call, or starts a new call.
func (d *deferredDeletes) add(x wire.TxCall, listed bool) {
	name, key := x.Args[0], bytes.Clone(x.Args[1])
	if n := len(d.calls); n == 0 || d.calls[n-1].DB != x.DB || d.calls[n-1].Flags != x.Flags || !bytes.Equal(d.calls[n-1].Args[0], name) {
		x.Args = [][]byte{bytes.Clone(name)}
		d.calls = append(d.calls, deferredDelete{TxCall: x})
	}
	last := &d.calls[len(d.calls)-1]
	if last.Args = append(last.Args, key); listed {
		last.listed++
	}
	d.keys, d.bytes = d.keys+1, d.bytes+len(key)
}

// noteListed records a RESP array of keys that partition p has just returned.
func (co *coordinator) noteListed(p, db int, keys []byte) {
	if h := co.heldAs(p); h != nil {
		h.deletes.db = db
		_, h.deletes.listed = wire.ArrayOf(keys)
	}
}

// deferDelete defers c if it deletes one key of partition p and its reply is known or unused. It
// reports whether it did.
func (co *coordinator) deferDelete(p int, c *engine.Call) bool {
	h := co.heldAs(p)
	if h == nil || len(c.Args) != 2 || !c.Cmd.DeletesKeys() {
		return false
	}
	d := &h.deletes
	listed := d.takeListed(c.DB.Index(), c.Args[1])
	if !listed && !c.ReplyUnused {
		return false
	}
	if d.add(co.manager.calls.callOf(c, c.Args), listed); d.keys >= maxDeferredKeys || d.bytes >= maxDeferredBytes {
		co.send(h, nil)
	}
	return true
}

// takeListed reports whether a key is listed. The search consumes the list, so that no key is
// deleted twice and the total work is linear.
func (d *deferredDeletes) takeListed(db int, key []byte) bool {
	for d.db == db && len(d.listed) > 0 {
		var next []byte
		if next, d.listed = wire.NextElement(d.listed); bytes.Equal(wire.BulkOf(next), key) {
			return true
		}
	}
	return false
}

// sendDeferred sends all remaining deletes, and reports whether they succeeded.
func (co *coordinator) sendDeferred() bool {
	for _, h := range co.held {
		if len(h.deletes.calls) > 0 && !co.failed() {
			co.send(h, nil)
		}
	}
	return !co.failed()
}

// send runs a partition's deferred deletes and then call, unless it is nil. It returns the encoded
// result of call. If ok is false, the transaction has failed.
func (co *coordinator) send(h *heldPartition, call *wire.TxCall) (result pack.Reader, ok bool) {
	d := &h.deletes
	calls, deletes := slices.Grow(h.prefetched.takeReads(), len(d.calls)+2), d.calls
	for i := range deletes {
		calls = append(calls, deletes[i].TxCall)
	}
	if d.calls, d.keys, d.bytes = nil, 0, 0; call != nil {
		calls, d.listed = append(calls, *call), nil
		if h.local == nil { // the message is another copy
			co.manager.host.CollectBeforeApply(call.Longest())
		}
	}
	answer := co.ask(h, request{calls: calls})
	if result = answer.results(); !co.check(answer) || !co.confirmReads(h, &result) {
		return result, false
	}
	for _, x := range deletes {
		switch _, reply := nextResult(&result); {
		case wire.IsError(reply): // the effects exceed a limit
			co.refusal = protocol.Error(bytes.TrimSpace(reply[1:]))
			return result, false
		case wire.IntegerOf(reply) < int64(x.listed):
			co.err = host.ErrNotLogged
			return result, false
		}
	}
	return result, true
}

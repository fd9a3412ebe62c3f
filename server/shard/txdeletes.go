package shard

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
)

// Scripts that flush a cache call DEL once for each key that SCAN or KEYS has returned. Such a key
// still exists, because its partition is locked and has a fixed time for the whole transaction. The
// coordinator therefore replies 1 immediately and sends the DEL with the partition's next call.
// It does the same for any other key if the script ignores the reply.

const (
	deletedOne = ":1\r\n"
	// maxDeferredBytes limits the encoded deletes that wait for one partition.
	maxDeferredBytes = 64 << 10
)

// deferredDeletes holds the deletes that a locked partition has not received yet.
type deferredDeletes struct {
	db      int
	listed  []byte // keys known to exist in db, as RESP bulk strings; any other call clears them
	calls   []byte // encoded txCalls
	certain []bool // per call: the key was listed, so the reply must be 1
}

// noteListed records a RESP array of keys that partition p has just returned.
func (co *coordinator) noteListed(p, db int, keys []byte) {
	if h := co.heldAs(p); h != nil {
		h.deletes.db = db
		_, h.deletes.listed = arrayOf(keys)
	}
}

// deferDelete defers c if it deletes one key of partition p and its reply is known or unused. It
// reports whether it did.
func (co *coordinator) deferDelete(p int, c *engine.Call) bool {
	h := co.heldAs(p)
	if h == nil || len(c.Args) != 2 || c.Cmd.Name != "DEL" && c.Cmd.Name != "UNLINK" {
		return false
	}
	d := &h.deletes
	listed := d.takeListed(c.DB.Index(), c.Args[1])
	if !listed && !c.ReplyUnused {
		return false
	}
	call := co.log.callOf(c, c.Args)
	if d.calls, d.certain = call.append(d.calls), append(d.certain, listed); len(d.calls) >= maxDeferredBytes {
		co.send(h, nil)
	}
	return true
}

// takeListed reports whether a key is listed. The search consumes the list, so that no key is
// deleted twice and the total work is linear.
func (d *deferredDeletes) takeListed(db int, key []byte) bool {
	for d.db == db && len(d.listed) > 0 {
		var next []byte
		if next, d.listed = element(d.listed); bytes.Equal(bulk(next), key) {
			return true
		}
	}
	return false
}

// sendDeferred sends all remaining deletes, and reports whether they succeeded.
func (co *coordinator) sendDeferred() bool {
	for _, h := range co.held {
		if len(h.deletes.certain) > 0 && !co.failed() {
			co.send(h, nil)
		}
	}
	return !co.failed()
}

// send runs a partition's deferred deletes and then call, unless it is nil. It returns the encoded
// result of call. If ok is false, the transaction has failed.
func (co *coordinator) send(h *heldPartition, call *txCall) (result pack.Reader, ok bool) {
	d := &h.deletes
	body, deletes := append(txHead(txCalls, co.id, h.p), d.calls...), d.certain
	if d.calls, d.certain = d.calls[:0], d.certain[:0]; call != nil {
		body, d.listed = call.append(body), nil
	}
	status, result := co.ask(h.p, body)
	if status != txDone {
		return result, false
	}
	result.Byte() // the prepared flag
	for _, certain := range deletes {
		result.Uvarint() // the number of changes
		switch reply := result.Bytes(); {
		case isError(reply): // the effects exceed a limit
			co.refusal = protocol.Error(bytes.TrimSpace(reply[1:]))
			return result, false
		case certain && string(reply) != deletedOne:
			co.err = errNotLogged
			return result, false
		}
	}
	return result, true
}

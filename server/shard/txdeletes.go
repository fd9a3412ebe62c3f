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

const (
	deletedOne = ":1\r\n"
	// maxDeferredBytes limits the encoded deletes that wait for one partition.
	maxDeferredBytes = 64 << 10
)

// deferredDeletes holds the deletes that a locked partition has not received yet.
type deferredDeletes struct {
	db     int
	listed []byte // keys known to exist in db, as RESP bulk strings; any other call clears them
	calls  []byte // encoded txCalls
	n      int    // number of calls
}

// noteListed records a RESP array of keys that partition p has just returned.
func (co *coordinator) noteListed(p, db int, keys []byte) {
	if h := co.heldAs(p); h != nil {
		h.deletes.db = db
		_, h.deletes.listed = arrayOf(keys)
	}
}

// deferDelete defers c if it deletes one listed key of partition p, and reports whether it did.
// The search consumes the list, so that no key is deleted twice and the total work is linear.
func (co *coordinator) deferDelete(p int, c *engine.Call) bool {
	h := co.heldAs(p)
	if h == nil || len(c.Args) != 2 || c.Cmd.Name != "DEL" && c.Cmd.Name != "UNLINK" {
		return false
	}
	for d := &h.deletes; d.db == c.DB.Index() && len(d.listed) > 0; {
		var key []byte
		if key, d.listed = element(d.listed); !bytes.Equal(bulk(key), c.Args[1]) {
			continue
		}
		call := co.log.callOf(c, c.Args)
		if d.calls, d.n = call.append(d.calls), d.n+1; len(d.calls) >= maxDeferredBytes {
			co.send(h, nil)
		}
		return true
	}
	return false
}

// sendDeferred sends all remaining deletes, and reports whether they succeeded.
func (co *coordinator) sendDeferred() bool {
	for _, h := range co.held {
		if h.deletes.n > 0 && !co.failed() {
			co.send(h, nil)
		}
	}
	return !co.failed()
}

// send runs a partition's deferred deletes and then call, unless it is nil. It returns the encoded
// result of call. If ok is false, the transaction has failed.
func (co *coordinator) send(h *heldPartition, call *txCall) (result pack.Reader, ok bool) {
	d := &h.deletes
	body, deletes := append(txHead(txCalls, co.id, h.p), d.calls...), d.n
	if d.calls, d.n = d.calls[:0], 0; call != nil {
		body, d.listed = call.append(body), nil
	}
	status, result := co.ask(h.p, body)
	if status != txDone {
		return result, false
	}
	result.Byte() // the prepared flag
	for range deletes {
		result.Uvarint() // the number of changes
		switch reply := result.Bytes(); {
		case isError(reply): // the effects exceed a limit
			co.refusal = protocol.Error(bytes.TrimSpace(reply[1:]))
			return result, false
		case string(reply) != deletedOne:
			co.err = errNotLogged
			return result, false
		}
	}
	return result, true
}

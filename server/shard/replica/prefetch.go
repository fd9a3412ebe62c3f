package replica

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// keyPrefetch has the memory of the keys of an entry's commands fetched some at a time,
// before the first of them runs: each replica has only this one moment for it.
type keyPrefetch struct {
	batches pack.Reader // of the entry, behind the batch that is read
	calls   pack.Reader // of that batch, behind the commands that were read
	left    int         // commands whose keys are warm, still to run
	keys    [store.MaxPrefetch][]byte
}

// begin starts at an entry's first batch.
func (w *keyPrefetch) begin(batches pack.Reader) {
	w.batches, w.calls, w.left = batches, pack.Reader{}, 0
}

// skip is told that a batch's commands are not run.
func (w *keyPrefetch) skip(n int) {
	for w.left < n && w.next() != nil {
		w.left++
	}
	w.left -= n
}

// fetchKeys is called before a command, with no stripe locked.
func (ex *executor) fetchKeys() {
	w := &ex.prefetch
	n := 0
	for n < len(w.keys) {
		key := w.next()
		if key == nil {
			break
		}
		w.keys[n] = key
		n++
	}
	if w.left = max(n, 1); n > 1 { // one is not worth it
		ex.call.DB.Prefetch(w.keys[:n])
	}
	clear(w.keys[:n])
}

// next returns what is likely the key of the next command, not nil, or nil: there is none.
func (w *keyPrefetch) next() []byte {
	for !w.calls.More() {
		if !w.batches.More() {
			return nil
		}
		var b wire.Batch
		b.Decode(&w.batches)
		w.calls = pack.Reader{Rest: b.Body}
	}
	n := w.calls.Uvarint()
	key := w.calls.Rest[:0]
	for i := uint64(0); i < n && !w.calls.Bad; i++ {
		if arg := w.calls.Bytes(); i == 1 {
			key = arg
		}
	}
	return key
}

package fsm

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// keyPrefetch loads the keys of an entry's next commands into the CPU cache before they run.
type keyPrefetch struct {
	batches pack.Reader // the entry's remaining batches
	calls   pack.Reader // the current batch's remaining commands
	left    int         // prefetched commands that have not run yet
	keys    [store.MaxPrefetch][]byte
}

// begin starts at an entry's first batch.
func (w *keyPrefetch) begin(batches pack.Reader) {
	w.batches, w.calls, w.left = batches, pack.Reader{}, 0
}

// skip passes over n commands that will not run.
func (w *keyPrefetch) skip(n int) {
	for w.left < n && w.next() != nil {
		w.left++
	}
	w.left -= n
}

// fetchKeys prefetches the next keys. No stripe may be locked.
func (m *Machine) fetchKeys() {
	w := &m.prefetch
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
		m.call.DB.Prefetch(w.keys[:n])
	}
	clear(w.keys[:n])
}

// next returns the probable key of the next command. It returns nil only after the last command.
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

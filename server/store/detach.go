package store

import (
	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
)

// Detached holds an incomplete collection while its stripe is unlocked. No key refers to the
// collection, so commands, eviction and snapshots cannot see it. Its chunks stay in the stripe.
type Detached struct {
	heap     *heap.Heap
	kind     Kind
	encoding Encoding
	payload  []byte
	charged  int64 // for the chunks
}

// Detach deletes key and moves its collection to d. The item must come from Create or Attach, with
// no Unlock since. Attach must follow, or the chunks leak.
func (db *DB) Detach(key []byte, it *Item, d *Detached) {
	e := it.entry()
	*d = Detached{heap: it.s.heap, kind: e.kind(), encoding: e.encoding(), payload: append(d.payload[:0], it.Payload()...)}
	if e.chunked() {
		d.charged = value.Charged(d.payload)
		it.s.dataset += d.charged // as overhead, the chunks would lower the capacity of the whole cluster
		clear(it.Payload())
		it.Charge(-d.charged)
	}
	db.Delete(key)
}

// Attach undoes Detach and makes the item valid again. It returns false if a flush has freed the chunks.
func (db *DB) Attach(key []byte, it *Item, d *Detached) bool {
	if s, _ := db.v.stripeOf(key); s.heap != d.heap {
		return false
	}
	*it = *db.Create(key, d.kind, d.encoding, len(d.payload))
	copy(it.Payload(), d.payload)
	it.s.dataset -= d.charged
	it.Charge(d.charged)
	return true
}

package rdb

import (
	"fmt"

	"github.com/cachedserver/cached/server/store"
)

// A partition's snapshot has this field before its keys. Other readers ignore it.
//
//	AUX cached-ages  store.KeyAges: Oldest, Newest and Bytes in decimal, separated by spaces
const auxAges = "cached-ages"

// KeyAges writes the ages of the keys that follow.
func (w *Writer) KeyAges(a store.KeyAges) {
	w.Aux(auxAges, fmt.Sprint(a.Oldest, a.Newest, a.Bytes))
}

// keyAges ignores a malformed field, because the ages only affect the eviction order.
func (r *Reader) keyAges(text []byte) {
	var a store.KeyAges
	_, err := fmt.Sscan(string(text), &a.Oldest, &a.Newest, &a.Bytes)
	if err == nil && 0 <= a.Oldest && a.Oldest <= a.Newest && r.Aside.KeyAges != nil {
		r.Aside.KeyAges(a)
	}
}

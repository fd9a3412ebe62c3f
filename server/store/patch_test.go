package store

import (
	"bytes"
	"testing"
)

func TestSavepointKeepsOnlyTheEditedPagesOfALongString(t *testing.T) {
	const size = 1 << 20
	ks, db, _ := opened(t, Options{Partitions: 1})
	key, renamed := []byte("bitmap"), []byte("renamed")
	locked := func(f func()) {
		db.Begin(1, false)
		db.LockAll()
		defer db.Unlock()
		f()
	}
	locked(func() { db.SetString(key, bytes.Repeat([]byte("old"), size)[:size], 0) })
	savepoint := reading{ks.Savepoint(0), map[string]string{}, present(ks)}
	locked(func() {
		db.Edit(key, size, Span{7, 8})[7] = 'x'
		db.Expire(key, 1e9)
		db.Rename(key, renamed)
		copy(db.Edit(renamed, size+2, Span{size - 1, size + 2})[size-1:], "xyz") // outgrows its run
		db.Edit(renamed, size+2, Span{size / 2, size/2 + 1})[size/2] = 'x'
	})
	if kept := savepoint.sn.Copies() + ks.pins.orphans(); kept > 2<<10 {
		t.Errorf("the savepoint keeps %d bytes for three small edits", kept)
	}
	savepoint.rollBack(t, ks)
	settled(t, ks)
}

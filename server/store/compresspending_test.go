package store

import (
	"bytes"
	"runtime"
	"testing"
)

// repetitive returns about 50 kB that compress without a dictionary.
func repetitive(id int) []byte { return bytes.Repeat(document(1, id, 100), 500) }

func TestReplayWaitsForTheEncoderWithNoStripeLocked(t *testing.T) {
	c, key, want := newCompressing(t, Options{}), []byte("k"), repetitive(1)
	c.db.Begin(0, false)
	c.db.LockKey(key)
	c.db.SetString(key, want, 0)
	if !c.db.CompressionPending() {
		c.db.Unlock()
		t.Fatal("the value was encoded under the stripe's lock")
	}

	c.ks.compression.mu.Lock() // another partition is encoding
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.db.Unlock()
	}()
	runtime.Gosched()
	keys := c.ks.Memory().Keys // would deadlock if Unlock held the stripe
	c.ks.compression.mu.Unlock()
	<-done

	if v, _ := c.db.Get(key); keys != 1 || !v.Compressed() || !bytes.Equal(v.Bytes(), want) {
		t.Errorf("%d keys; compressed: %v; intact: %v", keys, v.Compressed(), bytes.Equal(v.Bytes(), want))
	}
}

func TestPendingCompressionSkipsChangedValuesAndIsLimited(t *testing.T) {
	const keys = 40
	c := newCompressing(t, Options{})
	c.db.Begin(0, false)
	c.db.LockAll()
	for id := range keys {
		c.db.SetString(documentKey(id), repetitive(id), 0)
	}
	pending := c.db.v.pending.bytes
	c.db.Delete(documentKey(0))
	c.db.SetString(documentKey(1), []byte("short"), 0)
	c.db.Unlock()

	if pending > maxPendingBytes+len(repetitive(0)) {
		t.Errorf("%d bytes waited for Unlock", pending)
	}
	if _, found := c.db.Get(documentKey(0)); found {
		t.Error("the deleted key exists")
	}
	if v, _ := c.db.Get(documentKey(1)); string(v.Bytes()) != "short" {
		t.Errorf("the overwritten key has %d bytes", len(v.Bytes()))
	}
	for id := 2; id < keys; id++ {
		if v, _ := c.db.Get(documentKey(id)); !v.Compressed() || !bytes.Equal(v.Bytes(), repetitive(id)) {
			t.Errorf("document %d: compressed: %v; intact: %v", id, v.Compressed(), bytes.Equal(v.Bytes(), repetitive(id)))
		}
	}
}

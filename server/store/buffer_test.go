package store

import (
	"bytes"
	"testing"
)

// filledBuffer returns a Buffer of n times c.
func filledBuffer(t *testing.T, ks *Keyspace, n int, c byte) *Buffer {
	t.Helper()
	b := ks.Reserve(n)
	if b == nil || b.Held() != 0 {
		t.Fatalf("a new buffer: %+v", b)
	}
	b.Write(bytes.Repeat([]byte{c}, 1000))
	for next := b.Next(); len(next) > 0; next = b.Next() {
		for i := range next {
			next[i] = c
		}
		b.Write(next)
	}
	return b
}

func TestAKeyTakesABufferOver(t *testing.T) {
	const n = LongString + 12345
	ks, err := Open(Options{Seed: 1, Stripes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	db, want := ks.View(), bytes.Repeat([]byte{'x'}, n)
	db.LockAll()
	b := filledBuffer(t, ks, n, 'x')
	for i, key := range []string{"taken", "copied"} {
		db.SetString([]byte(key), b.Bytes(), 0)
		v, _ := db.Peek([]byte(key))
		if got := v.s.value(v.e()); !bytes.Equal(got, want) || (&got[0] == &b.Bytes()[0]) != (i == 0) {
			t.Errorf("%s: %d bytes at %p, the buffer is at %p", key, len(got), got, b.Bytes())
		}
	}
	db.Edit([]byte("taken"), n)[0] = 'y'
	db.Delete([]byte("taken"))
	db.Delete([]byte("copied"))
	db.Unlock()
	for ks.Maintain(100) {
	}
	if !bytes.Equal(b.Bytes(), want) {
		t.Error("the buffer changed with its key")
	}
	b.Release()

	filledBuffer(t, ks, n, 'z').Release()
	half := ks.Reserve(n)
	half.Write([]byte("half"))
	half.Release()
	for ks.Maintain(100) {
	}
	if m := ks.Memory(); m.Large != 0 || m.External != 0 || ks.arena.Resident() > m.Pages+m.Handles || ks.buffers.reserved != 0 {
		t.Errorf("left over: %+v; %d bytes resident, %d reserved", m, ks.arena.Resident(), ks.buffers.reserved)
	}
}

func TestReservedBuffersAreBounded(t *testing.T) {
	ks, err := Open(Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	first := ks.Reserve(maxReserved / 2)
	if first == nil || ks.Reserve(maxReserved/2+1) != nil {
		t.Fatal("the bound is not half and half")
	}
	first.Release()
	if ks.Reserve(maxReserved/2+1) == nil {
		t.Error("a released buffer still counts")
	}
}

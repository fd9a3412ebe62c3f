package tree

import (
	"encoding/binary"
	"math/rand"
	"testing"
)

// recorder is a Prefetcher that notes the chunks that it was asked for last.
type recorder struct {
	flat
	last [MaxPrefetch]uint32
}

func (r *recorder) Prefetch(handles [MaxPrefetch]uint32, _ int) { r.last = handles }

func TestPrefetchAsksForTheLeavesThatLookupsRead(t *testing.T) {
	mem, r := &recorder{}, rand.New(rand.NewSource(1))
	tr := New(mem)
	var keys [][]byte
	for tr.height < 2 || len(keys)%MaxPrefetch != 0 {
		key := make([]byte, 100)
		r.Read(key)
		tr.Put(key, nil)
		keys = append(keys, key)
	}
	wrong := 0
	for from := 0; from < len(keys); from += MaxPrefetch {
		var heads []uint32
		for _, key := range keys[from : from+MaxPrefetch] {
			heads = append(heads, binary.BigEndian.Uint32(key))
		}
		tr.Prefetch(mem, heads)
		for i, key := range keys[from : from+MaxPrefetch] {
			var p path
			if tr.find(&p, key); p.at[tr.height].node != mem.last[i] {
				wrong++
			}
		}
	}
	if wrong > len(keys)/1000 {
		t.Errorf("another leaf was fetched for %d of %d keys", wrong, len(keys))
	}
	for _, key := range keys { // and in trees of every shape on the way to an empty one
		tr.Delete(key)
		tr.Prefetch(mem, []uint32{0, 1<<32 - 1, headOf(key), r.Uint32()})
	}
}

package protocol

import (
	"bytes"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
)

func TestChunkedReplyEqualsAContiguousOne(t *testing.T) {
	write := func(w *Writer) {
		outer := w.Deferred()
		for round := range 4 {
			inner := w.Deferred()
			for i := range 1500 {
				if w.Bulk(bytes.Repeat([]byte{byte(i)}, i)); i == 700 {
					w.BulkPinned(Private("pinned"))
				}
			}
			if round == 1 {
				w.Truncate(inner)
			} else {
				w.FillArray(inner, 1501)
			}
		}
		w.FillScan(outer, "17", 3)
	}
	var plain, chunked Writer
	plain.OK()
	write(&plain)

	inUse := bufpool.Read().InUse
	chunked.SetPooled(true)
	chunked.OK()
	chunked.BeginReply()
	write(&chunked)
	chunked.EndReply()
	if chunked.Pinned() < 4*chunkSize || chunked.CopiedSince(0) != chunked.Len() || chunked.Cap() < chunked.Len()-100 {
		t.Errorf("of %d bytes, %d are in chunks and %d are accounted for", chunked.Len(), chunked.Pinned(), chunked.Cap())
	}
	if !bytes.Equal(chunked.Drain(), plain.Drain()) {
		t.Error("the replies differ")
	}
	if chunked.Release(); chunked.Cap() != 0 || bufpool.Read().InUse > inUse {
		t.Errorf("the writer keeps %d bytes and %d buffers", chunked.Cap(), bufpool.Read().InUse-inUse)
	}
}

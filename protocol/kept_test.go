package protocol

import (
	"bytes"
	"fmt"
	"testing"
)

// countedPin counts its releases.
type countedPin struct {
	b        []byte
	released *int
}

func (p countedPin) Bytes() []byte { return p.b }
func (p countedPin) Release()      { *p.released++ }

func TestKeptReplyOutlivesItsWriter(t *testing.T) {
	for _, size := range []int{1, 5 << 10, 1 << 20, 3 << 20} {
		value := bytes.Repeat([]byte("0123456789"), size)[:size]
		var held int // pins and hooks that are not released, negated
		for name, write := range map[string]func(*Writer){
			"plain":  func(w *Writer) { w.Bulk(value) },
			"owned":  func(w *Writer) { w.RawOwned(value) },
			"shared": func(w *Writer) { held--; w.BulkPinned(countedPin{value, &held}); w.Bulk(value) },
			"hook":   func(w *Writer) { held--; w.Bulk(value); w.OnSent(func() { held++ }) },
			"chunks": func(w *Writer) {
				w.BeginReply()
				for range 4 {
					w.Bulk(value)
				}
				w.EndReply()
			},
		} {
			for _, maxCopy := range []int{0, 64 << 10} {
				t.Run(fmt.Sprint(name, " ", size, " ", maxCopy), func(t *testing.T) {
					var w Writer
					w.SetPooled(true)
					w.OK()
					mark := w.Mark()
					write(&w)
					want, memory, copied := w.AppendSince(nil, mark), w.Cap(), w.CopiedSince(mark)
					k := w.KeepSince(mark, maxCopy)
					if got := w.Cap() + k.Memory(); size >= 1<<20 && (got < memory || got > memory+2*spillSize) {
						t.Errorf("the memory has changed from %d to %d bytes", memory, got)
					}
					if got := w.CopiedSince(mark); got != copied {
						t.Errorf("CopiedSince has changed from %d to %d", copied, got)
					}
					w.Int(1)
					w.Recycle(0)
					if got := w.Drain(); string(got) != "+OK\r\n"+string(want)+":1\r\n" {
						t.Errorf("the writer has sent %d bytes that differ from the replies", len(got))
					}
					w.Release()
					w.Raw(make([]byte, len(want))) // it would reuse a buffer that is released too early
					if !bytes.Equal(k.Bytes(), want) {
						t.Error("the kept reply has changed")
					}
					w.Release()
					if k.Release(); held != 0 || k.refs != 0 || w.Cap() != 0 {
						t.Errorf("%d pins, %d references and %d bytes remain", -held, k.refs, w.Cap())
					}
				})
			}
		}
	}
}

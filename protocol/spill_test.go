package protocol

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestSpillKeepsOrderAndCountsMemory(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	r, w := rand.New(source), new(Writer)
	var want, got []byte
	for i := range 300 {
		message := make([]byte, 1+r.IntN(2*spillSize))
		source.Read(message) //nolint:errcheck // it never fails
		want = append(want, message...)
		w.Raw(message)
		w.Spill()
		if w.Cap() < w.Len() || w.Cap() > w.Len()+8*spillSize {
			t.Fatalf("%d bytes take %d", w.Len(), w.Cap())
		}
		mark := w.Mark()
		w.OK()
		w.Truncate(mark)
		chunk := w.Buffers(nil)[0]
		chunk = chunk[:min(len(chunk), r.IntN(spillSize))]
		got = append(got, chunk...)
		w.Advance(len(chunk))
		if i%50 == 0 {
			next := new(Writer)
			w.MoveTo(next)
			w = next
		}
	}
	if !bytes.Equal(append(got, w.Drain()...), want) {
		t.Error("the output differs from what was written")
	}
	if w.Shrink(0); w.Cap() != 0 {
		t.Errorf("an empty writer holds %d bytes", w.Cap())
	}
}

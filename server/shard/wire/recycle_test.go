package wire

import (
	"bytes"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

func TestPipelinesKeepTheirCommandsInRecycledBuffers(t *testing.T) {
	value := func(batch, i int) []byte { return bytes.Repeat([]byte{byte(batch), byte(i)}, 4000) }
	for _, commands := range []int{40, 300, 40} { // 300 outgrow the pool
		var batches [3]Batch
		for i := range commands * len(batches) {
			batches[i%3].Add([][]byte{value(i%3, i/3)})
		}
		for n := range batches {
			d := pack.Reader{Rest: batches[n].Body}
			for i := range commands {
				if !bytes.Equal(ReadArgs(&d, nil)[0], value(n, i)) {
					t.Fatalf("command %d of batch %d has changed", i, n)
				}
			}
			if batches[n].Recycle(); batches[n].Body != nil && len(batches[n].Body) <= bufpool.Largest {
				t.Errorf("a batch of %d commands still refers to its buffer", commands)
			}
		}
	}
}

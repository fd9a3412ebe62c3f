package protocol

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
)

func TestPooledWritersKeepTheirRepliesAndLeakNothing(t *testing.T) {
	bufpool.Poison()
	before, rng := bufpool.Read(), rand.New(rand.NewPCG(1, 2))
	var worker, conn, want Writer
	conn.SetPooled(true)
	for i := range 200 {
		worker.SetPooled(i%3 > 0)
		var slices, copies [][]byte
		for j := range 3 {
			value, mark := bytes.Repeat([]byte{byte(i + j)}, rng.IntN(1<<rng.IntN(21))), worker.Mark()
			worker.Bulk(value)
			want.Bulk(value)
			b, _ := worker.Since(mark)
			slices, copies = append(slices, b), append(copies, bytes.Clone(b))
		}
		if !bytes.Equal(bytes.Join(slices, nil), bytes.Join(copies, nil)) {
			t.Fatalf("step %d: growing changed a result of Since", i)
		}
		if i%4 == 0 {
			worker.SpillInPlace(0)
		}
		worker.MoveTo(&conn)
		worker.Release()
		if conn.Recycle(0); rng.IntN(2) == 0 && !bytes.Equal(conn.Drain(), want.Drain()) {
			t.Fatalf("step %d: the replies differ", i)
		}
	}
	conn.Release()
	if after := bufpool.Read(); after.InUse != before.InUse || after.Leaked != before.Leaked {
		t.Errorf("pool = %+v, was %+v", after, before)
	}
}

func TestAPooledWriterDoesNotAllocateLargeReplies(t *testing.T) {
	var w Writer
	w.SetPooled(true)
	value := make([]byte, 100_000)
	if n := testing.AllocsPerRun(10, func() { w.Bulk(value); w.Bulk(value); w.Release() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

package bus

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/test/suite"
)

// BenchmarkCall is one call at a time: the round trip.
func BenchmarkCall(b *testing.B) {
	y := newYard(b)
	from, to := y.open("a"), y.open("b")
	to.Handle(1, echo)
	body := make([]byte, 100)
	from.Call(context.Background(), "b", 1, body) //nolint:errcheck // connects
	b.ReportAllocs()
	for b.Loop() {
		if _, err := from.Call(context.Background(), "b", 1, body); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCallAsync keeps many calls under way, as sessions that forward do.
func BenchmarkCallAsync(b *testing.B) {
	for _, depth := range []int{1, 16, 64, 256} {
		b.Run(itoa(depth), func(b *testing.B) { async(b, depth) })
	}
}

func itoa(n int) string {
	if n < 10 {
		return string(rune('0' + n))
	}
	return itoa(n/10) + itoa(n%10)
}

func async(b *testing.B, depth int) {
	y := newYard(b)
	from, to := y.open("a"), y.open("b")
	to.Handle(1, echo)
	body := make([]byte, 100)
	from.Call(context.Background(), "b", 1, body) //nolint:errcheck // connects
	free := make(chan struct{}, depth)
	done := func(_ []byte, err error) {
		if err != nil {
			b.Error(err)
		}
		<-free
	}
	before := from.Stats()
	b.ReportAllocs()
	for b.Loop() {
		free <- struct{}{}
		from.CallAsync("b", 1, body, 0, done)
	}
	for range depth {
		free <- struct{}{}
	}
	after := from.Stats()
	b.ReportMetric(float64(after.FramesOut-before.FramesOut)/float64(after.Writes-before.Writes), "frames/write")
}

// BenchmarkCallParallel is many goroutines that each wait for their own.
func BenchmarkCallParallel(b *testing.B) {
	y := newYard(b)
	from, to := y.open("a"), y.open("b")
	to.Handle(1, echo)
	b.ReportAllocs()
	b.SetParallelism(25)
	b.RunParallel(func(pb *testing.PB) {
		body := make([]byte, 100)
		for pb.Next() {
			if _, err := from.Call(context.Background(), "b", 1, body); err != nil {
				b.Error(err)
			}
		}
	})
}

// responder answers a replica's requests at once, as an idle Raft would.
func responder(t *Transport) {
	for {
		select {
		case rpc := <-t.Consumer():
			switch r := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				rpc.Respond(&raft.AppendEntriesResponse{Term: r.Term, Success: true}, nil)
			case *raft.InstallSnapshotRequest:
				handle, _ := io.ReadAll(rpc.Reader)
				from, err := t.Stream(handle)
				if err == nil {
					_, err = io.Copy(io.Discard, from)
				}
				rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
			}
		case <-t.stop:
			return
		}
	}
}

func twoReplicas(b testing.TB) (from, to *Transport) {
	y := newYard(b)
	x, z := y.open("a"), y.open("b")
	from, to = x.Transport(1, "a#1.1", 1), z.Transport(1, "b#1.1", 1)
	var wg sync.WaitGroup
	wg.Go(func() { responder(to) })
	b.Cleanup(func() { to.Close(); wg.Wait() })
	return from, to
}

// BenchmarkPipeline is a group's appends of one entry of 100 bytes.
func BenchmarkPipeline(b *testing.B) {
	for _, size := range []int{100, 10_000, 1 << 20} {
		b.Run(itoa(size), func(b *testing.B) {
			from, _ := twoReplicas(b)
			p, _ := from.AppendEntriesPipeline("b#1.1", "")
			var wg sync.WaitGroup
			done := make(chan struct{})
			wg.Go(func() {
				for {
					select {
					case <-p.Consumer():
					case <-done:
						return
					}
				}
			})
			entry := &raft.Log{Index: 1, Term: 1, Data: make([]byte, size)}
			b.ReportAllocs()
			b.SetBytes(int64(size))
			var last raft.AppendFuture
			for b.Loop() {
				req := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{entry}}
				var err error
				if last, err = p.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
					b.Fatal(err)
				}
			}
			last.Error()
			close(done)
			wg.Wait()
			p.Close()
		})
	}
}

// BenchmarkHeartbeat is a heartbeat in a hurry: a read's barrier.
func BenchmarkHeartbeat(b *testing.B) {
	from, _ := twoReplicas(b)
	req := &raft.AppendEntriesRequest{Term: 1}
	var resp raft.AppendEntriesResponse
	b.ReportAllocs()
	for b.Loop() {
		if err := from.AppendEntries("b#1.1", "", req, &resp); err != nil {
			b.Fatal(err)
		}
	}
}

type zeros struct{ left int }

func (z *zeros) Read(p []byte) (int, error) {
	if z.left == 0 {
		return 0, io.EOF
	}
	n := min(len(p), z.left)
	z.left -= n
	return n, nil
}

// BenchmarkSnapshot streams 256 MB.
func BenchmarkSnapshot(b *testing.B) {
	from, _ := twoReplicas(b)
	const size = 256 << 20
	b.SetBytes(size)
	b.ReportAllocs()
	for b.Loop() {
		var resp raft.InstallSnapshotResponse
		if err := from.InstallSnapshot("b#1.1", "", &raft.InstallSnapshotRequest{SnapshotVersion: 1}, &resp, &zeros{size}); err != nil || !resp.Success {
			b.Fatal(err, resp)
		}
	}
}

// TestLongEntriesDoNotDelayHeartbeats sends entries of 64 MB one after the other, and
// heartbeats and another group's appends beside them. Behind each other as many of these
// would come through as entries do.
func TestLongEntriesDoNotDelayHeartbeats(t *testing.T) {
	suite.Extended(t)
	from, _ := twoReplicas(t)
	second := from.bus.Transport(2, "a#1.1", 1)
	var wg sync.WaitGroup
	var over atomic.Bool
	var entries atomic.Int64
	beats := int64(0)
	wg.Go(func() {
		defer over.Store(true)
		entry := &raft.Log{Index: 1, Term: 1, Data: make([]byte, 64<<20)}
		for ; !over.Load(); entries.Add(1) {
			var resp raft.AppendEntriesResponse
			if err := from.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, Entries: []*raft.Log{entry}}, &resp); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for end := time.Now().Add(700 * time.Millisecond); !over.Load() && (entries.Load() < 2 || time.Now().Before(end)); beats++ {
		var resp raft.AppendEntriesResponse
		if err := from.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1}, &resp); err != nil {
			t.Fatal(err)
		}
		// No such replica there: the refusal comes the same way.
		second.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1}, &resp) //nolint:errcheck // as said
	}
	over.Store(true)
	wg.Wait()
	t.Logf("%d heartbeats and appends beside %d entries", beats, entries.Load())
	if beats < 4*entries.Load() {
		t.Errorf("%d heartbeats and appends came through beside %d entries", beats, entries.Load())
	}
}

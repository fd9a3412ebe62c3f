package bus_test

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/hashicorp/raft"
)

// pair runs f with two replicas of a group in virtual time.
func pair(t *testing.T, change func(*bus.Options), f func(t *testing.T, from, to *bus.Transport)) {
	joined(t, change, nil, f)
}

// joined is pair that shows the buses as well.
func joined(t *testing.T, change func(*bus.Options), opened func(*bus.Bus), f func(t *testing.T, from, to *bus.Transport)) {
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 1, MinDelay: time.Millisecond})
		var ends []*bus.Transport
		for _, name := range []string{"a", "b"} {
			o := bus.Options{Self: name, ClusterName: "test", ClusterID: "id"}
			if change != nil {
				change(&o)
			}
			b, err := net.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			if opened != nil {
				opened(b)
			}
			b.SetResolver(net.Addr)
			defer b.Close()
			ends = append(ends, b.Transport(1, bus.ServerID(name, "1", 1), 1))
		}
		f(t, ends[0], ends[1])
	})
}

func TestSnapshotsKeepToTheirRate(t *testing.T) {
	both := func(o *bus.Options) { o.SnapshotRate = 1 << 20 }
	snapshotTakes(t, 5<<20, 4*time.Second, 6*time.Second, both)
	opened := 0
	receiver := func(o *bus.Options) { // takes twice as much as it would send
		if opened++; opened == 2 {
			o.SnapshotRate = 1 << 20
		}
	}
	snapshotTakes(t, 10<<20, 4*time.Second, 6*time.Second, receiver)
}

// TestACopyUnderWayTakesANewRate: eight of ten seconds' bytes are left when the rate grows
// eightfold.
func TestACopyUnderWayTakesANewRate(t *testing.T) {
	var from *bus.Bus
	faster := func(*bus.Transport) {
		time.Sleep(2 * time.Second)
		from.SetSnapshotRate(8 << 20)
	}
	opened := func(b *bus.Bus) {
		if from == nil {
			from = b
		}
	}
	took := 10 * time.Second
	joined(t, func(o *bus.Options) {
		if o.Self == "a" {
			o.SnapshotRate = 1 << 20
		}
	}, opened, func(t *testing.T, a, b *bus.Transport) {
		go faster(a)
		took = copies(t, a, b, 10<<20)
	})
	if took < 2500*time.Millisecond || took > 5*time.Second {
		t.Errorf("it took %s, want 3 s", took)
	}
}

func snapshotTakes(t *testing.T, size int, least, most time.Duration, options func(*bus.Options)) {
	t.Helper()
	pair(t, options, func(t *testing.T, from, to *bus.Transport) {
		if took := copies(t, from, to, size); took < least || took > most {
			t.Errorf("%d bytes took %v, not %v to %v", size, took, least, most)
		}
	})
}

// copies has a snapshot sent, and tells how long that took.
func copies(t *testing.T, from, to *bus.Transport, size int) time.Duration {
	t.Helper()
	go func() {
		rpc := <-to.Consumer()
		handle, _ := io.ReadAll(rpc.Reader)
		r, err := to.Stream(handle)
		n := int64(0)
		if err == nil {
			n, err = io.Copy(io.Discard, r)
		}
		rpc.Respond(&raft.InstallSnapshotResponse{Success: n == int64(size)}, err)
	}()
	start := time.Now()
	var resp raft.InstallSnapshotResponse
	err := from.InstallSnapshot("b#1.1", "", &raft.InstallSnapshotRequest{SnapshotVersion: 1}, &resp, bytes.NewReader(make([]byte, size)))
	if err != nil || !resp.Success {
		t.Errorf("%d bytes: success %v, %v", size, resp.Success, err)
	}
	return time.Since(start)
}

func TestInterceptorAnswersInsteadOfRaft(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, to *bus.Transport) {
		later := make(chan raft.RPC, 1)
		to.SetIntercept(func(rpc *raft.RPC) bool {
			switch r := rpc.Command.(type) {
			case *raft.RequestVoteRequest:
				rpc.Respond(&raft.RequestVoteResponse{Term: 7}, nil)
				return false
			case *raft.TimeoutNowRequest:
				if string(r.Addr) != "word\x00of mine" || string(r.ID) != "a#1.1" {
					t.Errorf("address %q, id %q", r.Addr, r.ID)
				}
				later <- *rpc
				return false
			}
			return true
		})
		vote := raft.RequestVoteResponse{Granted: true}
		if err := from.RequestVote("b#1.1", "", &raft.RequestVoteRequest{Term: 3}, &vote); err != nil || vote.Term != 7 || vote.Granted {
			t.Errorf("%+v, %v", vote, err)
		}
		go func() {
			rpc := <-later
			time.Sleep(time.Second)
			rpc.Respond(&raft.TimeoutNowResponse{}, nil)
		}()
		start := time.Now()
		req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{Addr: []byte("word\x00of mine")}}
		if err := from.TimeoutNow("b#1.1", "", req, &raft.TimeoutNowResponse{}); err != nil || time.Since(start) < time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		if n := len(to.Consumer()); n != 0 {
			t.Errorf("%d requests reached Raft", n)
		}
	})
}

func TestAHeartbeatTakesOneRoundTrip(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, to *bus.Transport) {
		go func() {
			for range 2 {
				rpc := <-to.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
			}
		}()
		for _, step := range []struct{ low, top time.Duration }{{0, 20 * time.Millisecond}, {2 * time.Millisecond, 3 * time.Millisecond}} { // the first one dials
			start := time.Now()
			if err := from.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(start); took < step.low || took > step.top {
				t.Errorf("took %v, want %v to %v", took, step.low, step.top)
			}
		}
	})
}

func TestEachRequestEndsAtItsOwnTimeout(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, _ *bus.Transport) { // nobody answers
		var all sync.WaitGroup
		ask := func(timeout time.Duration, request func() error) {
			all.Go(func() {
				start := time.Now()
				err := request()
				if took := time.Since(start); err == nil || took < timeout || took > timeout+50*time.Millisecond {
					t.Errorf("a request with a timeout of %v ended after %v: %v", timeout, took, err)
				}
			})
		}
		ask(2*time.Second, func() error { // on the connection of the heartbeats, with a later deadline
			return from.RequestVote("b#1.1", "", &raft.RequestVoteRequest{Term: 1}, &raft.RequestVoteResponse{})
		})
		for range 12 {
			time.Sleep(70 * time.Millisecond)
			ask(400*time.Millisecond, func() error {
				return from.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
			})
		}
		all.Wait()
	})
}

// TestALongAppendInAPipelineIsSplit looks at the requests that one becomes, and
// that the first refusal decides.
func TestALongAppendInAPipelineIsSplit(t *testing.T) {
	for _, refuse := range []uint64{0, 5} {
		pair(t, func(o *bus.Options) { o.MaxAppend = 30 }, func(t *testing.T, from, to *bus.Transport) {
			go func() {
				next, term := uint64(1), uint64(0)
				for next <= 10 {
					rpc := <-to.Consumer()
					r := rpc.Command.(*raft.AppendEntriesRequest)
					if r.PrevLogEntry != next-1 || r.PrevLogTerm != term || len(r.Entries) > 3 {
						t.Errorf("request behind %d/%d with %d entries, want behind %d/%d", r.PrevLogEntry, r.PrevLogTerm, len(r.Entries), next-1, term)
					}
					next, term = next+uint64(len(r.Entries)), 2
					rpc.Respond(&raft.AppendEntriesResponse{Term: 2, Success: refuse == 0 || next <= refuse, LastLog: next - 1}, nil)
				}
			}()
			p, err := from.AppendEntriesPipeline("b#1.1", "")
			if err != nil {
				t.Fatal(err)
			}
			req := &raft.AppendEntriesRequest{Term: 2}
			for i := range uint64(10) {
				req.Entries = append(req.Entries, &raft.Log{Index: i + 1, Term: 2, Data: make([]byte, 10)})
			}
			f, err := p.AppendEntries(req, &raft.AppendEntriesResponse{})
			if err != nil {
				t.Fatal(err)
			}
			if got := <-p.Consumer(); got != f || f.Error() != nil || f.Response().Success != (refuse == 0) || len(req.Entries) != 10 {
				t.Errorf("refused at %d: %+v, %v", refuse, f.Response(), f.Error())
			}
			p.Close()
		})
	}
}

func TestCloseEndsPendingCalls(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, to *bus.Transport) {
		done := make(chan error, 2)
		go func() {
			done <- from.AppendEntries("b#1.1", "", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
		}()
		p, _ := from.AppendEntriesPipeline("b#1.1", "")
		f, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1}, &raft.AppendEntriesResponse{})
		if err != nil {
			t.Fatal(err)
		}
		go func() { done <- f.Error() }()
		time.Sleep(100 * time.Millisecond)
		start := time.Now()
		from.Close()
		for range 2 {
			if err := <-done; err == nil || time.Since(start) > time.Millisecond {
				t.Errorf("%v after %v", err, time.Since(start))
			}
		}
	})
}

// TestAsyncAppend tells its answer to a function, and a pipeline passes it on.
func TestAsyncAppend(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, to *bus.Transport) {
		go func() {
			for _, yes := range []bool{true, false} {
				rpc := <-to.Consumer()
				r := rpc.Command.(*raft.AppendEntriesRequest)
				rpc.Respond(&raft.AppendEntriesResponse{Term: 2, Success: yes, LastLog: r.PrevLogEntry}, nil)
			}
		}()
		type answer struct {
			last uint64
			resp raft.AppendEntriesResponse
			err  error
		}
		answers := make(chan answer, 1)
		done := func(last uint64, resp *raft.AppendEntriesResponse, err error) { answers <- answer{last, *resp, err} }
		req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 6, Entries: []*raft.Log{{Index: 7, Term: 2}, {Index: 8, Term: 2}}}
		for _, yes := range []bool{true, false} {
			if err := from.AppendAsync("b#1.1", req, done); err != nil {
				t.Fatal(err)
			}
			if got := <-answers; got.err != nil || got.last != 8 || got.resp.Success != yes || got.resp.Term != 2 {
				t.Errorf("%+v, want success %v", got, yes)
			}
		}
		p, err := from.AppendEntriesPipeline("b#1.1", "")
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		f, err := p.(interface {
			Settled(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error)
		}).Settled(req, &raft.AppendEntriesResponse{})
		if err != nil {
			t.Fatal(err)
		}
		if got := <-p.Consumer(); got != f || got.Error() != nil || !got.Response().Success || got.Response().Term != 2 || got.Request() != req {
			t.Errorf("%+v, %v", got.Response(), got.Error())
		}
		if err := from.AppendAsync("b#1.1", req, done); err != nil {
			t.Fatal(err)
		}
		if got := <-answers; got.err == nil { // nobody answers
			t.Errorf("%+v", got)
		}
		from.Close()
		if err := from.AppendAsync("b#1.1", req, done); err == nil {
			t.Error("a closed transport takes it")
		}
	})
}

func TestAnOverloadedReplicaRefusesRequestsAndRecovers(t *testing.T) {
	pair(t, nil, func(t *testing.T, from, to *bus.Transport) {
		const requests = 200
		var answered, refused atomic.Int64
		send := func(index uint64) {
			args := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index}
			err := from.AppendAsync("b#1.1", args, func(last uint64, resp *raft.AppendEntriesResponse, err error) {
				switch {
				case errors.Is(err, bus.ErrUnsent):
					refused.Add(1)
				case err != nil || resp.LastLog != last:
					t.Errorf("request %d got the answer %+v, %v", last, resp, err)
				default:
					answered.Add(1)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		room := int64(cap(to.Consumer()))
		for round := range int64(2) {
			for i := range uint64(requests) {
				send(i + 1)
			}
			time.Sleep(100 * time.Millisecond)
			if got, want := refused.Swap(0), requests-room; got != want {
				t.Errorf("round %d: %d requests were refused, want %d", round, got, want)
			}
			for len(to.Consumer()) > 0 {
				rpc := <-to.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{LastLog: rpc.Command.(*raft.AppendEntriesRequest).PrevLogEntry}, nil)
			}
			time.Sleep(100 * time.Millisecond)
			if got := answered.Swap(0); got != room {
				t.Errorf("round %d: %d requests were answered, want %d", round, got, room)
			}
		}
	})
}

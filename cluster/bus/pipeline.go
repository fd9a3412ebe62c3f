package bus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline sends appends to one replica without waiting for their answers, up
// to Options.MaxPipeline of them and MaxPipelined bytes.
type pipeline struct {
	t    *Transport
	to   *remote
	done chan raft.AppendFuture

	mu     sync.Mutex
	room   sync.Cond
	flight int // requests not answered
	bytes  int // of their entries
	err    error
}

// future is a request in a pipeline.
type future struct {
	p     *pipeline
	req   *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	start time.Time
	bytes int
	err   error
	ready sync.WaitGroup

	left   int // requests that are not through, if it was split, and one for the sender; under p.mu
	failed bool
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	// More places than are ever in flight: the reader of a connection must not
	// wait for Raft.
	p := &pipeline{t: t, to: t.remote(id), done: make(chan raft.AppendFuture, 4*t.bus.opts.MaxPipeline)}
	p.room.L = &p.mu
	return p, nil
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &future{p: p, req: args, resp: resp, start: time.Now(), left: 1}
	f.ready.Add(1)
	m := p.t.message(raftAppend, p.to)
	n, more := p.t.fit(args.Entries)
	m.entries, m.timeout, m.waiter = args, p.t.bus.opts.RaftTimeout+more, f
	f.bytes = m.bulk()
	if err := p.enter(f.bytes); err != nil {
		return nil, err
	}
	var err error
	if n == len(args.Entries) {
		err = p.to.peer.postRaft(slotCalls, &m)
	} else {
		err = p.split(f, &m, n)
	}
	if err != nil {
		p.leave(f.bytes, err)
		return nil, unsent(string(p.to.id), err)
	}
	return f, nil
}

// Settled is AppendEntries for a request that the replica has answered for already, by
// AppendAsync.
func (p *pipeline) Settled(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	*resp = raft.AppendEntriesResponse{Term: args.Term, Success: true}
	f := &future{p: p, req: args, resp: resp, start: time.Now()}
	select {
	case p.done <- f:
		return f, nil
	default:
		return nil, unsent(string(p.to.id), ErrBusy)
	}
}

// split sends a request over Options.MaxAppend as several, of which the first has
// n entries: Raft would send what was left off no sooner than its next turn. The
// future is through when all are, and the first that fails decides.
func (p *pipeline) split(f *future, m *message, n int) error {
	rest := f.req.Entries
	part := *f.req
	m.waiter = (*share)(f)
	for len(rest) > 0 {
		part.Entries = rest[:n]
		next := part // a message on its way keeps its entries
		m.entries = &next
		p.mu.Lock()
		f.left++
		p.mu.Unlock()
		if err := p.to.peer.postRaft(slotCalls, m); err != nil {
			return err
		}
		last := rest[n-1]
		part.PrevLogEntry, part.PrevLogTerm = last.Index, last.Term
		rest = rest[n:]
		var more time.Duration
		n, more = p.t.fit(rest)
		m.timeout += more
	}
	(*share)(f).done()
	return nil
}

// share is a future as the waiter of one request of several.
type share future

func (s *share) answered(body []byte, err error) {
	var resp raft.AppendEntriesResponse
	if err == nil {
		err = decodeAppendReply(body, &resp)
	}
	p := s.p
	p.mu.Lock()
	if s.err == nil && !s.failed {
		*s.resp, s.err = resp, err
		s.failed = err != nil || !resp.Success
	}
	p.mu.Unlock()
	s.done()
}

// done counts a request that is through; the last one finishes the future.
func (s *share) done() {
	s.p.mu.Lock()
	s.left--
	through := s.left == 0
	s.p.mu.Unlock()
	if through {
		(*future)(s).finish(s.err)
	}
}

// enter waits for a place in the pipeline. A place is free when the answer has
// come and, if many have, when Raft has looked at them.
func (p *pipeline) enter(bytes int) error {
	o := &p.t.bus.opts
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.err == nil && (p.flight >= o.MaxPipeline || p.flight > 0 && p.bytes+bytes > o.MaxPipelined) {
		p.room.Wait()
	}
	for waited := time.Duration(0); p.err == nil && p.flight+len(p.done) >= cap(p.done); waited += lookAgain {
		if waited > o.RaftTimeout {
			p.err = unsent(string(p.to.id), ErrBusy)
		}
		p.mu.Unlock()
		time.Sleep(lookAgain)
		p.mu.Lock()
	}
	if p.err == nil && p.t.closed() {
		p.err = unsent(string(p.to.id), ErrClosed)
	}
	if p.err != nil {
		return p.err
	}
	p.flight++
	p.bytes += bytes
	return nil
}

// lookAgain is the pause between looks whether Raft has taken answers.
const lookAgain = 100 * time.Microsecond

func (p *pipeline) leave(bytes int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.flight--
	p.bytes -= bytes
	if err != nil && p.err == nil {
		p.err = err
	}
	p.room.Broadcast()
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.done }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = unsent(string(p.to.id), ErrClosed)
	}
	p.room.Broadcast()
	return nil
}

// answered takes the answer of a request that was not split.
func (f *future) answered(body []byte, err error) {
	if err == nil {
		err = decodeAppendReply(body, f.resp)
	}
	f.finish(err)
}

// finish passes the answer to Raft. A failed request is handed over too, with an
// answer that says no: Raft leaves the pipeline then and starts anew.
func (f *future) finish(err error) {
	p := f.p
	if err == nil {
		p.to.addRoundTrip(time.Since(f.start))
	} else {
		*f.resp = raft.AppendEntriesResponse{}
	}
	if p.t.acked != nil && f.resp.Success && f.resp.Term == f.req.Term {
		p.t.acked(p.to.id, f.req.Term, f.req.PrevLogEntry+uint64(len(f.req.Entries)))
	}
	f.err = err
	f.ready.Done()
	p.leave(f.bytes, err)
	select {
	case p.done <- f:
	default: // Raft has left this pipeline, or must begin a new one
		p.Close()
	}
}

// Error implements raft.AppendFuture.
func (f *future) Error() error {
	f.ready.Wait()
	return f.err
}

// Start implements raft.AppendFuture.
func (f *future) Start() time.Time { return f.start }

// Request implements raft.AppendFuture.
func (f *future) Request() *raft.AppendEntriesRequest { return f.req }

// Response implements raft.AppendFuture.
func (f *future) Response() *raft.AppendEntriesResponse { return f.resp }

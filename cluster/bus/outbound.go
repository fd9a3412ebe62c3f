package bus

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/protocol/pack"
)

// raftCall is a request of Raft that a goroutine waits for.
type raftCall struct {
	t    *Transport
	what raftKind
	resp any
	done chan error // of one place
}

func newRaftCall() any { return &raftCall{done: make(chan error, 1)} }

func (r *raftCall) answered(body []byte, err error) {
	if err == nil {
		err = decodeReply(r.what, body, r.resp)
	}
	r.done <- err
}

func decodeReply(w raftKind, body []byte, resp any) error {
	if a, ok := resp.(*raft.AppendEntriesResponse); ok {
		return decodeAppendReply(body, a)
	}
	version, term, yes, err := decodeVerdict(body)
	header := raft.RPCHeader{ProtocolVersion: version}
	switch r := resp.(type) {
	case *raft.RequestVoteResponse:
		r.RPCHeader, r.Term, r.Granted = header, term, yes
	case *raft.RequestPreVoteResponse:
		r.RPCHeader, r.Term, r.Granted = header, term, yes
	case *raft.InstallSnapshotResponse:
		r.RPCHeader, r.Term, r.Success = header, term, yes
	case *raft.TimeoutNowResponse:
		r.RPCHeader = header
	default:
		err = fmt.Errorf("internal error: cannot decode the response to Raft message type %d", w)
	}
	return err
}

// message begins a request of this group.
func (t *Transport) message(w raftKind, to *remote) message {
	return message{op: opRaft, class: RaftRequest, kind: uint8(w), lane: laneGroups + t.group,
		relay: t.relay.Load(), group: t.group, epoch: t.epoch, from: string(t.local), to: string(to.id)}
}

// request sends a message and waits for the answer.
func (t *Transport) request(slot int, to *remote, m *message, resp any) error {
	if t.closed() {
		return unsent(string(to.id), ErrClosed)
	}
	call := t.bus.raftCalls.Get().(*raftCall)
	call.t, call.what, call.resp = t, raftKind(m.kind), resp
	m.waiter = call
	if err := to.peer.postRaft(slot, m); err != nil {
		t.bus.raftCalls.Put(call)
		return unsent(string(to.id), err)
	}
	err := <-call.done
	call.t, call.resp = nil, nil
	t.bus.raftCalls.Put(call)
	return err
}

// isHeartbeat tells the requests of Raft's heartbeat loop, which carry nothing;
// a group may put words of its own into PrevLogTerm.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return len(r.Entries) == 0 && r.PrevLogEntry == 0 && r.LeaderCommitIndex == 0
}

// AppendEntries implements raft.Transport. Entries over Options.MaxAppend are
// left off args, which Raft takes for what was sent; it sends the rest at once.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	to := t.remote(id)
	m := t.message(raftAppend, to)
	m.entries, m.timeout = args, t.bus.opts.RaftTimeout
	if isHeartbeat(args) {
		m.kind, m.timeout = uint8(raftAppend|whatNow), t.bus.opts.HeartbeatTimeout
		return t.request(slotUrgent, to, &m, resp)
	}
	n, more := t.fit(args.Entries)
	args.Entries, m.timeout = args.Entries[:n], m.timeout+more
	return t.request(slotCalls, to, &m, resp)
}

// appendCall is an append whose answer a function gets.
type appendCall struct {
	t     *Transport
	to    *remote
	start time.Time
	last  uint64
	resp  raft.AppendEntriesResponse
	done  func(last uint64, resp *raft.AppendEntriesResponse, err error)
}

var appendCalls = sync.Pool{New: func() any { return new(appendCall) }}

func (a *appendCall) answered(body []byte, err error) {
	if err == nil {
		err = decodeAppendReply(body, &a.resp)
	}
	if err == nil {
		a.to.addRoundTrip(time.Since(a.start))
	}
	a.done(a.last, &a.resp, err)
	*a = appendCall{}
	appendCalls.Put(a)
}

// AppendAsync is AppendEntries for a caller who does not wait, and who may use args again
// at once. If it returns nil, done is called once with the index of the last entry and the
// answer, which is valid during the call; it must not wait either.
func (t *Transport) AppendAsync(id raft.ServerID, args *raft.AppendEntriesRequest, done func(last uint64, resp *raft.AppendEntriesResponse, err error)) error {
	if t.closed() {
		return unsent(string(id), ErrClosed)
	}
	n, more := t.fit(args.Entries)
	if n < len(args.Entries) {
		return unsent(string(id), ErrTooLarge)
	}
	to := t.remote(id)
	call := appendCalls.Get().(*appendCall)
	call.t, call.to, call.start, call.last, call.done = t, to, time.Now(), args.PrevLogEntry+uint64(n), done
	m := t.message(raftAppend, to)
	m.entries, m.timeout, m.waiter = args, t.bus.opts.RaftTimeout+more, call
	if err := to.peer.postRaft(slotCalls, &m); err != nil {
		return unsent(string(id), err)
	}
	return nil
}

// slowest is the speed in bytes a second that an append's time limit allows for.
const slowest = 1 << 20

// fit returns how many of the entries go into one request of Options.MaxAppend,
// and the time that all bytes of those may take.
func (t *Transport) fit(entries []*raft.Log) (n int, d time.Duration) {
	bytes := 0
	for i, e := range entries {
		size := len(e.Data) + len(e.Extensions)
		if i > 0 && (bytes+size > t.bus.opts.MaxAppend || i >= maxEntries) {
			break
		}
		bytes += size
		n++
	}
	return n, time.Duration(bytes) * time.Second / slowest
}

func (t *Transport) vote(w raftKind, id raft.ServerID, body []byte, resp any) error {
	to := t.remote(id)
	m := t.message(w, to)
	m.body, m.timeout = body, t.bus.opts.RaftTimeout
	return t.request(slotUrgent, to, &m, resp)
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	body := appendVote(nil, args.ProtocolVersion, args.Term, args.LastLogIndex, args.LastLogTerm, args.LeadershipTransfer)
	return t.vote(raftVote, id, body, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	body := appendVote(nil, args.ProtocolVersion, args.Term, args.LastLogIndex, args.LastLogTerm, false)
	return t.vote(raftPreVote, id, body, resp)
}

// TimeoutNow implements raft.Transport. RPCHeader.Addr arrives as it is here; in
// all other requests ID and Addr are the sender's id.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.vote(raftTimeoutNow, id, pack.AppendBytes([]byte{byte(args.ProtocolVersion)}, args.Addr), resp)
}

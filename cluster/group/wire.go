package group

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// wire stands between Raft and the transport, and keeps what Raft alone does
// not: it times heartbeats for the lease, makes and keeps promises, lets only
// the named vote, checks orders to take over, and turns snapshots into streams.
//
// A heartbeat carries the leader's commit index in PrevLogTerm, which Raft
// does not read when PrevLogEntry is 0. TimeoutNow carries the leader's term
// behind its name in RPCHeader.Addr.
type wire struct {
	raft.Transport
	group       *Group
	pumped      chan raft.RPC // nil: the transport intercepts
	stop        chan struct{}
	stopped     atomic.Bool
	ignoreClose atomic.Bool // Close is Raft's, in ForceConfiguration, and not meant
	// termless: Raft is in a term that the disk has not taken (stable.go).
	termless atomic.Bool
}

// interceptor is a transport that shows each request before Raft gets it;
// false: it was answered. Of others wire pumps the channel.
type interceptor interface {
	SetIntercept(func(*raft.RPC) bool)
}

// ackReporter is a transport that reports the successful appends of its pipelines, whose answers go to Raft.
type ackReporter interface {
	OnPipelineAck(func(id raft.ServerID, term, last uint64))
}

// streamer is a transport whose snapshot requests carry a handle of their stream.
type streamer interface {
	Stream(handle []byte) (io.Reader, error)
}

var (
	errMuted     = errors.New("the replica is paused or not running")
	errVoteLease = errors.New("cannot vote until the current leader's lease expires")
	errStale     = errors.New("the request is from before the latest election")
	errMayNot    = errors.New("the candidate is not eligible to become the leader")
	errPhantoms  = errors.New("the candidate cannot become the leader until it has the latest Raft log entries")
	errDuplicate = errors.New("the replica already has the snapshot's data")
)

func newWire(g *Group) *wire {
	w := &wire{Transport: g.opts.Transport, group: g, stop: make(chan struct{})}
	if t, ok := g.opts.Transport.(ackReporter); ok {
		t.OnPipelineAck(g.holds.acknowledge)
	}
	if t, ok := g.opts.Transport.(interceptor); ok {
		t.SetIntercept(w.intercept)
	} else {
		w.pumped = make(chan raft.RPC)
		go w.pump()
	}
	return w
}

func (w *wire) pump() {
	for {
		select {
		case rpc := <-w.Transport.Consumer():
			if !w.intercept(&rpc) {
				continue
			}
			select {
			case w.pumped <- rpc:
			case <-w.stop:
				return
			}
		case <-w.stop:
			return
		}
	}
}

// Consumer implements raft.Transport.
func (w *wire) Consumer() <-chan raft.RPC {
	if w.pumped != nil {
		return w.pumped
	}
	return w.Transport.Consumer()
}

// SetHeartbeatHandler implements raft.Transport. The fast path is not used: it
// would run beside Raft's main thread and could set a term back.
func (w *wire) SetHeartbeatHandler(func(raft.RPC)) {}

// Close implements raft.WithClose.
func (w *wire) Close() error {
	if w.ignoreClose.Load() || w.stopped.Swap(true) {
		return nil
	}
	close(w.stop)
	if c, ok := w.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

// muted reports that this replica must say nothing.
func (w *wire) muted() bool {
	return w.group.broken.Load() || w.stopped.Load() || w.termless.Load() || !w.group.permitted()
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// provenCommit is the commit index that a follower may take from a request: only up to the
// last entry that the request proves to be the leader's (Raft, figure 2). Raft takes it up
// to the end of the follower's own log, where entries of an earlier leader may stand that
// were never committed. Both ends apply it: the follower for leaders that do not, the
// leader for followers that do not.
func provenCommit(args *raft.AppendEntriesRequest) uint64 {
	return min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
}

// lastOf is the index at which a request ends.
func lastOf(args *raft.AppendEntriesRequest) uint64 {
	if n := len(args.Entries); n > 0 {
		return args.Entries[n-1].Index
	}
	return args.PrevLogEntry
}

// AppendEntries implements raft.Transport.
func (w *wire) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if w.muted() {
		return errMuted
	}
	if isHeartbeat(args) {
		return w.raftHeartbeat(id, to, args, resp)
	}

	err := w.sendEntries(id, to, args, resp)
	if err != nil {
		// The entries are unpinned by now, so a long wait holds no memory of the log.
		args.Entries = nil
		w.awaitReturn(ServerID(id), args.Term)
	}
	return err
}

// sendEntries sends one request outside a pipeline, and records what the follower has.
func (w *wire) sendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	defer w.group.log.pin(args.Entries).release()
	if _, err := w.group.log.load(args); err != nil {
		return err
	}
	if w.group.log.removes(id, args.Entries) {
		return errRemoved
	}
	peer := w.group.peers.get(id, args.Term)
	args.LeaderCommitIndex = w.group.announced(provenCommit(args))
	peer.sent.Store(args.PrevLogEntry) // Raft may have gone back
	err := w.Transport.AppendEntries(id, to, args, resp)
	if err == nil {
		peer.silent.Store(false)
	}
	if err == nil && resp.Success && resp.Term == args.Term {
		peer.toldCommit(args.LeaderCommitIndex)
		peer.match(lastOf(args))
		w.group.holds.acknowledge(id, args.Term, lastOf(args))
		w.group.noteSent(peer, lastOf(args))
	}
	return err
}

// raftHeartbeat sends a heartbeat of Raft's and learns from its answer.
func (w *wire) raftHeartbeat(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	g := w.group
	own := *args // Raft uses its request again
	own.PrevLogTerm = g.committed()
	last := g.raft().LastIndex()
	peer := g.peers.get(id, args.Term)
	matched := peer.timesMatched()
	sent := g.opts.Now()
	err := w.Transport.AppendEntries(id, to, &own, resp)
	peer.silent.Store(err != nil)
	if err != nil {
		peer.committed.Store(0) // it may come back from its disk, which has no commit index
		return err
	}
	if !resp.Success || resp.Term != args.Term {
		return nil
	}
	g.lease.answered(ServerID(id), args.Term, sent)
	peer.heard(resp.LastLog, last, matched, g.opts.Now())
	g.onHeartbeatAnswered(peer, args.Term)
	return nil
}

// ownHeartbeat sends one of the group's own, for a barrier or a hand-over. It returns
// where the follower's log ends.
func (w *wire) ownHeartbeat(id ServerID, term uint64) (end uint64, err error) {
	if w.muted() {
		return 0, errMuted
	}
	args := &raft.AppendEntriesRequest{RPCHeader: w.header(), Term: term}
	args.Leader = args.Addr
	args.PrevLogTerm = w.group.committed()
	var resp raft.AppendEntriesResponse
	sent := w.group.opts.Now()
	if err := w.Transport.AppendEntries(raft.ServerID(id), raft.ServerAddress(id), args, &resp); err != nil {
		return 0, err
	}
	if !resp.Success || resp.Term != term {
		return 0, ErrNotLeader
	}
	w.group.lease.answered(id, term, sent)
	return resp.LastLog, nil
}

func (w *wire) header() raft.RPCHeader {
	local := raft.ServerID(w.group.opts.Local)
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(local),
		Addr:            w.EncodePeer(local, w.LocalAddr()),
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (w *wire) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	if w.muted() {
		return nil, errMuted
	}
	// Without a pipeline, Raft sends until the follower has caught up, and at the follower's pace.
	if g := w.group; g.log.onlyInSpill(g.peers.get(id, g.Leads()).sent.Load() + 1) {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	p, err := w.Transport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return &pipeline{AppendPipeline: p, wire: w, id: id}, nil
}

type pipeline struct {
	raft.AppendPipeline
	wire *wire
	id   raft.ServerID
	peer *peer // nil before the first

	commit batchedCommit
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.wire.muted() {
		return nil, errMuted
	}
	defer p.wire.group.log.pin(args.Entries).release()
	shortened, err := p.wire.group.log.load(args)
	if err != nil {
		return nil, err
	}
	if shortened { // a pipeline sends one request for each new entry
		defer p.wire.group.resend()
	}
	if p.wire.group.log.removes(p.id, args.Entries) {
		return nil, errRemoved
	}
	if p.peer == nil {
		p.peer = p.wire.group.peers.get(p.id, args.Term)
	}
	due := p.wire.group.holdWhileQuiet(p.peer, args)
	if s, able := p.AppendPipeline.(settledPipeline); able && !due && p.wire.group.fastPath.awaitReplicated(p.peer, args) {
		p.wire.group.noteSent(p.peer, lastOf(args))
		return s.Settled(args, resp)
	}
	p.tell(args)
	f, err := p.AppendPipeline.AppendEntries(args, resp)
	if err != nil {
		return nil, err
	}
	p.wire.group.noteSent(p.peer, lastOf(args))
	if p.peer.lazy.Load() {
		p.wire.group.delayLazyFollower(args)
	}
	return f, nil
}

// tell sets the commit index of a request.
func (p *pipeline) tell(args *raft.AppendEntriesRequest) {
	p.commit.advance(p.wire.group, args.LeaderCommitIndex, args.Entries)
	args.LeaderCommitIndex = p.commit.index
	args.LeaderCommitIndex = provenCommit(args)
	p.peer.toldCommit(args.LeaderCommitIndex)
}

// RequestVote implements raft.Transport.
func (w *wire) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := w.mayCampaign(args.Term, args.LeadershipTransfer, true); err != nil {
		return err
	}
	return w.Transport.RequestVote(id, to, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (w *wire) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := w.mayCampaign(args.Term, false, false); err != nil {
		return err
	}
	t, ok := w.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("internal error: the network transport does not support Raft pre-vote requests")
	}
	return t.RequestPreVote(id, to, args, resp)
}

// mayCampaign returns why this replica must not ask for votes. A candidate has
// given its own vote: where that breaks a promise, it must not win. An order to
// take over lifts the promise if it was the leader's of the term before.
func (w *wire) mayCampaign(term uint64, transfer, binding bool) error {
	g := w.group
	switch {
	case w.muted() || !g.ready():
		return errMuted
	case !g.isCandidate():
		return errMayNot
	case g.log.hasPhantoms():
		return errPhantoms
	case transfer && g.voteLease.toldToCampaign()+1 != term:
		return errStale
	case binding && g.forbidsVote(g.opts.Local, term, transfer):
		return errVoteLease
	}
	return nil
}

// forbidsVote reports whether a vote would break a promise to a leader, or to the holders of read leases.
func (g *Group) forbidsVote(candidate ServerID, term uint64, transfer bool) bool {
	return g.voteLease.forbids(candidate, term, transfer, g.opts.Now()) || g.HasReadLeases()
}

// TimeoutNow implements raft.Transport. Whoever is told to take over may be
// elected against all promises, so the lease ends first. It returns
// in this term only if the order is refused, because an unanswered one may still arrive.
func (w *wire) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	g := w.group
	term := g.leadership.openTerm.Load()
	if w.muted() || !g.current(term) {
		return errMuted
	}
	g.lease.suspend()
	g.leadership.incumbent.Store(false)
	own := *args
	own.Addr = binary.BigEndian.AppendUint64(append(bytes.Clone(args.Addr), 0), term)
	err := w.Transport.TimeoutNow(id, to, &own, resp)
	if err != nil && strings.HasSuffix(err.Error(), errMayNot.Error()) { // only the text of an error crosses the bus
		g.lease.resume(term)
	}
	return err
}

// InstallSnapshot implements raft.Transport. The log is held for the peer
// until it has caught up (tend).
func (w *wire) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if w.muted() {
		return errMuted
	}
	peer := w.group.peers.get(id, args.Term)
	s, _ := data.(*stream)
	if s != nil && w.group.isSilent(peer) {
		var err error
		if s, err = w.group.snapshots.retake(s, peer, args); err != nil {
			return err
		}
		defer s.Close()
		data = s
	}
	peer.filling(s)
	err := w.Transport.InstallSnapshot(id, to, args, resp, data)
	arrived := err == nil && resp.Success
	if arrived {
		peer.match(args.LastLogIndex)
		peer.sent.Store(args.LastLogIndex)
	}
	peer.filled(s, arrived)
	return err
}

// intercept sees each request before Raft does. False: it was answered here.
func (w *wire) intercept(rpc *raft.RPC) bool {
	if w.muted() || !w.group.ready() {
		rpc.Respond(nil, errMuted)
		return false
	}
	switch args := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		witness := w.group.witness.Load()
		if isHeartbeat(args) {
			w.onHeartbeat(args)
			if witness {
				w.answerAsWitness(rpc, true)
			} else if w.group.log.queue.replaying() {
				w.answerWithApplied(rpc)
			}
			return !w.answerForRaft(rpc, args)
		}
		if witness {
			return w.refuse(rpc, args)
		}
		if w.group.snapshots.filling.Load() > 0 { // Raft comes to it when that has ended
			w.answerAsWitness(rpc, false)
		} else if rest := w.group.log.withoutKnown(args); rest != nil {
			args, rpc.Command = rest, rest
		}
		if proven := provenCommit(args); proven < args.LeaderCommitIndex {
			own := *args // the sender may still read its request
			own.LeaderCommitIndex = proven
			rpc.Command = &own
		}
	case *raft.RequestVoteRequest:
		return w.vote(rpc, args)
	case *raft.RequestPreVoteRequest:
		request := *args
		request.ID = w.someVoter(args.ID)
		if addr, leader := w.group.raft().LeaderWithID(); leader != "" && w.group.leaderTimedOut() {
			request.Addr = w.EncodePeer(leader, addr) // Raft refuses all but its leader
		}
		rpc.Command = &request
	case *raft.TimeoutNowRequest:
		return w.onTimeoutNow(rpc, args)
	case *raft.InstallSnapshotRequest:
		return w.group.snapshots.incoming(rpc, args)
	}
	return true
}

// answerForRaft answers a heartbeat in place of Raft. Either its main thread writes a long entry to
// the disk, and the leader would take this replica for dead; or it has no need to wake (quiet.go).
//
// It is the answer that Raft would give now: a heartbeat of the term that it is in changes
// nothing. That is asked behind the promise (onHeartbeat), so whoever gets this replica's vote for a
// later term either has it from before, and then Raft is in that term, or does not get it.
func (w *wire) answerForRaft(rpc *raft.RPC, args *raft.AppendEntriesRequest) (done bool) {
	g, r := w.group, w.group.raft()
	if g.witness.Load() || args.Term != r.CurrentTerm() || r.State() != raft.Follower {
		return false
	}
	if g.log.storingSince.Load() == 0 && !g.bringsNothingNew(args) {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: w.header(), Term: args.Term, LastLog: r.LastIndex(), Success: true}, nil)
	return true
}

func (w *wire) onHeartbeat(args *raft.AppendEntriesRequest) {
	g := w.group
	if args.Term < g.raft().CurrentTerm() {
		return
	}
	now := g.opts.Now()
	g.voteLease.grant(args.Term, ServerID(args.ID), now, g.opts.Timings.VoteLease)
	g.voteLease.observe(args.PrevLogTerm, g.applier.index.Load(), now)
	g.leadership.heardLeader()
}

// someVoter returns the candidate's ID if it has a vote by this replica's configuration, else
// that of another voter.
//
// Whether the candidate, or this replica, has one by that configuration is no matter (section
// 4.1 of the Raft dissertation): an older one may be the newest that came here. If the leader has
// died that gave one of them its vote, and only the other has heard of it, nobody else could ever
// be elected. Raft would refuse the candidate. For a vote it leaves that check out where a request
// has no ID; for a pre-vote it does not. It looks at the log as always.
func (w *wire) someVoter(candidate []byte) (id []byte) {
	for _, s := range w.group.raft().GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if string(s.ID) == string(candidate) {
			return candidate
		}
		id = []byte(s.ID)
	}
	return id
}

// vote lets Raft decide, but no grant leaves that breaks a promise. A grant that
// was withheld is as a lost one.
func (w *wire) vote(rpc *raft.RPC, args *raft.RequestVoteRequest) bool {
	candidate, term, transfer := ServerID(args.ID), args.Term, args.LeadershipTransfer
	request := *args
	request.ID = nil                                                  // see someVoter
	request.LeadershipTransfer = transfer || w.group.leaderTimedOut() // else Raft refuses while it knows a leader
	rpc.Command = &request
	answer := rpc.RespChan
	own := make(chan raft.RPCResponse, 1)
	rpc.RespChan = own
	go func() {
		select {
		case a := <-own:
			if resp, ok := a.Response.(*raft.RequestVoteResponse); ok && resp.Granted &&
				w.group.forbidsVote(candidate, term, transfer) {
				a = raft.RPCResponse{Error: errVoteLease}
			}
			answer <- a
		case <-w.stop:
			answer <- raft.RPCResponse{Error: errMuted}
		}
	}()
	return true
}

// onTimeoutNow accepts the order only of the leader that this replica follows, in
// its term: an order that was long on its way would depose a later leader.
func (w *wire) onTimeoutNow(rpc *raft.RPC, args *raft.TimeoutNowRequest) bool {
	g := w.group
	n := len(args.Addr) - 9
	if n < 0 || args.Addr[n] != 0 {
		rpc.Respond(nil, errStale)
		return false
	}
	term := binary.BigEndian.Uint64(args.Addr[n+1:])
	_, leader := g.raft().LeaderWithID()
	switch {
	case !Candidacy(g.candidacy.Load()).acceptsTransfer(), g.witness.Load():
		rpc.Respond(nil, errMayNot)
		return false
	case term != g.raft().CurrentTerm() || string(leader) != string(args.ID):
		rpc.Respond(nil, errStale)
		return false
	}
	g.voteLease.noteTimeoutNow(term)
	return true
}

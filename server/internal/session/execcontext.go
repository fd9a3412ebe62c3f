package session

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/keyuse"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// execContext is what a thread needs to run commands: one call, one view of the
// keyspace, scratch for arguments. Each event loop has one for all of its
// sessions; goroutines of connections and workers borrow one each.
type execContext struct {
	call       engine.Call
	out        *protocol.Writer  // where the replies of the session at hand go
	readAhead  request.ReadAhead // what is read of the session's input
	times      stats.Run         // takes the calls' times
	rand       command.Rand      // each call gets a fork
	until      uint32            // so many calls until one is shown to hot
	hot        *stats.HotKeys
	hotRate    stats.HotRate
	hotKeys    [][]byte      // room for those of the present call
	dirty      int64         // changes of the keyspace in this iteration
	flags      command.Flags // of the present command, by which it is checked
	evictFirst bool          // the present command waits for eviction, on a worker
	iteration  atomic.Uint32 // odd while the loop serves a session
	alarm      *time.Timer   // of its waits for scripts; nil before the first

	largeRequest, largeReply int // sizes above which commands are logged

	probesStripes bool // see checkStripes
	skipsCommit   bool // ignoresData holds for all commands since Serve was called

	measures bool // what commands take
	measured measured

	collects  engine.Inflight // takes the calls that cannot be answered at once; nil: all can
	begun     *inflight       // what it has taken of the session at hand; nil: nothing
	pipeline  *pipeline       // instead of begun: the scripts and transactions that it has collected
	following []byte          // the input after the current command
	_         [64]byte

	changes atomic.Int64 // dirty of the iterations that are over
}

// noteChanges adds an iteration's changes to those that INFO shows.
func (srv *Service) noteChanges(l *execContext) {
	if l.dirty != 0 {
		l.changes.Add(l.dirty)
		l.dirty = 0
	}
}

// Changes is how often the keyspace changed since the start.
func (srv *Service) Changes() (sum int64) {
	for _, l := range srv.loops {
		sum += l.changes.Load()
	}
	return sum + srv.borrowed.Load()
}

// maxIdleInput limits the input buffer that the arguments of one command keep alive.
const maxIdleInput = 64 << 10

func (srv *Service) newExecContext(shard *stats.Shard) *execContext {
	l := &execContext{times: stats.Run{Shard: shard}, rand: command.NewRand(srv.entropy()), hot: srv.hotKeys.Sampled()}
	l.call.DB, l.call.Budget.Node = srv.ks.View(), srv.ks
	l.readAhead.Init()
	return l
}

// enter takes the execution context of a connection's thread. Goroutine connections run side
// by side on one shard, so theirs come from a pool.
func (srv *Service) enter(c *network.Conn) *execContext {
	if i := c.Loop(); i < len(srv.loops) {
		return srv.loops[i]
	}
	return srv.contexts.Get().(*execContext)
}

// statsOf is where a connection's thread counts.
func (srv *Service) statsOf(c *network.Conn) *stats.Shard {
	if i := c.Loop(); i < len(srv.loops) {
		return srv.loops[i].times.Shard
	}
	return srv.stats.Shared()
}

func (srv *Service) leave(c *network.Conn, l *execContext) {
	srv.noteChanges(l)
	l.readAhead.Trim()
	if c.Loop() >= len(srv.loops) {
		srv.giveBack(l)
	}
}

// giveBack returns a context to the pool. It must not refer to its last request: a transaction refers to the others
// of its group and to their contexts, so one reference would keep all the requests of a burst alive.
func (srv *Service) giveBack(l *execContext) {
	srv.borrowed.Add(l.changes.Swap(0) + l.dirty)
	l.dirty, l.probesStripes = 0, false
	l.out, l.call.Out, l.call.Cmd, l.call.Inflight = nil, nil, nil, nil
	l.call.ForgetArgs()
	l.call.Writes = nil
	l.call.Budget.Join(nil)
	l.call.Budget.Own = command.Attempt{}
	if cap(l.call.Keys) > request.ArgsRoom {
		l.call.Keys = nil
	}
	clear(l.call.Keys[:cap(l.call.Keys)])
	srv.contexts.Put(l)
}

// begin makes the execution context run for a session: its database, protocol version and
// the clock of this iteration.
func (l *execContext) begin(s *session, out *protocol.Writer, now int64) {
	out.SetProto(s.caller.Proto())
	l.out = out
	c := &l.call
	c.Out, c.Now = out, now
	c.DB.Select(s.caller.DB())
	c.Settings = s.srv.settings.Load()
	c.NoTouch, c.Budget.Copied = s.settings.NoTouch(), s.caller.Forwarded()
	c.Budget.Own.Claim = nil
	s.claim.Lend(&c.Budget.Own)
	c.Origin, c.Node = s.caller.Origin()
	c.Writes = &s.writes
	c.Age, c.Chosen, c.Home, c.Replica = s.age, s.chose, s.caller.OnClusterPort(), s.caller.OnReplicaPort()
	c.Routed, c.StrictKeys = s.caller.Routed(), s.strictKeys
	l.measures, l.measured = s.srv.measures(now), measured{slot: -1}
	l.largeRequest, l.largeReply = s.srv.stats.LargeRequests.Limit(), s.srv.stats.LargeReplies.Limit()
	l.times.Start()
	l.readAhead.Forget() // what a panic left, as the next
	if l.pipeline, l.following = nil, nil; l.begun != nil {
		l.begun, l.collects = nil, nil
	}
}

// releaseInput forgets the arguments and keys of the last commands. Any one of them would keep the whole input
// buffer alive, and that memory would displace keys.
func (l *execContext) releaseInput() {
	c := &l.call
	c.ForgetArgs()
	c.Keys = nil
	clear(c.Events[len(c.Events):cap(c.Events)])
	l.readAhead.ReleaseInput()
}

// load makes a command the execution context's call.
func (l *execContext) load(cmd *command.Command, args [][]byte) *engine.Call {
	c := &l.call
	c.Cmd, c.Args = cmd, args
	c.Budget.BeginCall()
	c.Rand = l.rand.Fork()
	if l.until--; l.until > 2*stats.HotSample {
		l.showHot(c)
	}
	return c
}

// showHot shows the keys of a call to those who count hot keys, and throws a die when to
// do so next.
func (l *execContext) showHot(c *engine.Call) {
	stands := float64(l.hotRate.Every())
	l.hotKeys = l.hotKeys[:0]
	if c.Cmd.Flags&(command.Write|command.Read) != 0 {
		l.hotKeys = c.Cmd.KeysOf(c.Args, l.hotKeys)
	}
	// The cost is per key. The cap keeps one huge call from making a quiet server's sample sparse.
	const maxWeight = 32
	for range min(max(len(l.hotKeys), 1), maxWeight) {
		l.hotRate.Note(c.Now)
	}
	l.until = uint32(c.Rand.Seed()>>32) % (2*l.hotRate.Every() - 1) // Every()-1 on average
	write := c.Cmd.Is(command.Write) && !keyuse.Of(c.Cmd.Name).Kind.IsRead()
	for _, key := range l.hotKeys {
		l.hot.Note(key, c.DB.Index(), write, stands, c.Now)
	}
	clear(l.hotKeys) // they are the client's bytes
}

// beginServe lends the context to a session for one call of Serve.
func (l *execContext) beginServe(s *session) {
	s.strictKeys = s.srv.strictKeysFor(s)
	s.removals.ExpectNone() // all earlier commands have been answered
	l.begin(s, s.conn.Out(), s.conn.Now())
	l.call.Cmd = s.last.Load() // showLastCommand must not publish another session's command if none runs now
	l.probesStripes = s.srv.net.Stalled()
	l.openInflight(s.srv.log)
	l.call.Budget.Own.Claim = &s.claim
	l.skipsCommit = s.long.Load() == nil && !s.push.Holds() && s.push.Tracker() == nil
}

// endServe submits the collected calls, and hands over the replies after mark. Serve has used a part of size bytes.
func (l *execContext) endServe(s *session, mark, used, size int) {
	c := s.conn
	if l.skipsCommit && !s.push.Holds() {
		c.SkipCommit()
	}
	s.reportRemovals()
	s.submit(l)
	if s.push.Holds() && !s.wait.owesReply() {
		s.push.Release(c.Out())
	}
	s.claim.Deliver(c.Out(), mark, s.wait.call.Load() != nil, s.wait.rule().keepsReplyTurn)
	if !s.srv.runsInline {
		s.chargeTurn(used, size)
		s.forgetPipelinedWrites(size - used)
	}
	if c.Loop() >= len(s.srv.loops) {
		s.srv.mode.flush() // a thread of its own has no iterations
	}
	if size > maxIdleInput {
		l.releaseInput()
	}
}

// Prefetch prefetches the first keys of several connections of a loop, in the database that it used last.
func (srv *Service) Prefetch(loop int, inputs [][]byte) {
	l := srv.loops[loop]
	l.readAhead.Prefetch(l.call.DB, inputs)
}

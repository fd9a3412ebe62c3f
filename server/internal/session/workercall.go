package session

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// workerCall is a command that runs on a worker while its session is suspended. It owns
// what an execution context lends otherwise: copies of the arguments, a view and a writer.
type workerCall struct {
	pending
	exec     *execContext
	out      protocol.Writer
	ns       int64        // time it took
	worked   int64        // of which it did not wait
	executed int64        // for which its script or batch ran on this node
	reread   bool         // the loop has begun the read, and has counted its hits and misses
	blocks   bool         // it waits for something to take
	long     *longCommand // that the arguments are of; nil: they are copies
	copies   request.Copies
	script   *scriptCall // what more it needs to run scripts; nil: it runs none

	pipeline *pipeline // instead of one command
	claim    claim.Worker

	holdsInput bool // the connection is charged for the copied arguments

	// end is set once by the worker (finished) and once by the session when
	// the connection closes (abandoned); whoever comes second cleans up.
	end atomic.Int32
}

const (
	finished  = 1
	abandoned = 2
	left      = 3 // the loop that waited for a script waits no longer
)

// newWorkerCall has the session wait for what a context runs, which may block.
func (s *session) newWorkerCall(exec *execContext) *workerCall {
	w := &workerCall{exec: exec, claim: claim.Worker{Claim: &s.claim}}
	w.session, w.work = s, w
	s.wait.call.Store(&w.pending)
	return w
}

// moveCall gives a command a context and arguments of its own.
func (s *session) moveCall(cmd *command.Command, args [][]byte, now int64) *workerCall {
	w := s.newWorkerCall(s.srv.contexts.Get().(*execContext))
	w.exec.begin(s, &w.out, now)
	w.exec.call.Cmd, w.blocks = cmd, cmd.Is(command.Blocking)
	w.exec.call.Popped = command.Popped{}
	s.noteWrite(cmd, args)
	w.out.SetPooled(!w.blocks)
	if w.exec.call.Args, w.long = args, s.retainLong(cmd); w.long == nil {
		w.exec.call.Args = w.copies.Add(cmd, args)
	}
	if w.exec.measures {
		s.measure(w.exec, cmd, args)
	}
	return w
}

// runOnWorker has a worker run a command, so that the loop goes on serving others.
func (s *session) runOnWorker(l *execContext, cmd *command.Command, args [][]byte) {
	w := s.moveCall(cmd, args, l.call.Now)
	w.exec.evictFirst, w.reread = l.evictFirst, l.call.Later && l.call.Budget.Own.Unwound() && cmd.Is(command.Read)
	// Eviction may pause for seconds. The copy counts as input meanwhile, so that further uploads stay in their sockets.
	if w.holdsInput = l.evictFirst && w.long == nil && !s.srv.log.MayBlock(); w.holdsInput {
		s.conn.SetHeld(request.Size(args))
	}
	if w.reread {
		w.claim.Defer(l.call.Budget.Own.Deferred())
	}
	s.push.Hold(s.runsBatch(cmd, args))
	l.call.Cmd = cmd // for publish
	s.last.Store(cmd)
	workers := s.srv.workersOf(cmd)
	if s.srv.log.MayBlock() && s.runsBatch(cmd, args) { // it holds no more than a partition
		workers = s.batchWorkers(cmd, args)
	} else if s.srv.log.MayBlock() && s.scripted(cmd) { // SCRIPT and FUNCTION wait for other nodes, and hold no stripes meanwhile
		workers = s.srv.scripts.Workers()
	} else if s.scripted(cmd) {
		s.runScripts(w, l)
		return
	}
	s.park(forWorker, nil, stats.Nanotime())
	w.start(workers)
}

// start queues the call for one of the workers.
func (w *workerCall) start(workers *engine.Workers) {
	w.claim.Bind(&w.exec.call.Budget.Own, workers)
	if workers != w.session.srv.readers {
		w.cost = workerCost
	}
	workers.Go(w.run)
}

// putAside has the present command go on elsewhere, without a worker: it does nothing
// but wait. work replies to out; gone tells that nobody wants the reply any more.
func (s *session) putAside(reason waitReason, c *engine.Call, work func(out *protocol.Writer, gone func() bool)) {
	w := s.moveCall(c.Cmd, c.Args, c.Now)
	s.push.Hold(false)
	s.push.ReleaseRedirects() // the wait may be long
	s.park(reason, nil, stats.Nanotime())
	go func() {
		began := stats.Nanotime()
		work(&w.out, func() bool { return w.end.Load() == abandoned })
		w.ns = stats.Nanotime() - began
		w.completed()
	}()
}

// workersOf are the workers that a command runs on: those who wait long have some of
// their own.
func (srv *Service) workersOf(cmd *command.Command) *engine.Workers {
	if own := &srv.locals[cmd.ID()]; own.lingers || own.allNodes && srv.clustered {
		return srv.readers
	}
	return srv.workers
}

// mostInspected is how many guards and commands of a transaction a loop looks at to choose its workers.
const mostInspected = 256

// batchWorkers are the workers of a command that runs a batch in a cluster. A partition runs one at a time, so
// those whose keys have one leader mostly wait for a round trip, and many may. Others may all run at once, or
// wait for each other's partitions.
func (s *session) batchWorkers(cmd *command.Command, args [][]byte) *engine.Workers {
	var room [8][]byte
	keys := cmd.KeysOf(args, room[:0])
	if tx := s.batch.Transaction(); s.srv.locals[cmd.ID()].exec && len(tx.Guards())+len(tx.Calls()) <= mostInspected {
		for i := range tx.Guards() {
			keys = append(keys, tx.Guards()[i].Key)
		}
		for _, q := range tx.Calls() {
			keys = q.Cmd.KeysOf(q.Args, keys)
		}
	}
	if len(keys) == 0 || !s.srv.mode.hasOneLeader(s.caller.DB(), keys) {
		return s.srv.scripts.Workers()
	}
	return s.srv.scripts.OrderedWorkers()
}

// run is the worker's part.
func (w *workerCall) run() {
	w.exec.times.Start()
	w.performInTurn()
	w.out.Recycle(0)
	w.session.push.AwaitPeers()
	w.ns = w.exec.times.Lap()
	w.worked = w.ns
	if w.script != nil && w.end.CompareAndSwap(0, finished) {
		w.script.soon <- struct{}{}
		return
	}
	w.completed()
}

// executionTime returns the call's duration for the slow log. In a cluster, the worker of a batch or a write
// mostly waits, and the nodes that execute it time it. KEYS keeps its whole duration, because each partition's share
// may be below the threshold.
func (w *workerCall) executionTime() int64 {
	s, c := w.session, &w.exec.call
	logged := s.srv.locals[c.Cmd.ID()].run == nil && c.Cmd.Is(command.Write)
	if request.RunsScript(c.Cmd) || s.srv.log.MayBlock() && (logged || c.Cmd.Group == "transactions" || s.spans(c.Cmd, c.Args)) {
		return w.executed
	}
	return w.worked
}

// completed has the session finish the call, unless it has closed.
func (w *workerCall) completed() {
	if w.end.Swap(finished) == abandoned {
		w.release()
		return
	}
	w.session.conn.Post(w.finish)
}

// perform runs the command.
func (w *workerCall) perform() {
	s, l := w.session, w.exec
	if w.pipeline != nil {
		w.pipeline.run(l)
		return
	}
	replicatedBatch := s.srv.log.MayBlock() && s.runsBatch(l.call.Cmd, l.call.Args) && w.spooledDeletion() == nil
	if replicatedBatch {
		w.startBatch()
	}
	if w.long != nil && replicatedBatch {
		l.call.Args, l.call.Keys = w.copies.Add(l.call.Cmd, l.call.Args), nil // a cluster may keep a batch after it has answered
		w.releaseArguments()
	} else if w.long != nil && l.call.Cmd.Run != nil {
		l.call.ReleaseArgs = w.releaseArguments
		defer func() { l.call.ReleaseArgs = nil }()
	}
	if w.script != nil {
		defer w.lockOutLoops()()
	}
	if l.evictFirst && !s.srv.makeRoom(l.call.Now, s.srv.engine.IsProtected(&l.call)) {
		l.out.Error(s.failTransaction(l.call.Cmd, s.srv.ks.FullError()))
		return
	}
	if l.evictFirst {
		if full := s.srv.enforceQuotas(l.call.Now, l.call.DB.Index(), l.call.Cmd, l.call.Args); full != nil {
			l.out.Error(s.failTransaction(l.call.Cmd, full))
			return
		}
	}
	if w.reread {
		defer l.call.DB.MuteLookups(l.call.DB.MuteLookups(true))
	}
	s.run(l, l.call.Cmd, l.call.Args)
}

// releaseArguments frees a long command's buffers once the log has its own copy of the arguments.
func (w *workerCall) releaseArguments() {
	w.copies.Retain(w.exec.call.Args[0])
	w.long.Release()
	w.long = nil
	w.session.conn.Post(func(c *network.Conn) { c.SetHeld(0) })
	w.session.srv.node.WakeCron() // it returns the pages to the system
}

// reply writes what the command replied. One that found nothing begins to block.
func (w *workerCall) reply(c *network.Conn) {
	s, l := w.session, w.exec
	defer s.srv.giveBack(l)
	defer w.copies.Release()
	defer w.out.Release()
	if w.long != nil || w.holdsInput {
		defer c.SetHeld(0)
		defer w.long.Release()
	}
	defer s.push.Release(c.Out())
	if w.pipeline != nil {
		s.writes.inFlight = allBuckets
		w.pipeline.reply(c, l, w.ns)
		return
	}
	if s.srv.monitors.Active() {
		monitorConn{s}.show(l.call.Cmd, l.call.Args)
	}
	switch ticket := l.call.Ticket.(type) {
	case *engine.Waiter:
		s.await(l)
		return
	case *spanningWait:
		l.call.Ticket = nil
		ticket.awaitSignals()
		return
	}
	s.removals.Confirm(l.call.Cmd, &w.out, 0)
	s.account(l, w.ns, w.worked, w.out.Errors() > 0)
	s.noteSlow(l, w.executionTime())
	l.measured.done(l.times.Shard, w.out.Len())
	if w.out.Len() > l.largeReply {
		s.noteLargeReply(l, l.call.Cmd, l.call.Args, w.out.Len())
	}
	s.push.EndCachingOption(l.call.Cmd)
	mark := c.Out().Mark()
	w.out.MoveTo(c.Out())
	if s.mutes(l.call.Cmd) {
		c.Out().Truncate(mark)
	} else if s.explainOOM(c.Out(), mark); s.signalOutage(l.call.Cmd, c.Out(), mark) {
		s.closeAt(mark)
	} else {
		s.withholdPop(popOf(&l.call), w.ns > int64(promptPop), c.Out(), mark)
	}
	if s.is(closing) {
		c.CloseAfterFlush()
	}
}

func (w *workerCall) abandon() {
	if w.end.Swap(abandoned) == finished {
		w.release()
	}
}

func (w *workerCall) release() {
	c := &w.exec.call
	switch waiter, waits := c.Ticket.(*engine.Waiter); {
	case waits && !waiter.Cancel():
		w.session.putBack(pop{c.Cmd, c.Args, waiter.Popped()}, waiter.Out().Drain())
	case w.blocks && c.Ticket == nil:
		w.session.putBack(popOf(c), w.out.Drain())
	case w.pipeline != nil && w.pipeline.endsWithPop():
		last := w.pipeline.steps[len(w.pipeline.steps)-1]
		w.session.putBack(pop{last.Cmd, last.Args, last.Popped}, last.Reply)
	}
	w.out.Release()
	w.exec.call.Ticket = nil
	w.long.Release()
	w.copies.Release()
	w.session.claim.Finish()
	w.session.srv.giveBack(w.exec)
}

// roomPoll is how often a write checks whether flushed keys or other memory have been freed for it.
const roomPoll = 5 * time.Millisecond

// EvictToLimit evicts until the node is within maxmemory, step by step. False: the policy lets
// nothing more be evicted.
func (srv *Service) EvictToLimit(now int64) bool { return srv.makeRoom(now, false) }

// makeRoom is EvictToLimit for a write. A protected write overdraws instead of waiting for a snapshot.
func (srv *Service) makeRoom(now int64, protected bool) bool {
	defer srv.NoteEvent("eviction-cycle", time.Now())
	for {
		switch srv.log.PerformEvictions(now) {
		case engine.EvictOK:
			return true
		case engine.EvictFailed:
			return false
		}
		if protected && srv.engine.MayOverdraw() {
			return true
		}
		if protected && srv.ks.Evicts() && srv.engine.EvictionPaused() {
			srv.ks.YieldToProtectedWrites()
		}
		if srv.engine.AwaitsFlushed() || srv.ks.AwaitsSnapshots() {
			time.Sleep(roomPoll)
		} else if srv.engine.EvictionPaused() {
			srv.ks.Pacer().Wait()
		}
	}
}

// AwaitWorkers waits until all commands on workers, and all alarms, have ended. Afterwards, popped elements are no
// longer put back, because the log is about to close.
func (srv *Service) AwaitWorkers() {
	srv.blocked.alarms.Close()
	srv.readers.Wait()
	srv.workers.Wait()
	srv.blocked.logClosed.Store(true)
}

package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Hooks connect replicas to the rest of the server. See shard.Options. All may be nil.
type Hooks struct {
	Publish         func(*command.Event)
	EventsInDoubt   func() // may be nil
	BeforeCommit    func() // may be nil
	Led             func(p int, term uint64, leads bool)
	Busy            func() time.Duration
	Unwritable      func(p int) bool
	AnnounceRecords func(p int, databases []int, committed func()) (known bool)
}

// Shared holds the services that the replicas of one node have in common.
type Shared struct {
	Hooks
	Speculations SpeculationObserver // may be replaced before the node starts
	ExpiryDue    chan struct{}       // signaled when a replica has expired data to delete

	rounds  *host.Rounds
	homes   Homes
	readers sync.Pool // *reader
	node    fsm.Node
	queues  []*atomic.Int64        // the bytes in each queue
	rules   atomic.Pointer[[]Rule] // nil until SetRules
}

// NewShared returns the services for the replicas of h.
func NewShared(h *host.Host, rounds *host.Rounds, homes Homes, hooks Hooks) *Shared {
	s := &Shared{Hooks: hooks, Speculations: noObserver{}, ExpiryDue: make(chan struct{}, 1), rounds: rounds, homes: homes}
	settings := func() *command.Settings { return h.Settings() } // tests replace the host's function
	s.node = fsm.Node{Engine: h.Engine, Table: h.Table, Settings: settings, Slow: h.Slow, Cluster: h}
	s.readers.New = func() any { return newReader(h) }
	return s
}

// Replica is this node's replica of one partition. While it leads, it also queues and proposes the writes.
type Replica struct {
	Observers *fsm.Observers
	Marks     *marks.State
	Clock     *Clock
	History   History
	Duty      ExpiryDuty
	Events    HeldEvents

	host   *host.Host
	shared *Shared
	p      int

	mu        sync.Mutex // guards the state, the queue and the gate
	term      uint64     // guarded by mu; of the latest leadership
	state     stateCell
	queue     writeQueue
	admission admission
	blocked   blockedCalls

	dependents dependents

	prepared   atomic.Pointer[preparedTx] // nil unless the machine has a prepared transaction; changes with applyMu held
	unprepared atomic.Bool                // a transaction runs here that may wait for other partitions

	// applyMu serializes applying, speculating and restoring. An event loop never waits for it.
	applyMu      sync.Mutex
	machine      *fsm.Machine                // changes with applyMu held
	replies      []fsm.Reply                 // guarded by applyMu; scratch space
	changed      KeySet                      // guarded by applyMu; scratch space
	speculated   atomic.Pointer[speculation] // nil if the keyspace has only committed changes
	script       runningScript
	runningSince atomic.Int64 // ms; when the running transaction began, or 0

	// sizeBeforeClear is the size of the partition before an uncommitted transaction that deletes many keys, or 0.
	sizeBeforeClear atomic.Int64

	// Readers check these counters before and after a read.
	gate       atomic.Uint64 // odd while the keyspace has uncommitted changes
	generation atomic.Uint64 // odd while the data is being replaced
	redoing    atomic.Uint64 // odd while only a part of an entry's effects is applied

	settling atomic.Bool // a settle entry is queued or in flight

	settledAtSplit atomic.Uint64 // settled when the layout last changed

	lastIndex    atomic.Uint64
	evictedTo    atomic.Uint64 // lastIndex when an eviction last succeeded
	lateSamples  []uint32      // guarded by mu
	pendingRules *[]Rule       // see SyncRules

}

// New returns the replica of partition p. UseMemory must be called before it is used.
func New(h *host.Host, shared *Shared, p int, m *marks.State) *Replica {
	r := &Replica{host: h, shared: shared, p: p, Marks: m, Clock: &Clock{host: h, p: p}}
	r.machine = fsm.NewMachine(&shared.node, p, m, r.Duty.shift)
	r.Observers, r.Clock.machine = r.machine.Observers(), r.machine
	r.History, r.Events = History{host: h, base: h.Origin()}, HeldEvents{shared: shared, p: p}
	r.Duty = ExpiryDuty{keys: h.Keyspace, p: p, state: &r.state}
	r.queue, r.script = writeQueue{mu: &r.mu, state: &r.state}, runningScript{mu: &r.mu, gate: &r.gate}
	r.blocked = blockedCalls{host: h, clock: r.Clock, push: r.push, byID: map[wire.BatchID]*blockedCall{}}
	r.admission = admission{host: h, p: p, readers: &shared.readers, clock: r.Clock}
	shared.queues = append(shared.queues, &r.queue.queuedBytes)
	notify := func(kind fsm.ChangeKind) func(int, []byte, store.Mark) {
		return func(db int, key []byte, mark store.Mark) {
			if r.Leads() {
				r.Observers.Notify(fsm.Change{Kind: kind, DB: db, Key: key, Mark: mark})
			}
		}
	}
	m.OnMark, m.OnConflict = notify(fsm.Marked), notify(fsm.Conflicted)
	return r
}

// Tick does the periodic work. now is the node's time.
func (r *Replica) Tick(now int64) {
	steady := clock.Steady()
	r.setReadOnly(r.shared.Unwritable != nil && r.shared.Unwritable(r.p))
	r.checkTime(now)
	r.Settle()
	r.CheckExpiry()
	r.Duty.trim()
	r.askOutcome(steady)
	r.releaseAnnounced()
	r.admitWaiting() // reads that a transaction interrupted just before a long pause
	r.refuseWhileBusy()
	r.failOverdue(steady)
	r.checkStalledReads(steady)
	r.publishEvictions()
	r.retryAccessSamples()
	if r.host.Cluster.Topology().Partition(r.p).Leader != "" {
		r.machine.AgeReplies(host.TickInterval)
	}
}

// HeldReplies returns the number and the total size of the answers that await a receipt.
func (r *Replica) HeldReplies() (count, size int) { return r.machine.HeldReplies() }

// LastIndex returns the index of the last entry, which may still be being applied.
func (r *Replica) LastIndex() uint64 { return r.lastIndex.Load() }

// ProposeMirrors logs an update from package marks. It does nothing if the queue is busy, so callers repeat it.
func (r *Replica) ProposeMirrors(update []byte) {
	if update != nil {
		r.proposeUnqueued(wire.KindMirrors, update, nil)
	}
}

// writeQueue holds the requests that wait to be proposed or applied. See queue.go.
type writeQueue struct {
	mu    *sync.Mutex // the replica's
	state *stateCell  // the replica's

	queued         []*Request  // guarded by mu; in order of arrival
	inflight       []*proposal // guarded by mu; proposed, in the order of their runs
	retired        [][]byte    // see land
	waitingReads   []*Request  // guarded by mu; they wait for the gate
	working        bool        // guarded by mu; a goroutine is in work
	awaitsRound    bool        // guarded by mu; it is enlisted for the next round
	inRound        bool        // guarded by mu; its round has begun
	rooms          uint64      // guarded by mu; how often Room was called
	lastProposalID uint64      // guarded by mu; of the last entry

	queuedBatches, queuedBytes atomic.Int64 // of queued, readable without mu
}

// diverge requests a resync, because the keyspace has changes that will never commit.
func (r *Replica) diverge(why error) {
	if r.transition(onDiverged).role != diverged {
		r.notifyLeadership(0, false)
		r.host.Logger.Warn("this node's replica of a partition may be inconsistent; resyncing it", "partition", r.p, "why", why)
		r.host.Cluster.Broken(r.p, why)
	}
}

func (r *Replica) setLeading(term uint64, leads bool) {
	defer host.Signal(r.shared.ExpiryDue) // a former leader has events to publish, and may be about to exit
	if leads {
		r.Duty.begin(r.Clock.Committed())
		r.host.Keyspace.AssumeRecordsUsed(r.p, r.host.Clock.Millis())
		r.notifyLeadership(term, true)
		r.becomeLeader(term)
		r.Settle()
		r.advanceAndFlush()
		return
	}
	completeAll(r.stepDown(), host.ErrNotLogged)
	if r.prepared.Load() != nil && r.speculated.Load() != nil {
		r.Events.doubt()
	}
	r.leaveUndecided()
	r.notifyLeadership(0, false)
	r.blocked.redirectAll()
}

func (r *Replica) becomeLeader(term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.term = term
	if x := r.prepared.Load(); x != nil {
		x.heard.Store(clock.Steady()) // a follower does not ask the home
		r.shutGate(undecided)
	}
	if rules := r.shared.rules.Load(); rules != nil {
		if b := r.missingRules(*rules); b != nil { // ahead of the writes that depend on the rules
			r.queue.queued = append(r.queue.queued, b)
			r.queue.count(1, b.Size())
		}
	}
	r.state.fire(onElected)
}

// stepDown ends the leadership, and returns the requests that were waiting.
func (r *Replica) stepDown() (left []*Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.fire(onDeposed)
	if s := r.speculated.Load(); s != nil {
		s.failed = true
	}
	for _, pr := range r.queue.inflight {
		pr.plain = false // it may be lost, so no run of a later term may build on it
	}
	left = append(r.queue.dequeue(len(r.queue.queued)), r.queue.waitingReads...)
	r.queue.waitingReads = nil
	return left
}

func (r *Replica) notifyLeadership(term uint64, leads bool) {
	if !leads {
		r.Observers.Interrupt(errLeadershipLost)
	}
	if f := r.shared.Led; f != nil {
		f(r.p, term, leads)
	}
}

// Term returns the term in which this node leads.
func (r *Replica) Term() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.term
}

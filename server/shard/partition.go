package shard

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// partition is this node's part in a partition: its state, and while the node leads
// it, the queue of its writes (queue.go).
type partition struct {
	Observers *Observers
	state     stateCell
	log       *Log
	p         int

	// gate is odd while the keyspace holds what is not committed: nobody reads it.
	gate             atomic.Uint64
	latestEntryTime  atomic.Int64  // highest Now of an entry: time goes on from there
	lastIndex        atomic.Uint64 // of the last entry, which may be being applied
	lastEntryVersion atomic.Uint32 // version of the last entry; 0: none yet

	writeQueue

	speculated    atomic.Pointer[speculation] // what our keyspace has already; nil: nothing
	events        heldEvents                  // of the speculation
	latestRunTime atomic.Int64                // highest Now of a run, which may have removed what had expired by then
	since         atomic.Int64                // ms; when the transaction that runs here began; 0: none does

	sequencer    sequencer // of the batches that go from here to this partition
	transactions sequencer // of the transactions

	memory    *memory.Account
	evictedTo atomic.Uint64 // the last applied index when an eviction last succeeded

	lateSamples []uint32 // guarded by mu; see accesssamples.go

	lacked *[]Rule // of tick: the rules of which some were lacking when it looked last

	follower followerState
	duty     expiryDuty

	txState
	markState
	timeState

	applyState
}

// writeQueue is what waits to be proposed, or was and is not applied yet: queue.go.
type writeQueue struct {
	mu             sync.Mutex
	queued         []*batch    // guarded by mu; see queue.go
	inflight       []*proposal // guarded by mu; proposed, in the order of their runs
	waitingReads   []*batch    // guarded by mu; they wait for the gate
	working        bool        // guarded by mu; somebody works on the queue
	awaitsRound    bool        // guarded by mu; it is to propose with the next round
	inRound        bool        // guarded by mu; its round has begun
	rooms          uint64      // guarded by mu; how often Room was called
	term           uint64      // guarded by mu; of our leadership
	lastProposalID uint64      // guarded by mu; of the last entry

	queuedBatches, queuedBytes atomic.Int64 // of queued, for those who do not hold mu
}

// applyState is what entries are applied with.
type applyState struct {
	// applyMu is held by whoever applies, speculates or replaces the state: what follows is
	// theirs. Whoever applies waits for it; a loop never does.
	applyMu       sync.Mutex
	db            *store.DB
	call          engine.Call
	out           protocol.Writer
	args          [][]byte
	answer        []byte // scratch
	decoded       batch  // scratch
	unread        bool   // nobody waits for the answers of the entry that is being applied
	changed       keySet // scratch
	prefetch      keyPrefetch
	replies       replyCache
	limits        wire.Limits
	given         *command.Settings // what settings was made of
	mine          command.Settings  // the settings of the entry at hand
	servedBlocked []*batch          // blocking calls that the run at hand has served

	compared uint64 // number of the last comparison that this state took part in
}

func (pt *partition) open(l *Log, p int) {
	pt.log, pt.p, pt.memory = l, p, l.memory.Account(p)
	pt.Observers = &Observers{p: p, charge: l.host.Keyspace.Account(reserve.Feeds)}
	pt.Observers.Add(Checkpointed, l)
	if l.o.Mirrors != nil {
		pt.Observers.Add(Marked, l.o.Mirrors)
	}
	pt.history.base = l.host.Origin()
	pt.db = l.host.Keyspace.View()
	pt.db.RestrictTo(p)
	pt.call.DB, pt.call.Out = pt.db, &pt.out
}

// setEntryVersion has calls mean what they mean in an entry of a version. Other views of the
// keyspace follow the newest that was seen.
func (pt *partition) setEntryVersion(version uint8) {
	pt.call.DB.SetVersion(version)
	pt.lastEntryVersion.Store(uint32(version))
	if version > pt.log.host.Keyspace.Version() {
		pt.log.host.Keyspace.SetVersion(version)
	}
}

// now is the partition's time.
func (pt *partition) now() int64 { return max(pt.clockTime(), pt.latestTime()) }

// latestTime is the highest Now of an entry or a run.
func (pt *partition) latestTime() int64 {
	return max(pt.latestEntryTime.Load(), pt.latestRunTime.Load())
}

// head begins an entry of ours.
func (pt *partition) head(kind uint8, run uint64) wire.Entry { return pt.headAt(kind, run, pt.now()) }

func (pt *partition) headAt(kind uint8, run uint64, now int64) wire.Entry {
	s, version := pt.log.host.Settings(), pt.log.host.EntryVersion()
	if version > 1 && pt.lastEntryVersion.Load() <= 1 {
		now = max(now, pt.latestTime()+1) // by the old rules keys are gone that would live on now
	}
	return wire.Entry{
		Version: version, Kind: kind, Proposer: pt.log.host.Origin(), ProposalID: run,
		Epoch: pt.log.host.Epoch(pt.p),
		Now:   now, Seed: pt.log.host.NewSeed(),
		Limits: wire.Limits{MaxString: uint64(s.MaxString), SparseHLL: uint64(s.SparseHLL)},
	}
}

// breakDown: the keyspace holds what will never be committed.
func (pt *partition) breakDown(why error) {
	if pt.transition(onDiverged).role != diverged {
		pt.notifyLeadership(0, false)
		pt.log.host.Logger.Warn("this node's replica of a partition may be inconsistent; resyncing it", "partition", pt.p, "why", why)
		pt.log.host.Cluster.Broken(pt.p, why)
	}
}

// proposalOf finds the proposal in flight that an entry is; nil if it is not ours. It stays
// in flight until it was applied, so that no speculation begins meanwhile.
func (pt *partition) proposalOf(e *wire.Entry) *proposal {
	if e.Proposer != pt.log.host.Origin() {
		return nil
	}
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, pr := range pt.inflight {
		if pr.proposalID == e.ProposalID {
			pr.applying = true
			return pr
		}
	}
	return nil
}

// applied takes a proposal off those in flight.
func (pt *partition) applied(pr *proposal) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if i := slices.Index(pt.inflight, pr); i >= 0 {
		pt.inflight = slices.Delete(pt.inflight, i, i+1)
		pt.state.fire(pr.ends)
	}
}

// lead begins or ends our leadership.
func (pt *partition) lead(term uint64, leads bool) {
	defer host.Signal(pt.log.expirer.wake) // a former leader has events to publish, and may be about to exit
	if leads {
		pt.duty.begin(pt.latestEntryTime.Load())
		pt.notifyLeadership(term, true)
		pt.becomeLeader(term)
		pt.advance()
		pt.log.groupCommit.start()
		return
	}
	for _, b := range pt.stepDown() {
		b.done(b, host.ErrNotLogged)
	}
	pt.leaveUndecided()
	pt.notifyLeadership(0, false)
	pt.wakeAll()
}

// becomeLeader begins our leadership of a term.
func (pt *partition) becomeLeader(term uint64) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	pt.term = term
	if x := pt.prepared.Load(); x != nil {
		x.heard.Store(clock.Steady()) // a follower does not ask the home
		pt.shutGate(undecided)
	}
	if rules := pt.log.rules.Load(); rules != nil {
		if b := pt.lacking(*rules); b != nil { // before whatever depends on it
			pt.queued = append(pt.queued, b)
			pt.count(1, b.Size())
		}
	}
	pt.state.fire(onElected)
}

// stepDown ends our leadership, and returns what has waited for it.
func (pt *partition) stepDown() (left []*batch) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	pt.state.fire(onDeposed)
	if s := pt.speculated.Load(); s != nil {
		s.failed = true
	}
	for _, pr := range pt.inflight {
		pr.plain = false // it may be lost, so no run of a later term may build on it
	}
	left = append(pt.dequeue(len(pt.queued)), pt.waitingReads...)
	pt.waitingReads = nil
	return left
}

// notifyLeadership tells of our leadership.
func (pt *partition) notifyLeadership(term uint64, leads bool) {
	if !leads {
		pt.Observers.interrupt(errLeadershipLost)
	}
	if f := pt.log.o.Led; f != nil {
		f(pt.p, term, leads)
	}
}

// settings are those of an entry: this node's, with the limits that the entry names.
func (pt *partition) settings(lim wire.Limits) *command.Settings {
	if now := pt.log.host.Settings(); now != pt.given || lim != pt.limits {
		pt.given, pt.limits = now, lim
		pt.mine = *now
		pt.mine.MaxString, pt.mine.SparseHLL = int64(lim.MaxString), int(lim.SparseHLL)
	}
	return &pt.mine
}

var _ engine.Log = (*Log)(nil)
var _ cluster.Machine = (*Log)(nil)
var _ cluster.LogObserver = (*Log)(nil)

// leadTerm is the term in which this node leads.
func (pt *partition) leadTerm() uint64 {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.term
}

package group

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Group is one replica of a Raft group. All methods may be called by any goroutine.
type Group struct {
	opts Options
	live atomic.Pointer[raft.Raft] // replaced by ForceConfiguration only

	stable     raft.StableStore
	log        *log
	wire       *wire
	applier    applier
	snapshots  snapshots
	proposals  proposals
	leadership leadership
	lease      lease
	voteLease  voteLease
	holds      readHolds
	peers      peers
	fastPath   fastPath
	quiet      quiet
	broken     atomic.Bool
	witness    atomic.Bool // this replica votes, and has no state (witness.go)
	nudging    atomic.Bool
	takingOver atomic.Bool
	handing    atomic.Bool  // leadership is being handed over
	eagerUntil atomic.Int64 // on the clock Options.Now: until then no lazy follower is held

	refusedTerm atomic.Uint64 // see permittedIn
	candidacy   atomic.Int32  // a Candidacy

	phase    atomic.Int64 // a duration: of this replica's pace
	patience atomic.Int64 // a duration: how much longer a lazy follower is held to see something committed

	lifecycle
}

// lifecycle is how far the start or the end of a replica has come.
type lifecycle struct {
	running    atomic.Bool // Raft is up: raft may be used
	closed     atomic.Bool
	stopped    chan struct{}
	forcing    sync.Mutex // one ForceConfiguration, or Close
	closing    sync.Once
	background sync.WaitGroup // goroutines that speak to peers
}

// Open starts the replica.
func Open(opts Options) (*Group, error) {
	opts = opts.withDefaults()
	if err := opts.validate(); err != nil {
		return nil, err
	}
	g := &Group{opts: opts, lifecycle: lifecycle{stopped: make(chan struct{})}}
	g.assemble()
	if err := g.start(); err != nil {
		_ = g.wire.Close()
		g.log.close()
		return nil, fmt.Errorf("cannot start Raft: %w", err)
	}
	return g, nil
}

func (g *Group) assemble() {
	disk := Disk{Stable: raft.NewInmemStore()}
	if g.opts.Disk != nil {
		disk = *g.opts.Disk
	}
	g.stable = &stable{StableStore: disk.Stable, group: g}
	g.log = newLog(g.opts.Budget, disk.Log)
	g.log.hidesFirst = g.opts.ID != 0 // the metadata is small
	g.applier = applier{group: g, machine: g.opts.Machine}
	g.log.queue = newApplyQueue(g)
	g.snapshots = snapshots{group: g, disk: disk.Snapshots, arriving: map[uint64]*arrival{}}
	g.proposals = proposals{group: g}
	g.leadership = leadership{group: g, began: time.Now(), raft: make(chan bool, 16), electionTimer: time.NewTimer(g.opts.Timings.electionTimeout(0))}
	g.leadership.heartbeatTimer = time.NewTimer(g.leadership.heartbeatInterval())
	g.lease = lease{group: g}
	g.holds = readHolds{group: g}
	g.peers = peers{group: g, known: map[ServerID]*peer{}}
	g.wire = newWire(g)
	g.fastPath = fastPath{group: g, wake: make(chan struct{}, 1)}
	g.log.room, g.log.retention = g.proposals.room, g.peers.retention
	g.log.onStoring = g.fastPath.onStoring
	g.log.onStored = func(entries []*raft.Log) {
		g.reportStored(entries)
		g.holds.expect(entries[len(entries)-1].Index)
		g.fastPath.onStored(entries)
		g.quiet.end()
		g.awaitCatchUp()
	}
	if g.opts.Disk == nil {
		g.log.spill = spillState{dir: g.opts.SpillDir, report: func(err error) {
			g.opts.Logger.Warn("cannot keep the writes that a resync needs on disk; writes may slow down until it ends", "dir", g.opts.SpillDir, "error", err)
		}}
	}
	g.log.unreadable, g.log.now, g.log.awaitSpace = g.unreadable, g.opts.Now, g.awaitSpace
}

func (g *Group) reportStored(entries []*raft.Log) {
	for _, e := range entries {
		if stored := g.opts.Events.Stored; stored != nil && e.Type == raft.LogCommand && len(e.Extensions) == 0 {
			stored(e.Index, e.Data)
		}
	}
}

func (g *Group) start() error {
	resumed := g.opts.Resume != nil
	if resumed {
		if err := g.resume(g.opts.Resume); err != nil {
			return err
		}
	}
	fresh, err := g.bootstrap(g.stable)
	if err != nil {
		return err
	}
	if !fresh {
		// What this replica promised before it stopped it has forgotten.
		g.voteLease.grant(0, "", g.opts.Now(), g.opts.Timings.VoteLease)
	}
	if !fresh && g.opts.Disk != nil {
		if err := g.discardUnbootstrapped(); err != nil {
			return err
		}
	}
	g.countStoredLog()
	config := g.config()
	config.NoSnapshotRestoreOnStart = g.opts.Seed != nil || resumed // the machine has it
	if err := g.run(config); err != nil {
		return err
	}
	g.leadership.wg.Add(2)
	go g.leadership.watch(g.stopped)
	go g.leadership.heartbeatLoop(g.stopped)
	g.background.Add(1)
	go g.fastPath.run()
	if g.opts.Disk != nil {
		g.background.Add(1)
		go g.snapshotLoop(g.opts.Seed != nil && !g.opts.Disk.HasSnapshot())
	}
	return nil
}

// run starts Raft.
func (g *Group) run(config *raft.Config) error {
	r, err := raft.NewRaft(config, &g.applier, g.log, g.stable, &g.snapshots, g.wire)
	if err != nil {
		return err
	}
	r.RegisterObserver(raft.NewObserver(nil, false, g.observe))
	g.live.Store(r)
	g.running.Store(true)
	return nil
}

// bootstrap writes the founders' configuration into an empty log. Fresh means that
// this replica has never spoken under its identity.
func (g *Group) bootstrap(stable raft.StableStore) (fresh bool, err error) {
	has, err := raft.HasExistingState(g.log, stable, &g.snapshots)
	if err != nil {
		return false, err
	}
	c := votersOf(g.opts.Founders...)
	switch {
	case g.opts.Seed != nil && (g.opts.Disk == nil || !g.opts.Disk.HasSnapshot()):
		return true, g.applySeed(*g.opts.Seed, c)
	case g.opts.Seed != nil: // SeedFromMachine has written the snapshot
		g.applier.startAt(*g.opts.Seed, c)
		return true, nil
	case has:
		return false, g.bootstrapAgain(stable, c)
	case len(c.Servers) == 0:
		return true, nil
	}
	return true, raft.BootstrapCluster(g.config(), g.log, stable, &g.snapshots, g.wire, c)
}

// bootstrapAgain writes the configuration if the first attempt ended before it: Raft writes term
// 1 first, and would wait for ever to be told of a group.
func (g *Group) bootstrapAgain(stable raft.StableStore, c raft.Configuration) error {
	last, err := g.log.LastIndex()
	if err != nil || last > 0 || len(c.Servers) == 0 {
		return err
	}
	metas, err := g.snapshots.List()
	if err != nil || len(metas) > 0 {
		return err
	}
	term, err := stable.GetUint64(keyCurrentTerm)
	if err != nil || term != 1 {
		return err
	}
	return g.log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)})
}

// discardUnbootstrapped empties a log on disk that does not continue the snapshot:
// the process ended between an install and the emptying.
func (g *Group) discardUnbootstrapped() error {
	metas, err := g.snapshots.disk.List()
	if err != nil || len(metas) == 0 {
		return err
	}
	last, err := g.log.LastIndex()
	if err != nil || last == 0 || g.log.termAt(metas[0].Index) == metas[0].Term {
		return err
	}
	first, err := g.log.FirstIndex()
	if err != nil || first == metas[0].Index+1 {
		return err
	}
	return g.opts.Disk.Log.DeleteRange(first, last)
}

func (g *Group) config() *raft.Config {
	c := raft.DefaultConfig()
	t := g.opts.Timings
	c.LocalID = raft.ServerID(g.opts.Local)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = t.Heartbeat, t.Election, t.Heartbeat
	c.CommitTimeout = t.Commit
	c.MaxAppendEntries = maxAppend
	c.BatchApplyCh = true // see maxInFlight
	c.ShutdownOnRemove = false
	c.TrailingLogs = 1 // the log decides for itself
	c.SnapshotThreshold = 1<<64 - 1
	c.SnapshotInterval = 24 * time.Hour
	c.NotifyCh = g.leadership.raft
	c.NoLegacyTelemetry = true
	c.Logger = newRaftLog(g.opts.Logger)
	return c
}

// raftTimeout is Raft's HeartbeatTimeout.
func (g *Group) raftTimeout() time.Duration { return g.raft().ReloadableConfig().HeartbeatTimeout }

// setRaftTimeout changes it in the running Raft.
func (g *Group) setRaftTimeout(heartbeat time.Duration) {
	rc := g.raft().ReloadableConfig()
	rc.HeartbeatTimeout = heartbeat
	rc.ElectionTimeout = max(heartbeat, g.opts.Timings.Election)
	_ = g.raft().ReloadConfig(rc) // valid: none is below Timings.Heartbeat
}

// observe is called by Raft's main thread.
func (g *Group) observe(o *raft.Observation) bool {
	seen, ok := o.Data.(raft.LeaderObservation)
	if !ok {
		return false
	}
	leader, events := ServerID(seen.LeaderID), &g.opts.Events
	if leader != "" && leader != g.opts.Local && g.leadership.incumbent.Swap(false) && events.Deposed != nil {
		events.Deposed()
	}
	if events.Leader != nil {
		events.Leader(leader, o.Raft.CurrentTerm())
	}
	return false
}

func (g *Group) raft() *raft.Raft { return g.live.Load() }

func (g *Group) ready() bool { return g.running.Load() }

// Leader returns who leads as this replica sees it ("" when unknown) and Raft's term.
func (g *Group) Leader() (ServerID, uint64) {
	_, id := g.raft().LeaderWithID()
	return ServerID(id), g.raft().CurrentTerm()
}

// Term is Raft's term.
func (g *Group) Term() uint64 { return g.raft().CurrentTerm() }

// Applied is the index of the last entry that the machine has seen.
func (g *Group) Applied() uint64 { return g.applier.index.Load() }

// Last is the index of the last entry of the log.
func (g *Group) Last() uint64 { return g.raft().LastIndex() }

// End returns term and index of the last entry that this replica has, in its
// log or by a snapshot: survivors of a group are compared by them, term first.
func (g *Group) End() (term, index uint64) {
	if g.witness.Load() {
		return 0, 0
	}
	end, applied := g.log.tail(), g.applier.position()
	if applied.index > end.index {
		end = applied
	}
	return end.term, end.index
}

// LogBytes is what the log holds in memory.
func (g *Group) LogBytes() int64 { return g.log.size() }

// Fresh returns how old the state of a follower may be: at least everything is
// in it that was committed when a heartbeat of so long ago left its leader
// (counted from its arrival). A leader's is 0; ok is false where nothing is known.
func (g *Group) Fresh() (age time.Duration, ok bool) {
	if g.Leads() != 0 {
		return 0, true
	}
	since, ok := g.voteLease.behind(g.Applied())
	return g.opts.Now() - since, ok && !g.broken.Load() && !g.witness.Load()
}

// Break marks the replica as broken by what its owner saw (it applied
// what was not committed): it answers nobody any more and Events.Broken is called.
func (g *Group) Break(why error) { g.fail(fmt.Errorf("%w: %w", ErrBroken, why)) }

// unreadable takes in that an entry on disk cannot be read. Raft would end the process when
// it comes to apply it; here the replica ends, and the others have the entry. It reports
// whether that was done: not while Raft is being started, which takes the error.
func (g *Group) unreadable(err error) bool {
	if !g.ready() {
		return false
	}
	g.fail(fmt.Errorf("cannot read the Raft log: %w", err))
	return true
}

// BrokenLogMessage is logged when a replica fails. The chaos tests search the logs for it.
const BrokenLogMessage = "a replica on this node has failed and is being stopped"

// fail silences the replica at once; Close is left to the owner.
func (g *Group) fail(why error) {
	if g.broken.Swap(true) || g.closed.Load() {
		return
	}
	g.opts.Logger.Error(BrokenLogMessage, "group", g.opts.ID, "server", string(g.opts.Local), "error", why)
	// Raft may be in the middle of the call that failed.
	g.background.Add(1)
	go func() {
		defer g.background.Done()
		_ = g.wire.Close()
		g.leadership.lost()
		if tell := g.opts.Events.Broken; tell != nil {
			tell(why)
		}
	}()
}

// Close stops the replica and waits for its goroutines. What is on its way
// ends with ErrUnknown. The transport is closed too.
func (g *Group) Close() error { return g.stop(func() {}) }

// stop closes the replica once. It calls stopped when the state is final, before releasing the log.
func (g *Group) stop(stopped func()) error {
	var err error
	g.closing.Do(func() {
		g.forcing.Lock()
		defer g.forcing.Unlock()
		g.closed.Store(true)
		// The transport first: it frees whoever of Raft waits in it.
		err = errors.Join(g.wire.Close(), g.raft().Shutdown().Error())
		close(g.stopped)
		g.leadership.wg.Wait()
		g.proposals.close()
		g.background.Wait()
		g.applier.catchUp.close()
		stopped()
		g.log.close()
	})
	return err
}

package metagroup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// Hooks is what the metadata group needs from the components that are built on it.
type Hooks interface {
	// Avoids reports whether a server should neither be a quorum follower nor take over the leadership.
	Avoids(group.ServerID) bool
	// DiskSuspect reports whether this node may be unable to store a new term.
	DiskSuspect() bool
	// Deposed is called when this node loses the leadership involuntarily.
	Deposed()
	// LeadershipChanged is called when this node gains or loses the leadership.
	LeadershipChanged(leads bool)
}

// Replica is this node's replica of the meta group: the state machine of package
// meta behind a group, and the way for proposals to its leader.
type Replica struct {
	proc    *local.Process
	options *local.Options
	log     *slog.Logger
	me      *datadir.Identity
	hooks   Hooks

	state            atomic.Pointer[meta.State]
	group            atomic.Pointer[group.Group] // nil until the node belongs to a cluster
	store            *datadir.MetaStore
	storedGeneration uint64       // see BegunBefore
	losses           atomic.Int64 // partitions recreated that were not told of yet
	isolated         atomic.Bool  // see Isolate
	hinted           lastHint
	tidied           bool // see TidyMeta; the reconcile loop's own

	mu      sync.Mutex // guards waiting
	waiting map[uint64]func(error)
	behind  []awaitedVersion // proposals that are committed, and not yet applied here

	readersMu sync.Mutex // guards the fields below, and is held while a reader runs
	readers   []func(*meta.State)
	told      uint64 // version of the metadata that readers know
}

// awaitedVersion is a proposal whose effect this node has not yet seen.
type awaitedVersion struct {
	version uint64
	done    func(error)
}

// New returns a replica with empty metadata. It has no group until Open.
func New(p *local.Process, hooks Hooks) *Replica {
	t := &Replica{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), hooks: hooks, waiting: map[uint64]func(error){}}
	t.state.Store(meta.New())
	return t
}

// Serve registers the bus handlers.
func (t *Replica) Serve() { t.proc.Bus().Handle(wire.KindPropose, t.servePropose) }

// Open starts the replica. founders is the list of one on the node that begins
// a cluster, else empty.
func (t *Replica) Open(founders []group.ServerID) error {
	disk, err := t.openDisk()
	if err != nil {
		return err
	}
	local := wire.MetaServer(t.me.Node, t.me.Disk)
	transport := t.proc.Bus().Transport(0, raft.ServerID(local), 1)
	transport.Relay() // every node must know the newest metadata
	g, err := group.Open(group.Options{
		ID: 0, Local: local, Epoch: 1, Disk: disk, Founders: founders, Machine: t,
		Transport: transport,
		Timings:   t.proc.Timings(), Budget: t.proc.Budget(), Logger: t.log.With("group", "meta"), Now: t.proc.Bus().Now,
		Permit: func() bool { return !t.isolated.Load() }, Avoid: t.hooks.Avoids,
		Events: group.Events{
			Leader:  func(group.ServerID, uint64) { t.proc.ReconcileSoon() },
			Lead:    func(_ uint64, leads bool) { t.hooks.LeadershipChanged(leads) },
			Deposed: t.hooks.Deposed,
			Broken: func(err error) {
				t.log.Error("this node can no longer update its copy of the cluster metadata", "error", err)
			},
		},
	})
	if err != nil {
		return fmt.Errorf("cannot load the cluster metadata: %w", err)
	}
	t.group.Store(g)
	return nil
}

func (t *Replica) openDisk() (*group.Disk, error) {
	if t.me.Dir() == "" {
		mem := raft.NewInmemStore()
		return &group.Disk{Log: mem, Stable: mem, Snapshots: raft.NewInmemSnapshotStore()}, nil
	}
	store, err := datadir.OpenMetaStore(filepath.Join(t.me.Dir(), datadir.MetaFile), t.options.Keys)
	if err != nil {
		return nil, err
	}
	t.store = store
	if err := t.recordOwner(store); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	snapshots, err := datadir.OpenMetaSnapshots(t.me.Dir(), t.options.Keys)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &group.Disk{Log: store, Stable: reservedStore{store, t.proc.SpendReserve}, Snapshots: snapshots}, nil
}

// MayBegin notes that replicas up to a generation may begin groups from now on.
func (t *Replica) MayBegin(generation uint64) error {
	if t.store == nil {
		return nil
	}
	return t.store.RaiseGeneration(generation)
}

// BegunBefore returns the highest generation that earlier starts have passed to MayBegin, or 0.
func (t *Replica) BegunBefore() uint64 { return t.storedGeneration }

// recordOwner notes in the store whose it is, and since when it is open.
func (t *Replica) recordOwner(store *datadir.MetaStore) error {
	me := t.me
	t.storedGeneration = store.Generation()
	if err := store.SetOwner(me.Disk, me.Incarnation); err != nil {
		return fmt.Errorf("cannot write to the cluster metadata file: %w", err)
	}
	me.Promised = true
	return me.Save()
}

// Founders is the meta group's first configuration where this node has begun
// the cluster and is not done yet.
func (t *Replica) Founders() []group.ServerID {
	if !t.me.Founder {
		return nil
	}
	return []group.ServerID{wire.MetaServer(t.me.Node, t.me.Disk)}
}

// Group returns the group, or nil until the node belongs to a cluster.
func (t *Replica) Group() *group.Group { return t.group.Load() }

// Store returns the file that holds the group's log. It is nil before Open, and without a data directory.
func (t *Replica) Store() *datadir.MetaStore { return t.store }

// Isolate makes this replica behave like a dead one, or ends that.
func (t *Replica) Isolate(isolated bool) { t.isolated.Store(isolated) }

// Close closes the group and its file.
func (t *Replica) Close() error {
	var err error
	if g := t.group.Load(); g != nil {
		err = g.Close()
	}
	if t.store != nil {
		err = errors.Join(err, t.store.Close())
	}
	return err
}

// Apply implements group.Machine. An entry is the proposal's number and the command.
func (t *Replica) Apply(_, term uint64, data []byte) {
	if len(data) < 8 {
		return
	}
	cmd, err := meta.Decode(data[8:])
	was := t.state.Load()
	if err == nil {
		err = was.CheckTerm(&cmd, term)
	}
	if err == nil {
		var next *meta.State
		next, err = meta.Apply(was, cmd)
		t.state.Store(next)
		t.losses.Add(int64(len(next.Lost) - len(was.Lost)))
	}
	t.finish(binary.LittleEndian.Uint64(data), err)
	if t.state.Load() != was {
		if g := t.group.Load(); g != nil && (len(cmd.Names)+len(cmd.Forget) > 0 || cmd.Kind == meta.PrepareStop || cmd.Kind == meta.CancelStop || cmd.Kind == meta.Designate || cmd.Kind == meta.SetAnchors || t.state.Load().AdvancesAttempt(was)) {
			g.Announce() // who changes settings or users waits until all nodes have them
		}
		if cmd.Kind == meta.SetAnchors {
			t.proc.ReportNow() // transfers need current reports
		}
		t.endWaits()
		t.proc.ReconcileSoon()
	}
}

// await calls done once the metadata here has the version.
func (t *Replica) await(version uint64, done func(error)) {
	t.mu.Lock()
	if t.state.Load().Version < version {
		t.behind = append(t.behind, awaitedVersion{version, done})
		done = nil
	}
	t.mu.Unlock()
	if done != nil {
		done(nil)
	}
}

// endWaits ends the waits for versions that are here.
func (t *Replica) endWaits() {
	version := t.state.Load().Version
	t.mu.Lock()
	var ready []awaitedVersion
	rest := t.behind[:0]
	for _, b := range t.behind {
		if b.version <= version {
			ready = append(ready, b)
		} else {
			rest = append(rest, b)
		}
	}
	t.behind = rest
	t.mu.Unlock()
	for _, b := range ready {
		b.done(nil)
	}
}

// finish tells a proposal's owner what became of it.
func (t *Replica) finish(number uint64, err error) {
	t.mu.Lock()
	done := t.waiting[number]
	delete(t.waiting, number)
	t.mu.Unlock()
	if done != nil {
		done(err)
	}
}

type stateSnapshot struct{ *meta.State }

// Close implements group.Snapshot: a state needs none.
func (stateSnapshot) Close() {}

// Snapshot implements group.Machine: a state never changes.
func (t *Replica) Snapshot() (group.Snapshot, error) { return stateSnapshot{t.state.Load()}, nil }

// Restore implements group.Machine.
func (t *Replica) Restore(r io.Reader) error {
	s, err := meta.Read(r)
	if err != nil {
		return err
	}
	t.state.Store(s)
	t.endWaits()
	t.proc.ReconcileSoon()
	return nil
}

// propose commits a command if this node leads the meta group. done gets what
// Apply said, or ErrNotLeader, or ErrUnknown.
func (t *Replica) propose(cmd meta.Command, done func(error)) {
	g := t.group.Load()
	if g == nil {
		done(wire.ErrNotLeader)
		return
	}
	number := local.RandomUint64()
	t.mu.Lock()
	t.waiting[number] = done
	t.mu.Unlock()
	entry := append(binary.LittleEndian.AppendUint64(nil, number), cmd.Encode()...)
	t.submit(g, number, entry, time.Now().Add(busyFor))
}

const (
	busyAgain = 5 * time.Millisecond
	busyFor   = 3 * time.Second
)

// submit gives an entry to the group, again and again while that is busy: leadership may be
// about to move, or to stay.
func (t *Replica) submit(g *group.Group, number uint64, entry []byte, till time.Time) {
	err := g.Propose(entry, func(err error) {
		if err != nil {
			t.finish(number, wire.Outcome(err))
		}
	})
	switch {
	case errors.Is(err, group.ErrBusy) && time.Now().Before(till):
		time.AfterFunc(busyAgain, func() { t.submit(g, number, entry, till) })
	case err != nil:
		t.finish(number, wire.Outcome(err))
	}
}

// Leader returns the node that leads the metadata group, or "". A peer's word counts if this node's
// replica is behind, for example because it cannot store the new term.
func (t *Replica) Leader() meta.NodeID {
	own := t.RaftLeader()
	if hint := t.hintedMetaLeader(); own.Term > 0 && hint.Term > own.Term || hint.Term == own.Term && own.Leader == "" && t.hooks.DiskSuspect() {
		return hint.Leader
	}
	return own.Leader
}

// RaftLeader returns the leader and the term as this node's replica knows them.
func (t *Replica) RaftLeader() Hint {
	g := t.group.Load()
	if g == nil {
		return Hint{}
	}
	id, term := g.Leader()
	if id == "" {
		return Hint{Term: term}
	}
	return Hint{bus.NodeOf(raft.ServerID(id)), term}
}

// Voters counts the meta group's votes, as far as this node knows.
func (t *Replica) Voters() int { return len(t.Electorate()) }

// Electorate are the nodes that vote in the meta group; "" is one that came back with
// another disk than the table has, or is not in it.
func (t *Replica) Electorate() (nodes []meta.NodeID) {
	g, s := t.group.Load(), t.state.Load()
	if g == nil {
		return nil
	}
	for _, srv := range g.Configuration().Servers {
		if !srv.Voter {
			continue
		}
		node, _ := wire.ServerOf(srv.ID)
		if m := s.Nodes[node]; m == nil || wire.MetaServer(node, m.Disk) != srv.ID {
			node = ""
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// Leads says whether this node leads the meta group and has applied all of it.
func (t *Replica) Leads() bool {
	g := t.group.Load()
	return g != nil && g.Readable()
}

// ProposeMeta commits a change of the metadata, wherever the meta group's leader
// is. done is called once: nil when the command was applied, there and here;
// meta's errors when it was refused; ErrUnknown or ErrNotLeader otherwise.
func (t *Replica) ProposeMeta(cmd meta.Command, done func(error)) {
	leader := t.Leader()
	switch leader {
	case "":
		done(errtext.Classify(wire.ErrNotLeader, ErrNoMetaLeader))
	case t.me.Node:
		t.propose(cmd, done)
	default:
		t.proc.Bus().CallAsync(leader, wire.KindPropose, cmd.Encode(), 5*time.Second, func(b []byte, err error) {
			version := uint64(0)
			if err == nil && len(b) == 9 && b[0] == 0 {
				version = binary.LittleEndian.Uint64(b[1:])
			} else if err == nil {
				err = wire.DecodeVerdict(b)
			}
			if err != nil {
				done(wire.BusError(err))
				return
			}
			t.await(version, done)
		})
	}
}

// CommitMeta is ProposeMeta that waits.
func (t *Replica) CommitMeta(ctx context.Context, cmd meta.Command) error {
	c := make(chan error, 1)
	t.ProposeMeta(cmd, func(err error) { c <- err })
	select {
	case err := <-c:
		return err
	case <-ctx.Done():
		return wire.ErrUnknown
	}
}

func (t *Replica) servePropose(r bus.Request) {
	cmd, err := meta.Decode(r.Body)
	if err != nil || !t.Leads() {
		r.Refuse("this node does not lead the metadata group")
		return
	}
	t.propose(cmd, func(err error) {
		if err != nil {
			r.Reply(wire.EncodeVerdict(err))
			return
		}
		r.Reply(binary.LittleEndian.AppendUint64([]byte{0}, t.state.Load().Version))
	})
}

// Meta is the metadata as this node has it. It never changes; a later call may give a newer one.
func (t *Replica) Meta() *meta.State { return t.state.Load() }

// LogLosses says loudly that partitions were recreated while this incarnation
// was a member; what the log tells of earlier times was said then.
func (t *Replica) LogLosses() {
	lost := t.losses.Swap(0)
	if lost == 0 || !t.IsMember() {
		return
	}
	s := t.Meta()
	last := s.Lost[len(s.Lost)-1]
	what := "partitions were recreated empty; all their keys were lost"
	if last.From != "" {
		what = "partitions were recreated from the most complete surviving replica; any writes missing from that replica were lost"
	}
	t.log.Warn(what, "partitions", lost, "of", len(s.DurablePartitions()), "last", last.Partition, "epoch", last.Epoch, "from", last.From, "why", last.Why)
}

package replicas

import (
	"cmp"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// replicaPlace is the place of one partition's replica on this node.
type replicaPlace struct {
	open   atomic.Pointer[replica]
	newest uint64 // generation that was opened last; the reconcile loop's own

	suspended *group.Suspended // the saved state of generation newest, between loading and opening it
	inherited *inheritance     // the state that a split has left in the machine, until its replica opens
}

// replica is one hosted copy of a partition: the group and its way to the Machine.
type replica struct {
	host       *Host
	p          int
	epoch      uint64
	generation uint64
	cache      bool
	group      *group.Group
	broken     atomic.Bool
	announcing atomic.Bool   // see Host.AnnounceRecords
	isolated   atomic.Bool   // see Host.IsolateReplicas
	resumed    atomic.Bool   // see mayBeOutdated
	stallsFrom atomic.Int64  // on the clock local.Process.Now; see stalledFor
	ledIn      atomic.Uint64 // the last term in which it led; 0: none
	ledUntil   atomic.Int64  // until when, in ns since the epoch; 0: not yet, or it leads
}

// replicaOf is the hosted replica of p, or nil.
func (h *Host) replicaOf(p int) *replica {
	slots := h.slots.Load()
	if slots == nil || p < 0 || p >= len(*slots) {
		return nil
	}
	return (*slots)[p].open.Load()
}

// Hosts reports whether a replica of p is open.
func (h *Host) Hosts(p int) bool { return h.replicaOf(p) != nil }

// Freshness returns the result of group.Group.Fresh for a replica of p, and whether that generation is open.
func (h *Host) Freshness(p int, generation uint64) (age time.Duration, known, open bool) {
	r := h.replicaOf(p)
	if r == nil || r.generation != generation {
		return 0, false, false
	}
	age, known = r.group.Fresh()
	return age, known, true
}

// places returns the places of all partitions, and creates them at the first call.
func (h *Host) places(s *meta.State) []replicaPlace {
	if h.slots.Load() == nil {
		slots := make([]replicaPlace, s.Layout().Limit())
		h.slots.Store(&slots)
	}
	return *h.slots.Load()
}

// ReconcileReplicas opens and closes replicas as the metadata says.
func (h *Host) ReconcileReplicas(s *meta.State) {
	if !s.Born() {
		return
	}
	h.peers.SendLeadersToNew(s)
	places := h.places(s)
	self := s.Nodes[h.me.Node]
	// Before this incarnation's own entry was applied, what the log says of this
	// node is history.
	current := self != nil && self.Incarnation == h.me.Incarnation && !s.Outdated() && !h.loadsImport(s)
	if current {
		if !h.loadSaved(s) {
			return
		}
		h.noteBegun(s)
	}
	if current && !h.swept {
		h.swept = true
		h.sweep(s)
		h.proc.ReportNow() // a recovery may be waiting for the first report as a member
		h.peers.AskWhoLeads()
	}
	var changes sync.WaitGroup
	for p, part := range s.All() {
		place := &places[p]
		var want *meta.Replica
		if r := part.Find(h.me.Node); current && r != nil && h.owns(r) {
			want = r
		}
		have := place.open.Load()
		if have != nil && want != nil && have.generation == want.Generation {
			continue
		}
		if have != nil || want != nil || current && place.inherited != nil {
			changes.Add(1)
			go func() {
				defer changes.Done()
				h.change(p, place, part, want)
			}()
		}
	}
	h.awaitReplicaChanges(&changes)
	if current {
		h.followCacheResets(s)
	}
}

// owns reports whether a replica was assigned to the data that this process has.
func (h *Host) owns(r *meta.Replica) bool {
	if r.Cache {
		return r.Lineage == h.me.Incarnation
	}
	return r.Lineage == h.proc.Lineage()
}

// noteBegun notes which replicas may have had state, before the first of them is opened. A
// folder of a release that noted nothing may have had all that are its own by now.
func (h *Host) noteBegun(s *meta.State) {
	if h.wal == nil {
		return
	}
	newest := uint64(0)
	for _, part := range s.DurablePartitions() {
		if r := part.Find(h.me.Node); r != nil && r.Lineage == h.proc.Lineage() {
			newest = max(newest, r.Generation)
		}
	}
	if !h.swept {
		h.openedGeneration = h.metadata.BegunBefore()
		if h.openedGeneration == 0 && h.proc.Lineage() != h.me.Incarnation {
			h.openedGeneration = newest
		}
	}
	if err := h.metadata.MayBegin(newest); err != nil {
		h.log.Warn("cannot save the state of this node's replicas; check the disk", "error", err)
	}
}

// awaitReplicaChanges waits for changes of replicas. Emptying a large one takes a while, in which
// others may get other leaders: whoever asks is told.
func (h *Host) awaitReplicaChanges(changes *sync.WaitGroup) {
	done := make(chan struct{})
	go func() {
		changes.Wait()
		close(done)
	}()
	for {
		select {
		case <-done:
			return
		case <-h.proc.ReconcileRequests():
			h.proc.SleepOrStop(local.ReconcileDelay)
			if s := h.metadata.Meta(); h.hasLayoutOf(s) {
				h.metadata.PublishMetadata(s)
				h.peers.Publish(s)
			}
			defer h.proc.ReconcileSoon() // the replicas are looked at again
		}
	}
}

// change closes what is open and opens what is wanted.
func (h *Host) change(p int, place *replicaPlace, part *meta.Partition, want *meta.Replica) {
	if place.inherited != nil && h.openChild(p, place, part, want) {
		return
	}
	have := place.open.Load()
	begins := have != nil && want != nil && part.SeedGeneration == have.generation // the partition goes on from this copy
	var seed *group.Seed
	if have != nil {
		place.open.Store(nil)
		switch {
		case begins && h.wal == nil:
			seed = have.finish()
		case begins && have.needsParent():
			if !have.finishOnDisk() {
				return
			}
		default:
			have.close()
		}
		if seed == nil {
			h.options.Machine.Drop(p)
		}
		if !begins {
			h.forget(p, have.generation)
		}
	}
	if want == nil {
		return
	}
	suspended := place.suspended
	place.suspended = nil
	if want.Generation <= place.newest && suspended == nil {
		h.requestRebuild(p, want.Generation, "the local replica has stopped and cannot be restarted from its old data")
		return
	}
	r := &replica{host: h, p: p, epoch: part.Epoch, generation: want.Generation}
	if suspended != nil && want.Generation != place.newest {
		end := suspended.Finish(r)
		seed, suspended = &end, nil
	}
	place.newest = want.Generation
	r.resumed.Store(suspended != nil)
	if err := r.start(*want, part, seed, suspended); err != nil {
		if suspended != nil {
			h.options.Machine.Drop(p)
		}
		h.log.Error("cannot open a replica", "partition", p, "error", err)
		h.requestRebuild(p, want.Generation, err.Error())
		return
	}
	place.open.Store(r)
	if begins {
		h.forget(p, have.generation)
	}
}

// finish closes a replica in memory and leaves all that it ever had in the machine, for the
// partition's next epoch; nil: that is not possible.
func (r *replica) finish() *group.Seed {
	seed, err := r.group.Finish()
	if err != nil {
		r.host.log.Error("cannot recover a partition from this node's replica", "partition", r.p, "epoch", r.epoch, "error", err)
		return nil
	}
	r.host.log.Warn("recovering a partition from the local replica, which is the most complete surviving replica", "partition", r.p, "epoch", r.epoch+1, "term", seed.Term, "index", seed.Index)
	return &seed
}

// requestRebuild tells the meta group that a replica's state is gone, so that it gets a
// new generation.
func (h *Host) requestRebuild(p int, generation uint64, why string) {
	h.log.Warn("this node's replica needs a full resync", "partition", p, "generation", generation, "why", why)
	cmd := meta.Command{Kind: meta.Rebuild, Partition: p, ID: h.me.Node, Generation: generation, Why: why}
	h.metadata.ProposeMeta(cmd, func(err error) {
		if err != nil {
			h.log.Warn("cannot schedule a full resync of a partition", "partition", p, "error", err)
		}
	})
}

// AskAgain tells the meta group once more of replicas that broke and are still here: it may
// have had no leader when it was told.
func (h *Host) AskAgain() {
	h.each(func(r *replica) {
		if r.broken.Load() {
			h.requestRebuild(r.p, r.generation, "the replica failed")
		}
	})
}

func (r *replica) start(want meta.Replica, part *meta.Partition, seed *group.Seed, suspended *group.Suspended) error {
	h := r.host
	r.cache = part.Cache
	if seed == nil && suspended == nil && r.needsParent() {
		return errEmptied
	}
	founders, local := wire.ServerIDs(part.Founders), wire.ServerID(want)
	if !contains(part.Founders, want.Generation) || suspended != nil {
		founders = nil
	}
	if part.SeedGeneration != 0 && founders != nil && seed == nil {
		if err := r.seedFromLog(part, local); err != nil {
			return err
		}
	}
	if r.holdsImport() {
		var err error
		if seed, err = r.seedFromImport(local); err != nil {
			return err
		}
	}
	disk := h.disk(r.p, want.Generation)
	if disk != nil && suspended == nil && seed == nil && want.Generation <= h.openedGeneration && want.Role != meta.Learner {
		if _, last, err := disk.End(); err != nil || last == 0 {
			return cmp.Or(err, errEmptied)
		}
	}
	var permit func() bool
	if h.options.ResetOnLoss || disk != nil || r.cache {
		permit = r.permitted
	}
	spillDir := h.options.Dir
	if r.cache {
		spillDir = ""
	}
	id := uint64(r.p) + 1
	g, err := group.Open(group.Options{
		ID: id, Local: local, Epoch: part.Epoch, Founders: founders, Seed: seed, Resume: suspended, Machine: r, Disk: disk, Strict: h.options.Strict,
		Transport: h.proc.Bus().Transport(id, raft.ServerID(local), part.Epoch),
		Timings:   h.proc.Timings(), Budget: h.proc.Budget(), SpillDir: spillDir, Logger: h.log.With("partition", r.p), Now: h.proc.Bus().Now, Permit: permit, Avoid: h.watch.Avoids, Slow: h.watch.IsSlow,
		Events: group.Events{Lead: r.lead, Elected: func() { h.elections.win(r.p) }, Deposed: h.watch.NoteDeposed, Transferring: r.prepareTransfer,
			Room: r.room, Leader: r.leader, Stored: r.stored, Broken: r.breaks},
	})
	if err != nil {
		return err
	}
	g.SetCandidacy(r.candidacy())
	r.stallsFrom.CompareAndSwap(0, int64(h.proc.Now()+h.openingGrace()))
	r.group = g
	return nil
}

// errEmptied: a replica that ever had state begins no group.
var errEmptied = errors.New("the replica's WAL is missing")

func contains(replicas []meta.Replica, generation uint64) bool {
	for _, r := range replicas {
		if r.Generation == generation {
			return true
		}
	}
	return false
}

func (r *replica) close() {
	if err := r.group.Close(); err != nil {
		r.host.log.Warn("cannot close a replica", "partition", r.p, "error", err)
	}
}

// CloseReplicas closes all replicas. The reconcile loop must have stopped.
func (h *Host) CloseReplicas() {
	slots := h.slots.Load()
	if slots == nil {
		return
	}
	var closing sync.WaitGroup
	for p := range *slots {
		if r := (*slots)[p].open.Load(); r != nil {
			closing.Add(1)
			go func() {
				defer closing.Done()
				r.close()
			}()
		}
	}
	closing.Wait()
}

// each calls f for every hosted replica.
func (h *Host) each(f func(*replica)) {
	slots := h.slots.Load()
	if slots == nil {
		return
	}
	for p := range *slots {
		if r := (*slots)[p].open.Load(); r != nil {
			f(r)
		}
	}
}

// Apply implements group.Machine.
func (r *replica) Apply(index, term uint64, data []byte) {
	r.host.options.Machine.Apply(r.p, index, term, data)
}

// Snapshot implements group.Machine.
func (r *replica) Snapshot() (group.Snapshot, error) { return r.host.options.Machine.Snapshot(r.p) }

// Restore implements group.Machine.
func (r *replica) Restore(from io.Reader) error { return r.host.options.Machine.Restore(r.p, from) }

// ClientsActive makes the group's resyncs yield, if the Machine reports that it is serving clients.
func (r *replica) ClientsActive() bool {
	m, ok := r.host.options.Machine.(interface{ ClientsActive() bool })
	return ok && m.ClientsActive()
}

func (r *replica) lead(term uint64, leads bool) {
	r.host.options.Machine.Lead(r.p, term, leads)
	r.ledUntil.Store(time.Now().UnixNano())
	if leads {
		r.ledUntil.Store(0)
		r.ledIn.Store(term)
		r.host.elections.lead(r.p)
		r.host.peers.Announce(r.p, r.epoch, term)
	}
}

// room tells the Machine that the group takes entries again, if it wants to know.
func (r *replica) room() {
	if m, ok := r.host.options.Machine.(interface{ Room(p int) }); ok {
		m.Room(r.p)
	}
}

// leader takes in who leads as this replica sees it. That it sees nobody any more is
// news only while it is the node's replica: one that is closed or broken hears nothing,
// and its group goes on elsewhere under the leader that was known. So does one whose leader
// other nodes reach: the link to it is cut, and its own next term would be announced.
func (r *replica) leader(id group.ServerID, term uint64) {
	r.noteLeaderChange(id)
	node := meta.NodeID("")
	if id != "" {
		if node, _ = wire.ServerOf(id); node != r.host.me.Node {
			r.host.elections.follow(r.p, node)
		}
	} else if r.broken.Load() || r.isolated.Load() || r.host.replicaOf(r.p) != r {
		return
	}
	r.host.peers.NoteLeader(r.p, r.epoch, term, node)
}

func (r *replica) breaks(why error) {
	if !r.broken.Swap(true) {
		r.host.requestRebuild(r.p, r.generation, why.Error())
	}
}

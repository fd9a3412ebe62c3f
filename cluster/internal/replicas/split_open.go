package replicas

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file makes the Machine follow the layout in the metadata, and opens the children after a split.
// The reconcile loop calls it.

// inheritance is a child's state in the Machine.
type inheritance struct {
	generation uint64
	seed       group.Seed
	saved      bool // it comes from a saved replica, so the child may have gone on without it
}

// hasLayoutOf reports whether the Machine has the partitions and rules of s. Only then may s be published.
func (h *Host) hasLayoutOf(s *meta.State) bool {
	return h.split.rulesVersion.Load() == s.Colocation.Version && h.hasDurableOf(s) && h.hasCacheOf(s)
}

func (h *Host) hasDurableOf(s *meta.State) bool {
	return s.Split == nil || int(h.split.partitions[layout.Durable].Load()) == len(s.DurablePartitions())
}

func (h *Host) hasCacheOf(s *meta.State) bool {
	return h.split.cacheVersion.Load() == s.Cache.Version && int(h.split.partitions[layout.Cache].Load()) == len(s.CachePartitions())
}

// followCache gives the Machine the cache partitions and databases of s. It returns false if that must be retried.
func (h *Host) followCache(s *meta.State) bool {
	x := &h.split
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.sealed { // this process took no part in the change
		defer h.options.Splitter.Resume()
		if h.options.Splitter.Pause(h.proc.Context()) != nil || h.options.Splitter.Seal(h.proc.Context()) != nil {
			return false
		}
	}

	count := len(s.CachePartitions())
	change := func() error { return h.options.Splitter.SetCache(count, s.Cache) }
	if parent := h.replicaOf(s.Cache.First); parent != nil && count > 1 && x.partitions[layout.Cache].Load() == 1 {
		h.splitReplica(s, s.Cache.Split, parent, change)
	} else {
		change() //nolint:errcheck // only the split of a replica can fail
	}
	x.cacheVersion.Store(s.Cache.Version)
	x.partitions[layout.Cache].Store(int32(count))
	return true
}

// FollowLayout gives the Machine the partitions and rules of s. It returns false if that must be retried.
func (h *Host) FollowLayout(s *meta.State) bool {
	if !h.followColocation(s.Colocation) || !h.hasCacheOf(s) && !h.followCache(s) {
		return false
	}
	if !h.hasDurableOf(s) {
		if !h.changeLayout(s) {
			return false
		}
		h.split.partitions[layout.Durable].Store(int32(len(s.DurablePartitions())))
	}
	h.followAttempt(s)
	return true
}

func (h *Host) changeLayout(s *meta.State) bool {
	h.split.mu.Lock()
	defer h.split.mu.Unlock()
	if parent := h.replicaOf(0); parent != nil {
		h.splitReplica(s, s.Split, parent, func() error { return h.setUnsplit(false) })
	} else if !h.recoverChildren(s) {
		return false
	}
	h.setUnsplit(s.CanSplit()) //nolint:errcheck // the Machine is empty, or has been split above
	return true
}

func (h *Host) setUnsplit(unsplit bool) error {
	if h.split.unsplit == unsplit {
		return nil
	}
	h.split.unsplit = unsplit
	return h.options.Splitter.SetUnsplit(unsplit)
}

// splitReplica closes the parent, and leaves its keys in the Machine for the children. divide splits the Machine.
func (h *Host) splitReplica(s *meta.State, x *meta.Split, parent *replica, divide func() error) {
	h.places(s)[x.First].open.Store(nil)
	err := errors.Join(parent.group.Retire(), divide())
	switch {
	case parent.generation != x.Parent(h.me.Node): // it had already been moved away
		h.dropChildren(x)
		h.forget(x.First, parent.generation)
	case err != nil:
		h.log.Warn("cannot split this node's replica; resyncing from peers", "error", err)
		h.dropChildren(x)
	default:
		h.bequeath(s, x, false)
	}
}

func (h *Host) dropChildren(x *meta.Split) {
	for i := range layout.SplitCount {
		h.options.Machine.Drop(x.First + i)
	}
}

// bequeath records that the Machine holds the initial state of all children.
func (h *Host) bequeath(s *meta.State, x *meta.Split, saved bool) {
	for p := x.First; p < x.First+layout.SplitCount; p++ {
		h.places(s)[p].inherited = &inheritance{generation: x.Child(p, h.me.Node), seed: seedOf(x), saved: saved}
	}
}

func seedOf(x *meta.Split) group.Seed { return group.Seed{Term: x.Term, Index: x.Index} }

// openChild opens a replica on its inherited state. It returns false if the metadata no longer wants that replica.
// After a disk error it keeps the state for another try, because all nodes may have failed alike.
func (h *Host) openChild(p int, place *replicaPlace, part *meta.Partition, want *meta.Replica) bool {
	state := place.inherited
	if want == nil || want.Generation != state.generation {
		place.inherited, place.newest = nil, max(place.newest, state.generation)
		h.options.Machine.Drop(p)
		h.forget(p, state.generation)
		return false
	}
	r := &replica{host: h, p: p, epoch: part.Epoch, generation: want.Generation}
	r.resumed.Store(state.saved)
	if err := r.start(*want, part, &state.seed, nil); err != nil {
		h.log.Error("cannot open a replica", "partition", p, "error", err)
		return true
	}
	place.inherited, place.newest = nil, want.Generation
	place.open.Store(r)
	return true
}

// SettleSplit completes a split after the children have been opened.
func (h *Host) SettleSplit(s *meta.State) {
	if !h.swept {
		return
	}
	for _, kind := range layout.Kinds {
		x := s.SplitOf(kind)
		if x == nil || x.Unsplit() || h.split.opened[kind].Swap(true) {
			continue
		}
		if x.Leader == h.me.Node && h.peers.Topology().Partition(x.First).Leader == "" {
			h.proc.Loop(func() { h.leadChildren(kind, x) })
		}
		h.proc.Loop(func() { h.resumeAfterSplit(kind) })
	}
	if s.SplitEpoch() != 0 && !h.split.settled && !h.childrenNeedParent(s) {
		h.split.settled = h.deleteParent(s)
	}
}

// leadChildren starts the first elections as soon as the other replicas can vote.
func (h *Host) leadChildren(kind layout.Kind, x *meta.Split) {
	ctx, cancel := context.WithTimeout(h.proc.Context(), h.options.Heartbeat)
	defer cancel()
	var nodes []meta.NodeID
	for _, r := range x.Parents {
		nodes = append(nodes, r.Node)
	}
	if _, err := h.AskAllToSplit(ctx, nodes, SplitRequest{Step: stepOpened, Kind: kind}); err != nil {
		return // the election timeouts take over
	}
	h.each(func(r *replica) {
		if r.generation == x.Child(r.p, h.me.Node) {
			r.group.CampaignFirst(ctx) //nolint:errcheck // likewise
		}
	})
}

// resumeAfterSplit ends the pause when all children have leaders, so that no client is told of an outage.
func (h *Host) resumeAfterSplit(kind layout.Kind) {
	ctx, cancel := context.WithTimeout(h.proc.Context(), SplitTimeout)
	defer cancel()
	local.PollEvery(ctx, splitPoll, func() bool { //nolint:errcheck // after a timeout, requests wait for their own leaders
		return h.HasLeaders(kind)
	})
	x := &h.split
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.paused.number == 0 || x.paused.move || x.paused.kind != kind {
		return
	}
	h.endPause()
	h.log.Info("the partition was split", "kind", kind.String(), "partitions", layout.SplitCount, "paused", time.Since(x.pausedAt).Round(time.Millisecond).String())
}

// HasLeaders reports whether this node knows a leader of every partition of a kind.
func (h *Host) HasLeaders(kind layout.Kind) bool {
	t := h.peers.Topology()
	for p := range t.Layout().Of(kind).All() {
		if t.Partition(p).Leader == "" {
			return false
		}
	}
	return true
}

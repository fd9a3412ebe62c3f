package replicas

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/peers"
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
	return s.Split == nil || int(h.split.partitions.Load()) == len(s.DurablePartitions())
}

func (h *Host) hasCacheOf(s *meta.State) bool {
	return h.split.cacheVersion.Load() == s.Cache.Version && int(h.split.cachePartitions.Load()) == len(s.CachePartitions())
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

	h.options.Splitter.SetCache(len(s.CachePartitions()), s.Cache) //nolint:errcheck // no cache replica is open
	x.cacheVersion.Store(s.Cache.Version)
	x.cachePartitions.Store(int32(len(s.CachePartitions())))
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
		h.split.partitions.Store(int32(len(s.DurablePartitions())))
	}
	h.followAttempt(s)
	return true
}

func (h *Host) changeLayout(s *meta.State) bool {
	h.split.mu.Lock()
	defer h.split.mu.Unlock()
	if parent := h.replicaOf(0); parent != nil {
		h.splitReplica(s, parent)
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

// splitReplica closes the parent, and leaves its keys in the Machine for the children.
func (h *Host) splitReplica(s *meta.State, parent *replica) {
	h.places(s)[0].open.Store(nil)
	err := errors.Join(parent.group.Retire(), h.setUnsplit(false))
	switch {
	case parent.generation != s.Split.Parent(h.me.Node): // it had already been moved away
		h.dropAll()
		h.forget(0, parent.generation)
	case err != nil:
		h.log.Warn("cannot split this node's replica; resyncing from peers", "error", err)
		h.dropAll()
	default:
		h.bequeath(s, false)
	}
}

func (h *Host) dropAll() {
	for p := range layout.SplitCount {
		h.options.Machine.Drop(p)
	}
}

// bequeath records that the Machine holds the initial state of all children.
func (h *Host) bequeath(s *meta.State, saved bool) {
	for p := range layout.SplitCount {
		h.places(s)[p].inherited = &inheritance{generation: s.Split.Child(p, h.me.Node), seed: seedOf(s.Split), saved: saved}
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
	if s.SplitEpoch() == 0 || !h.swept {
		return
	}
	if !h.split.opened.Swap(true) {
		if s.Split.Leader == h.me.Node && h.peers.Topology().Partition(0).Leader == "" {
			h.proc.Loop(func() { h.leadChildren(s.Split) })
		}
		h.proc.Loop(h.resumeAfterSplit)
	}
	if !h.split.settled && !h.childrenNeedParent(s) {
		h.split.settled = h.deleteParent(s)
	}
}

// leadChildren starts the first elections as soon as the other replicas can vote.
func (h *Host) leadChildren(x *meta.Split) {
	ctx, cancel := context.WithTimeout(h.proc.Context(), h.options.Heartbeat)
	defer cancel()
	var nodes []meta.NodeID
	for _, r := range x.Parents {
		nodes = append(nodes, r.Node)
	}
	if _, err := h.AskAllToSplit(ctx, nodes, SplitRequest{Step: stepOpened}); err != nil {
		return // the election timeouts take over
	}
	h.each(func(r *replica) { r.group.CampaignFirst(ctx) }) //nolint:errcheck // likewise
}

// resumeAfterSplit ends the pause when all children have leaders, so that no client is told of an outage.
func (h *Host) resumeAfterSplit() {
	ctx, cancel := context.WithTimeout(h.proc.Context(), SplitTimeout)
	defer cancel()
	local.PollEvery(ctx, splitPoll, func() bool { //nolint:errcheck // after a timeout, requests wait for their own leaders
		return !h.peers.Topology().Any(func(p peers.Partition) bool { return p.Leader == "" })
	})
	x := &h.split
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.paused.number == 0 || x.paused.move {
		return
	}
	h.endPause()
	h.log.Info("the partition was split", "partitions", layout.SplitCount, "paused", time.Since(x.pausedAt).Round(time.Millisecond).String())
}

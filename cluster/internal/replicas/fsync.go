package replicas

import (
	"context"
	"encoding/json"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// LogEnd is the position of the last entry in a replica's log.
type LogEnd struct {
	Epoch uint64 `json:"epoch"`
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Leads is set if the replica was the leader, so that its log had every write acknowledged before the request.
	Leads bool `json:"leads,omitempty"`
}

// Covers reports whether a log that ends at e has every committed entry of a log that ends at other.
func (e LogEnd) Covers(other LogEnd) bool {
	return e.Epoch == other.Epoch && (e.Term > other.Term || e.Term == other.Term && e.Index >= other.Index)
}

// FsyncAnswer is a node's reply to wire.KindFsync.
type FsyncAnswer struct {
	Ends   map[int]LogEnd `json:"ends"`   // by partition
	Synced bool           `json:"synced"` // false if the node has no WAL, or the fsync failed
}

// AskToFsync has a node fsync its WAL, and returns how much of the partitions' logs that covered.
func (h *Host) AskToFsync(ctx context.Context, id meta.NodeID, partitions []int) (a FsyncAnswer, err error) {
	if id == h.me.Node {
		return h.fsync(ctx, partitions), nil
	}

	b, err := h.proc.Bus().Call(ctx, id, wire.KindFsync, wire.Encode(partitions))
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(b, &a)
	return a, err
}

func (h *Host) serveFsync(r bus.Request) {
	var partitions []int
	if json.Unmarshal(r.Body, &partitions) != nil {
		r.Refuse("malformed request to fsync the WAL")
		return
	}
	h.proc.Go(func() { r.Reply(wire.Encode(h.fsync(h.proc.Context(), partitions))) })
}

func (h *Host) fsync(ctx context.Context, partitions []int) FsyncAnswer {
	a := FsyncAnswer{Ends: map[int]LogEnd{}}
	for _, p := range partitions {
		r := h.replicaOf(p)
		if r == nil {
			continue
		}

		// As for any linearizable read, leadership is confirmed after the log has been read.
		term, end := r.group.Leads(), LogEnd{Epoch: r.epoch}
		end.Term, end.Index = r.group.End()
		end.Leads = term != 0 && (r.group.LeaseHolds() || r.confirmLeader(ctx)) && r.group.Leads() == term
		a.Ends[p] = end
	}

	// An entry is written to the WAL before it becomes the end of its log, so this fsync covers all the ends.
	a.Synced = h.wal != nil && h.wal.Flush() == nil
	return a
}

// confirmLeader reports whether a majority confirms that the replica leads.
func (r *replica) confirmLeader(ctx context.Context) bool {
	confirmed := make(chan error, 1)
	r.group.Barrier(func(err error) { confirmed <- err })
	select {
	case err := <-confirmed:
		return err == nil
	case <-ctx.Done():
		return false
	}
}

package replicas

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/errtext"
)

func (h *Host) serveOrder(r bus.Request) {
	var o wire.Order
	if json.Unmarshal(r.Body, &o) != nil {
		r.Refuse("malformed request to change a partition's replicas")
		return
	}
	go h.Execute(o, func(err error) {
		a := wire.OrderAnswer{Verdict: wire.EncodeVerdict(err)}
		if rep := h.replicaOf(o.Partition); rep != nil && rep.epoch == o.Epoch && rep.group.Readable() {
			g := rep.report()
			a.Group = &g
		}
		r.Reply(wire.Encode(a))
	})
}

// Execute does the step and tells how it ended.
func (h *Host) Execute(o wire.Order, done func(error)) {
	ctx, cancel := context.WithTimeout(h.proc.Context(), wire.OrderTimeout*9/10)
	defer cancel()
	r := h.replicaOf(o.Partition)
	if r == nil || r.epoch != o.Epoch {
		done(errtext.Reword(wire.ErrNotLeader, "node %s is not the partition's leader", h.me.Node))
		return
	}
	err := r.step(ctx, o)
	if errors.Is(err, group.ErrNotLeader) {
		err = errtext.Reword(err, "node %s is not the partition's leader", h.me.Node)
	}
	h.proc.ReportNow()
	done(err)
}

// resyncPreparer is a Machine that must free memory on a node before a partition is copied there.
type resyncPreparer interface {
	PrepareResync(ctx context.Context, p int, to meta.NodeID) error
}

func (r *replica) step(ctx context.Context, o wire.Order) (err error) {
	id := wire.ServerID(o.Replica)
	switch o.Action {
	case placement.AddLearner:
		if m, ok := r.host.options.Machine.(resyncPreparer); ok {
			if err := m.PrepareResync(ctx, r.p, o.Replica.Node); err != nil {
				return err
			}
		}
		_, err = r.group.AddLearner(ctx, id, o.Config)
	case placement.Promote:
		_, err = r.group.Promote(ctx, id, o.Config)
	case placement.Demote:
		_, err = r.group.Demote(ctx, id, o.Config)
	case placement.Expel:
		_, err = r.removeServer(ctx, o)
	case placement.Transfer:
		if o.Optional && r.host.streaming() { // it began after the last report
			return errStreaming
		}
		if !r.disksAllowTransfer(o.Replica.Node) {
			return errors.New("too many of the partition's disks are failing for a new leader to take over")
		}
		err = r.group.TransferLeadership(ctx, id)
	case placement.TakeOver:
		err = r.takeOver(ctx, o)
	case placement.Salvage:
		err = r.forceConfiguration(o)
	default:
		err = errtext.Reword(meta.ErrRefused, "node %s does not support this request; upgrade that node", r.host.me.Node)
	}
	return err
}

// forceConfiguration has this replica go on alone, if the metadata as this node has it says so
// too and nobody leads.
func (r *replica) forceConfiguration(o wire.Order) error {
	part := r.host.metadata.Meta().Partitions[r.p]
	if leader, _ := r.group.Leader(); leader != "" {
		return errtext.Reword(meta.ErrStale, "the partition has a leader and no longer needs recovery")
	}
	if part.Sole != r.generation || part.Epoch != r.epoch {
		return errtext.Reword(meta.ErrStale, "node %s has not received the cluster's approval for the recovery", r.host.me.Node)
	}
	voters := r.reportLeaderless().Voters
	if r.needsFence(voters) {
		return errtext.Reword(meta.ErrStale, "node %s no longer has the partition's only replica", r.host.me.Node)
	}
	if len(voters) == 1 && voters[0] == r.generation {
		return nil // it does already and is about to be elected
	}
	r.host.log.Warn("one of a partition's two replicas was lost; continuing with the surviving replica", "partition", r.p, "epoch", r.epoch)
	return r.group.ForceConfiguration([]group.ServerID{wire.ServerID(o.Replica)})
}

// removeServer removes a server, if those that stay are a caught-up majority: the
// planner saw to that, but it may have been a while ago.
func (r *replica) removeServer(ctx context.Context, o wire.Order) (uint64, error) {
	voters, healthy := 0, 0
	var target group.ServerID
	var votes bool
	for _, s := range r.report().Servers {
		if s.Generation == o.Replica.Generation {
			votes = s.Voter
			continue
		}
		if s.Voter {
			voters++
			if s.CaughtUp && s.Contact {
				healthy++
			}
		}
	}
	for _, s := range r.group.Configuration().Servers {
		if _, generation := wire.ServerOf(s.ID); generation == o.Replica.Generation {
			target = s.ID
		}
	}
	switch {
	case target == "":
		return 0, nil
	case votes && healthy < voters/2+1:
		return 0, errors.New("the partition would lose its quorum without that replica")
	}
	return r.group.Remove(ctx, target, o.Config)
}

// prepareTransfer lets the Machine log state that the next leader needs.
func (r *replica) prepareTransfer(ctx context.Context) {
	if m, ok := r.host.options.Machine.(interface{ PrepareTransfer(context.Context, int) }); ok {
		m.PrepareTransfer(ctx, r.p)
	}
}

var errStreaming = errors.New("a backup or migration is still reading from the current leader")

func (h *Host) streaming() bool {
	return h.options.Traffic != nil && h.options.Traffic.Streaming()
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/errtext"
)

// order is one step of the planner's, for the leader of a partition. It holds
// only for the configuration that it was made for.
type order struct {
	Action    placement.Action `json:"action"`
	Partition int              `json:"partition"`
	Epoch     uint64           `json:"epoch"`
	Config    uint64           `json:"config"`
	Replica   meta.Replica     `json:"replica"`

	Optional  bool           `json:"optional,omitempty"`  // see placement.Step
	Survivors []meta.Replica `json:"survivors,omitempty"` // see placement.Step
}

type orderAnswer struct {
	Verdict []byte       `json:"verdict"`
	Group   *groupReport `json:"group"`
}

func (h *replicaHost) serveOrder(r bus.Request) {
	var o order
	if json.Unmarshal(r.Body, &o) != nil {
		r.Refuse("malformed request to change a partition's replicas")
		return
	}
	go h.execute(o, func(err error) {
		a := orderAnswer{Verdict: encodeVerdict(err)}
		if rep := h.replicaOf(o.Partition); rep != nil && rep.epoch == o.Epoch && rep.group.Readable() {
			g := rep.report()
			a.Group = &g
		}
		r.Reply(encode(a))
	})
}

// execute does the step and tells how it ended.
func (h *replicaHost) execute(o order, done func(error)) {
	ctx, cancel := context.WithTimeout(h.proc.Context(), orderTimeout*9/10)
	defer cancel()
	r := h.replicaOf(o.Partition)
	if r == nil || r.epoch != o.Epoch {
		done(errtext.Reword(ErrNotLeader, "node %s is not the partition's leader", h.me.Node))
		return
	}
	err := r.step(ctx, o)
	if errors.Is(err, group.ErrNotLeader) {
		err = errtext.Reword(err, "node %s is not the partition's leader", h.me.Node)
	}
	h.proc.reportNow()
	done(err)
}

// resyncPreparer is a Machine that must free memory on a node before a partition is copied there.
type resyncPreparer interface {
	PrepareResync(ctx context.Context, p int, to NodeID) error
}

func (r *replica) step(ctx context.Context, o order) (err error) {
	id := serverID(o.Replica)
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
func (r *replica) forceConfiguration(o order) error {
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
	return r.group.ForceConfiguration([]group.ServerID{serverID(o.Replica)})
}

// removeServer removes a server, if those that stay are a caught-up majority: the
// planner saw to that, but it may have been a while ago.
func (r *replica) removeServer(ctx context.Context, o order) (uint64, error) {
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
		if _, generation := serverOf(s.ID); generation == o.Replica.Generation {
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

// transferLeadership passes a group's leadership to a successor that the planner names. desired may be "".
func (w *watcher) transferLeadership(ctx context.Context, g *group.Group, desired NodeID) error {
	contact := map[group.ServerID]bool{}
	for _, p := range g.Progress() {
		contact[p.ID] = heardLately(p.Contact, w.options.Heartbeat)
	}
	voters, servers := map[NodeID]placement.Health{}, map[NodeID][]group.ServerID{}
	for _, s := range g.Configuration().Servers {
		if node, _ := serverOf(s.ID); s.Voter && node != w.me.Node {
			voters[node] = placement.Health{Alive: voters[node].Alive || contact[s.ID], MayLead: true, Unhealthy: w.avoids(s.ID)}
			servers[node] = append(servers[node], s.ID) // a node with a new disk is briefly listed twice
		}
	}
	err := errors.New("all nodes that could take over are also shutting down")
	for _, nodes := range placement.Successors(w.metadata.Meta(), voters, desired) {
		var targets []group.ServerID
		for _, node := range nodes {
			targets = append(targets, servers[node]...)
		}
		if err = g.TransferLeadership(ctx, targets...); err == nil {
			break
		}
	}
	return err
}

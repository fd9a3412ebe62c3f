package watch

import (
	"context"
	"errors"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// TransferLeadership passes a group's leadership to a successor that the planner names. desired may be "".
func (w *Watcher) TransferLeadership(ctx context.Context, g *group.Group, desired meta.NodeID) error {
	contact := map[group.ServerID]bool{}
	for _, p := range g.Progress() {
		contact[p.ID] = quorum.HeardLately(p.Contact, w.options.Heartbeat)
	}
	voters, servers := map[meta.NodeID]placement.Health{}, map[meta.NodeID][]group.ServerID{}
	for _, s := range g.Configuration().Servers {
		if node, _ := wire.ServerOf(s.ID); s.Voter && node != w.me.Node {
			voters[node] = placement.Health{Alive: voters[node].Alive || contact[s.ID], MayLead: true, Unhealthy: w.Avoids(s.ID)}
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

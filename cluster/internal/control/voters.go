package control

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// This file observes the metadata group and executes the steps of placement.PlanVotes.

// tendMeta does the next step for the meta group's members, if there is one.
func (c *Controller) tendMeta() {
	g, state := c.metadata.Group(), c.metadata.Meta()
	config := g.Configuration()
	step, ok := placement.PlanVotes(state, c.observe(state), c.observeMeta(state, g, config))
	if !ok {
		return
	}
	if step.Action == placement.AddLearner {
		step.Server = string(wire.MetaServer(step.Node, state.Nodes[step.Node].Disk))
	}
	c.log.Info("preparing to "+describeMetaStep(step.String()), "do", step.String(), "config", config.Index, "why", step.Why)
	if err := c.executeVoteStep(g, step, config.Index); err != nil {
		c.log.Warn("the request to "+describeMetaStep(step.String())+" returned an error; rechecking the group", "do", step.String(), "error", err)
	}
}

func (c *Controller) observeMeta(s *meta.State, g *group.Group, config group.Configuration) placement.MetaGroup {
	progress := map[group.ServerID]group.Peer{}
	for _, p := range g.Progress() {
		progress[p.ID] = p
	}
	seen := placement.MetaGroup{Leader: c.me.Node, SilentAfter: c.proc.SilentAfter()}
	for _, srv := range config.Servers {
		node, _ := wire.ServerOf(srv.ID)
		k := placement.MetaServer{ID: string(srv.ID), Node: node, Voter: srv.Voter, CaughtUp: progress[srv.ID].CaughtUp, Contact: progress[srv.ID].Contact}
		if m := s.Nodes[node]; m != nil && wire.MetaServer(m.ID, m.Disk) == srv.ID {
			c.forgetStranger(k.ID)
			k.Member, k.DiskFailed = true, c.watch.Health(node).Cause.DiskFailed()
		} else {
			k.UnlistedFor = c.strangerSince(k.ID)
		}
		seen.Servers = append(seen.Servers, k)
	}
	return seen
}

func (c *Controller) executeVoteStep(g *group.Group, step placement.VoteStep, config uint64) (err error) {
	ctx, cancel := context.WithTimeout(c.proc.Context(), 5*time.Second)
	defer cancel()
	switch id := group.ServerID(step.Server); step.Action {
	case placement.AddLearner:
		_, err = g.AddLearner(ctx, id, config)
	case placement.Promote:
		_, err = g.Promote(ctx, id, config)
	case placement.Expel:
		_, err = g.Remove(ctx, id, config)
	case placement.Demote:
		if config, err = g.Remove(ctx, id, config); err == nil {
			_, err = g.AddLearner(ctx, id, config)
		}
	case placement.Transfer:
		err = c.watch.TransferLeadership(ctx, g, "")
	}
	return err
}

// forgetStranger resets strangerSince for a server that has become a member.
func (c *Controller) forgetStranger(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conflicts, id)
}

// strangerSince says how long a stranger has been seen.
func (c *Controller) strangerSince(id string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.conflicts[id]; !known {
		c.conflicts[id] = time.Now()
	}
	return time.Since(c.conflicts[id])
}

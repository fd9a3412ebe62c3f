package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// The meta group's own members: all nodes are in it, 1, 3 or 5 of them vote. Its
// leader looks after it here, one step at a time.

const (
	strangerPatience = 15 * time.Second // an applicant is in the group before it is in the table
	voterPatience    = time.Minute      // a silent voter is replaced after that, or DeadAfter if that is shorter
)

// metaVoters is how many nodes of so many should vote.
func metaVoters(members int) int {
	switch {
	case members >= 5:
		return 5
	case members >= 3:
		return 3
	}
	return 1
}

// votesWanted is how many should vote of so many members, of whom some are heard: five
// only where five are, but three even where one of three is not.
func votesWanted(members, heard int) int {
	return max(metaVoters(heard), min(metaVoters(members), 3))
}

// votesWanted is that as this node hears the others.
func (n *Node) votesWanted(s *meta.State) int {
	members, heard := 0, 0
	for id, m := range s.Nodes { // order: counted
		if m.State == meta.Removed || m.Retired {
			continue
		}
		members++
		if id == n.me.Node || n.book.alive(id) {
			heard++
		}
	}
	return votesWanted(members, heard)
}

// candidate is a member of the meta group as its leader sees it.
type candidate struct {
	id       group.ServerID
	node     NodeID
	member   bool // the table has it, with this disk
	voter    bool
	retired  bool // scaled down or declared dead
	caughtUp bool // it responds and has the log, whether or not it is meant to stay
	fit      bool // alive, healthy, caught up and meant to stay
	silence  time.Duration
	itself   bool
	zoneMate bool // a voter of its zone is there already
}

// available reports whether the candidate can help to commit an entry.
func (k *candidate) available() bool { return k.fit || k.caughtUp }

// worseThan orders unfit voters by which should lose its vote first.
func (k *candidate) worseThan(other *candidate) bool {
	switch {
	case k.available() != other.available():
		return other.available()
	case k.member != other.member:
		return other.member
	case k.retired != other.retired:
		return k.retired
	case k.itself != other.itself:
		return other.itself
	}
	return k.silence > other.silence
}

// countVoters returns the number of voters other than except, and how many of them are available.
func countVoters(all []candidate, except group.ServerID) (voters, available int) {
	for i := range all {
		if k := &all[i]; k.voter && k.id != except {
			voters++
			if k.available() {
				available++
			}
		}
	}
	return voters, available
}

// dispensable reports whether the leader can remove k and keep an available majority.
func dispensable(all []candidate, k *candidate) bool {
	voters, available := countVoters(all, k.id)
	return !k.itself && 2*available > voters
}

// tendMeta does the next step for the meta group's members, if there is one.
func (c *controller) tendMeta() {
	n := c.node
	g := n.metadata.group.Load()
	state := n.Meta()
	config := g.Configuration()
	all := c.candidates(state, g, config)
	ctx, cancel := context.WithTimeout(n.ctx, 5*time.Second)
	defer cancel()
	do, who := c.metaStep(all, c.votesWanted(all))
	if do == nil {
		return
	}
	n.log.Info("preparing to "+describeMetaStep(who), "do", who, "config", config.Index)
	if err := do(ctx, g, config.Index); err != nil {
		n.log.Warn("the request to "+describeMetaStep(who)+" returned an error; rechecking the group", "do", who, "error", err)
	}
}

type metaAct func(ctx context.Context, g *group.Group, prev uint64) error

// patience is how long a voter may be silent and keep its vote.
func (c *controller) patience() time.Duration { return min(voterPatience, c.node.options.DeadAfter) }

// votesWanted leaves out who has been silent for too long.
func (c *controller) votesWanted(all []candidate) int {
	members, heard := 0, 0
	for i := range all {
		if !all[i].member || all[i].retired {
			continue
		}
		members++
		if all[i].silence <= c.patience() {
			heard++
		}
	}
	return votesWanted(members, heard)
}

func (c *controller) candidates(s *meta.State, g *group.Group, config group.Configuration) []candidate {
	o := c.observe(s)
	progress := map[group.ServerID]group.Peer{}
	for _, p := range g.Progress() {
		progress[p.ID] = p
	}
	var all []candidate
	zones := map[string]int{}
	for _, srv := range config.Servers {
		node, _ := serverOf(srv.ID)
		m := s.Nodes[node]
		k := candidate{id: srv.ID, node: node, voter: srv.Voter, itself: node == c.node.me.Node}
		k.member = m != nil && metaServer(m.ID, m.Disk) == srv.ID
		p := progress[srv.ID]
		k.caughtUp = k.itself || p.CaughtUp
		if k.member {
			c.forgetStranger(string(k.id))
			h := o.Nodes[node]
			k.silence, k.retired = h.DeadFor, m.Retired || m.State == meta.Removed
			if m.Stopped && !k.itself { // Raft notices its exit before gossip does
				k.silence = max(k.silence, p.Contact)
			}
			k.caughtUp = k.caughtUp && (k.itself || !c.node.Health(node).Cause.DiskFailed())
			k.fit = m.State == meta.Active && h.Alive && k.caughtUp && !h.Unhealthy
			if k.voter {
				zones[m.Zone]++
			}
		}
		all = append(all, k)
	}
	for i := range all {
		if m := s.Nodes[all[i].node]; m != nil {
			all[i].zoneMate = zones[m.Zone] > 0
		}
	}
	return all
}

// metaStep picks the one thing to do: strangers go, missing votes are given,
// then votes too many or of the silent are taken.
func (c *controller) metaStep(all []candidate, want int) (metaAct, string) {
	for _, k := range all {
		if !k.member && c.strangerSince(string(k.id)) > strangerPatience && dispensable(all, &k) {
			return remove(k), "remove " + string(k.id)
		}
	}
	if m := c.memberOutside(all); m != nil {
		id := metaServer(m.ID, m.Disk)
		return func(ctx context.Context, g *group.Group, prev uint64) error {
			_, err := g.AddLearner(ctx, id, prev)
			return err
		}, "add " + string(id)
	}
	voters, available := countVoters(all, "")
	fitVoters := 0
	var next, worst *candidate
	for i := range all {
		k := &all[i]
		switch {
		case k.voter && k.fit:
			fitVoters++
		case k.voter && (worst == nil || k.worseThan(worst)):
			worst = k
		case !k.voter && k.fit && (next == nil || (next.zoneMate && !k.zoneMate)):
			next = k
		}
	}
	if next == nil {
		next = drainedSubstitute(all, want)
	}
	if fitVoters < want && next != nil && (mayVote(voters, available) || c.losesVote(worst)) {
		id := next.id
		return func(ctx context.Context, g *group.Group, prev uint64) error {
			_, err := g.Promote(ctx, id, prev)
			return err
		}, "promote " + string(id)
	}
	if worst != nil && dispensable(all, worst) && (voters > want || voters%2 == 0) { // of an even number it only hinders
		return demote(*worst), "demote " + string(worst.id)
	}
	return c.extraVoter(all, want, fitVoters)
}

// drainedSubstitute returns a drained member to promote if only such members can fill the missing
// votes. They count towards the number of voters wanted, so they must be able to vote.
func drainedSubstitute(all []candidate, want int) (substitute *candidate) {
	voters, substitutes := 0, 0
	for i := range all {
		switch k := &all[i]; {
		case !k.member || k.retired:
		case k.voter:
			voters++
		case k.available():
			substitute = k
			substitutes++
		}
	}
	if voters >= want || voters+substitutes < want {
		return nil
	}
	return substitute
}

func (c *controller) extraVoter(all []candidate, want, fitVoters int) (metaAct, string) {
	for i := range all {
		if k := &all[i]; fitVoters > want && k.voter && k.fit && dispensable(all, k) {
			return demote(*k), "demote " + string(k.id)
		}
	}
	for i := range all {
		k := &all[i]
		if !k.itself || k.fit {
			continue
		}
		if _, others := countVoters(all, k.id); fitVoters >= 1 || !k.member && others >= 1 {
			return func(ctx context.Context, g *group.Group, _ uint64) error {
				return c.node.transferLeadership(ctx, g)
			}, "transfer leadership"
		}
	}
	return nil, ""
}

// mayVote says whether one more vote leaves the group able to lose the newcomer. While
// some voters are not fit it may not: of four, one of them dead, none may go.
func mayVote(voters, fit int) bool { return fit == voters || fit >= (voters+1)/2+1 }

// losesVote says that a voter is to lose its vote once another has one.
func (c *controller) losesVote(k *candidate) bool {
	return k != nil && !k.itself && (k.retired || k.silence > c.patience() || k.silence < c.node.silentAfter())
}

// memberOutside is a member of the table that is not in the group: its vote was taken
// and nothing came after, or the group was recovered.
func (c *controller) memberOutside(all []candidate) *meta.Node {
	s := c.node.Meta()
	for _, id := range s.NodeIDs() {
		m := s.Nodes[id]
		if m.State == meta.Removed {
			continue
		}
		in := func(k candidate) bool { return k.id == metaServer(m.ID, m.Disk) }
		if !slices.ContainsFunc(all, in) {
			return m
		}
	}
	return nil
}

func remove(k candidate) metaAct {
	return func(ctx context.Context, g *group.Group, prev uint64) error {
		_, err := g.Remove(ctx, k.id, prev)
		return err
	}
}

// demote takes a member's vote: out, and in again as a learner.
func demote(k candidate) metaAct {
	return func(ctx context.Context, g *group.Group, prev uint64) error {
		next, err := g.Remove(ctx, k.id, prev)
		if err == nil {
			_, err = g.AddLearner(ctx, k.id, next)
		}
		return err
	}
}

// forgetStranger resets strangerSince for a server that has become a member.
func (c *controller) forgetStranger(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conflicts, id)
}

// strangerSince says how long a stranger has been seen.
func (c *controller) strangerSince(id string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.conflicts[id]; !known {
		c.conflicts[id] = time.Now()
	}
	return time.Since(c.conflicts[id])
}

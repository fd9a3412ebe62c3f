package metagroup

import (
	"errors"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// MetaMembers are who votes in the meta group, and who does not, as this node knows.
func (t *Replica) MetaMembers() (voters, learners []meta.NodeID) {
	g := t.group.Load()
	if g == nil {
		return nil, nil
	}
	c := g.Configuration()
	if t.AwaitsMetaLeader() {
		c = g.Latest()
	}
	for _, s := range c.Servers {
		if node, _ := wire.ServerOf(s.ID); s.Voter {
			voters = append(voters, node)
		} else {
			learners = append(learners, node)
		}
	}
	return voters, learners
}

// IsMember reports whether the metadata lists this incarnation of the node.
func (t *Replica) IsMember() bool {
	self := t.Meta().Nodes[t.me.Node]
	return self != nil && self.Incarnation == t.me.Incarnation
}

// ErrNoMetaLeader means that this node knows no leader of the metadata group.
var ErrNoMetaLeader = errors.New("cannot find a leader for the cluster metadata; check that a majority of the nodes are running")

// Peers are the other members.
func (t *Replica) Peers() []meta.NodeID {
	var ids []meta.NodeID
	for id := range t.Meta().Nodes {
		if id != t.me.Node {
			ids = append(ids, id)
		}
	}
	return ids
}

// WasRemoved reports whether this incarnation has lost its membership.
func (t *Replica) WasRemoved(s *meta.State) bool {
	if self := s.Nodes[t.me.Node]; self != nil {
		return self.Incarnation == t.me.Incarnation && self.State == meta.Removed
	}
	return s.Gone[t.me.Node] == t.me.Incarnation
}

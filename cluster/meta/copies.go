package meta

import (
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

// FormerReplicas returns the replicas of p whose logs may be on the disk of a member: the dead
// replicas and the fallbacks.
func (s *State) FormerReplicas(p *Partition) []Replica {
	if p.Cache {
		return nil
	}
	dead := slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return !s.Dead(&r) })
	return slices.DeleteFunc(append(dead, p.Fallbacks...), func(r Replica) bool { return !s.MayReturn(r.Node) })
}

// MayReturn reports whether a node is a member that no operator has declared dead.
func (s *State) MayReturn(id NodeID) bool {
	return s.Nodes[id] != nil && s.Nodes[id].State != Removed
}

// Fallback returns the position of a generation in p.Fallbacks, or -1.
func (p *Partition) Fallback(generation uint64) int {
	return slices.IndexFunc(p.Fallbacks, func(r Replica) bool { return r.Generation == generation })
}

// source returns the replica or fallback with the given node and generation, or nil.
func (p *Partition) source(id NodeID, generation uint64) *Replica {
	if r := p.Find(id); r != nil && r.Generation == generation {
		return r
	}
	if i := p.Fallback(generation); i >= 0 && p.Fallbacks[i].Node == id {
		return &p.Fallbacks[i]
	}
	return nil
}

func (s *State) finishRecovery(c *Command) error {
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Epoch != c.Epoch {
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	}
	p.Fallbacks = nil
	return nil
}

package meta

import "github.com/cachedserver/cached/internal/errtext"

// AllActive reports whether every member is meant to hold replicas and none counts as dead, apart from those
// that have been replaced.
func (s *State) AllActive() bool {
	for _, n := range s.Nodes { // order: any
		if (n.State != Active || n.Silent) && !s.IsReplaced(n.ID) {
			return false
		}
	}
	return true
}

func (s *State) setNoRoom(c *Command) error {
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Epoch != c.Epoch {
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	}
	p.NoRoom = c.ID
	return nil
}

package meta

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

// A switch moves databases to the other kind of partitions, where they start empty. It is an attempt of Colocation
// that copies nothing. See "Switching a database" in ../COLOCATION.md.

// CheckSwitch returns the reason why these databases can never change their kind in this cluster as it is, or nil.
func (s *State) CheckSwitch(databases []int) error {
	switch {
	case s.Feature < FeatureRelease12:
		return errtext.Reword(ErrRefused, "some nodes do not support cache partitions; upgrade all nodes first")
	case len(databases) == 0 || slices.Min(databases) < 1:
		return errtext.Reword(ErrRefused, "database 0 is always durable, because clients that cannot select a database use it")
	}
	return nil
}

// MayBeCache reports whether a database is in the cache partitions, or a pending switch may put it there.
func (s *State) MayBeCache(db int) bool {
	return slices.Contains(s.Cache.Databases, db) || slices.Contains(s.Colocation.Switch, db)
}

func (s *State) beginSwitch(c *Command) error {
	if err := s.CheckSwitch(c.Databases); err != nil {
		return err
	}
	s.Colocation.Switch, s.Colocation.Timeout = slices.Compact(slices.Sorted(slices.Values(c.Databases))), c.Period
	return nil
}

func (s *State) commitSwitch() {
	x, databases := &s.Colocation, slices.Clone(s.Cache.Databases)
	emptied := map[int]uint64{}
	maps.Copy(emptied, x.Emptied)
	for _, db := range x.Switch {
		if i, found := slices.BinarySearch(databases, db); found {
			databases = slices.Delete(databases, i, i+1)
		} else {
			databases = slices.Insert(databases, i, db)
		}
		emptied[db] = x.Decided + 1
	}
	x.Emptied = emptied
	s.setCacheDatabases(databases)
}

package meta

import "github.com/cachedserver/cached/internal/errtext"

// Import tracks the standalone data that the bootstrapping node brings into a new cluster.
// No node serves keys until it is done, so an interrupted import can start over without
// overwriting a client's write.
type Import struct {
	Node        NodeID `json:"node"`
	Incarnation uint64 `json:"incarnation"` // of Node, in the latest attempt; 0 before the first
	Generation  uint64 `json:"generation"`  // the highest among the replicas that the attempt seeded
	Done        bool   `json:"done"`
}

// Importing reports whether the cluster is waiting for its initial data.
func (s *State) Importing() bool { return s.Import != nil && !s.Import.Done }

// AwaitsSeed reports whether the importing node has yet to seed the partitions since its last
// start. Any existing replicas are left over from an interrupted attempt.
func (s *State) AwaitsSeed() bool {
	if !s.Importing() {
		return false
	}
	n := s.Nodes[s.Import.Node]
	return n == nil || n.Incarnation != s.Import.Incarnation
}

// SeedsIntact reports whether no partition has been recreated since the import seeded it.
func (s *State) SeedsIntact() bool {
	for _, p := range s.Partitions {
		if len(p.Founders) != 1 || p.Founders[0].Generation > s.Import.Generation {
			return false
		}
	}
	return true
}

// seedPartitions starts a new epoch of every partition, with the importing node as its only voter.
func (s *State) seedPartitions(c *Command) error {
	if n := s.Nodes[c.ID]; !s.AwaitsSeed() || c.ID != s.Import.Node || n == nil || n.Incarnation != c.Generation {
		return errtext.Reword(ErrStale, "the import from node %s has already started or was canceled", c.ID)
	}
	for p := range s.Partitions {
		if err := s.begin(p, []NodeID{c.ID}); err != nil {
			return err
		}
	}
	s.Import = &Import{Node: c.ID, Incarnation: c.Generation, Generation: s.Generation}
	s.Lost = nil // an earlier attempt held nothing that this one lacks
	return nil
}

func (s *State) finishImport(c *Command) error {
	if !s.Importing() || s.AwaitsSeed() || c.Generation != s.Import.Incarnation || !s.SeedsIntact() {
		return errtext.Reword(ErrStale, "the import has already finished or was interrupted")
	}
	s.Import = &Import{Node: s.Import.Node, Done: true}
	return nil
}

// cancelOrphanedImport stops waiting for the data of a node that has been removed.
func (s *State) cancelOrphanedImport() {
	if !s.Importing() {
		return
	}
	_, gone := s.Gone[s.Import.Node]
	if n := s.Nodes[s.Import.Node]; gone || n != nil && n.State == Removed {
		s.Import = nil
	}
}

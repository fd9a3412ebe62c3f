package meta

import "github.com/cachedserver/cached/internal/errtext"

// Designation is the node that all members name as the master to Sentinel clients.
type Designation struct {
	Node  NodeID `json:"node"`
	Epoch uint64 `json:"epoch"` // counts the designations; 0 before the first
}

func (s *State) applySentinel(c *Command) error {
	n := s.Nodes[c.ID]
	switch {
	case s.Feature < FeatureRelease6:
		return errtext.Reword(ErrRefused, "some nodes do not support sentinel-port; upgrade all nodes first")
	case n == nil || n.Incarnation != c.Generation:
		return errtext.Reword(ErrStale, "the Sentinel settings were not updated, because node %s has restarted or left the cluster", c.ID)
	case c.Kind == SetSentinelPort:
		next := *n
		next.SentinelPort = c.Port
		s.Nodes[c.ID] = &next
	case c.Epoch != s.Designated.Epoch:
		return errtext.Reword(ErrStale, "node %s has already been chosen as the master for Sentinel clients", s.Designated.Node)
	default:
		s.Designated = Designation{Node: c.ID, Epoch: c.Epoch + 1}
	}
	return nil
}

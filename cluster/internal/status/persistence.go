package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
)

// The persistence modes of a node.
const (
	PersistenceLog  = "appendonly yes"
	PersistenceSave = "save only"
	PersistenceNone = "memory only"
)

// MixedPersistence returns a warning if the reachable nodes use different persistence modes, or else "".
func (s *Status) MixedPersistence() string {
	nodes := map[string][]meta.NodeID{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		mode := cmp.Or(n.Persistence, PersistenceNone)
		if n.Durable {
			mode = PersistenceLog
		}
		if n.Answers && n.State != "removed" {
			nodes[mode] = append(nodes[mode], n.ID)
		}
	}
	if len(nodes) < 2 {
		return ""
	}
	var groups []string
	for _, mode := range slices.Sorted(maps.Keys(nodes)) {
		groups = append(groups, mode+" on "+strings.Join(nodes[mode], ", "))
	}
	return "persistence differs between nodes (" + strings.Join(groups, "; ") + "), so keys may be lost when all nodes stop"
}

// notePersistence adds a note and not a problem, because a rolling restart that enables persistence
// waits for the state ok after each node.
func (g *View) notePersistence() {
	if warning := g.out.MixedPersistence(); warning != "" {
		g.note("%s. Set appendonly yes on all nodes, and restart the changed nodes one at a time", warning)
	}
}

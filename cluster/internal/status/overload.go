package status

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// judgeOverload reports the overloaded nodes. It runs first, because overload causes other problems.
func (g *View) judgeOverload() {
	for _, n := range g.out.Nodes {
		if n.Overload != overload.None {
			g.problem(false, n.Overload.Remedy(), "%s", n.Overload.Describe("node "+n.ID))
		}
	}
}

// unlessOverloaded returns the remedy for late or missing replies, unless the overload of a suspect explains them.
func (g *View) unlessOverloaded(remedy string, suspects ...meta.NodeID) string {
	for _, n := range g.out.Nodes {
		if n.Overload != overload.None && slices.Contains(suspects, n.ID) {
			return "first relieve the CPU overload of node " + n.ID + ", which can cause this problem. " + keepRunning
		}
	}
	return remedy
}

package status

import (
	"fmt"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/remedy"
)

var (
	keepSaved    = remedy.Cached("recover", "--saved", "keep")
	discardSaved = remedy.Cached("recover", "--saved", "discard")

	// SavedRemedy is the advice for partitions of which only saved replicas survive.
	SavedRemedy = fmt.Sprintf("to use the saved keys, which may have old values, run %s. To restart these partitions empty, run %s", keepSaved, discardSaved)
)

// LogEnds collects the reports of the leaderless replicas of one partition.
func LogEnds(accounts map[meta.NodeID]Account, p int, epoch uint64) (ends []meta.LogEnd) {
	for _, a := range accounts { // order: used as a set
		for _, r := range a.LogEnds {
			if r.Partition == p && r.Epoch == epoch {
				ends = append(ends, r.LogEnd)
			}
		}
	}
	return ends
}

func (g *View) judgeSaved() {
	var waiting []int
	for _, p := range g.out.Partitions {
		if p.OnlySaved {
			waiting = append(waiting, p.ID)
		}
	}
	if len(waiting) > 0 {
		g.out.Commands = append(g.out.Commands, keepSaved, discardSaved)
		g.problem(true, SavedRemedy, "%d of %d partitions are unavailable (%s), because their only surviving replicas were saved at a shutdown and may lack later writes",
			len(waiting), g.out.Count, ranges(waiting))
	}
}

package status

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/internal/layout"
)

var runSplit, previewSplit = remedy.Cached("split"), remedy.Cached("split", "--dry-run")

// SplitStatus describes a cluster that was created with partitions auto. After the split, only Done is set.
type SplitStatus struct {
	Done        bool                  `json:"done"`
	Reason      placement.SplitReason `json:"reason,omitempty"`
	Seconds     int64                 `json:"seconds_left,omitempty"` // of the delay
	Obstacle    string                `json:"obstacle,omitempty"`     // prevents a split that is due
	Explanation string                `json:"explanation,omitempty"`
	Advice      string                `json:"advice,omitempty"` // set if an operator should decide or act
	Rates       meta.Mix              `json:"per_second,omitzero"`
	Capacity    *Capacity             `json:"capacity_after,omitempty"`
}

// split returns nil if the number of partitions is fixed.
func (g *View) split() *SplitStatus {
	if g.state.Split == nil {
		return nil
	}
	if !g.state.CanSplit() {
		return &SplitStatus{Done: true}
	}
	x := g.accounts[g.out.Meta.Leader].Split
	x.Reason = cmp.Or(x.Reason, placement.SplitMeasuring)
	for _, a := range g.accounts {
		x.Rates = x.Rates.Plus(a.Rates, 1)
	}
	after := placement.CountReplicas(placement.DesiredAfterSplit(g.state))
	x.Capacity = g.SpreadCapacity(0)
	g.out.Commands = append(g.out.Commands, runSplit, previewSplit)
	x.explain(g.state.Replicas, g.state.SplitAbove)
	for _, n := range g.out.Nodes {
		if n.Leads > 0 && len(after) > 1 {
			x.adviseOnCPU(n.ID, n.Overload)
		}
	}
	return &x
}

func (x *SplitStatus) explain(replicas, splitAbove int) {
	switch {
	case x.Reason == placement.SplitDisabled:
		x.Explanation = "automatic splits are off (auto-split no). To spread the keys over more nodes, run " + runSplit.String()
	case x.Reason == placement.SplitReplacing:
		x.Explanation = "the partition is not split while a node is being drained or removed"
	case x.Reason == placement.SplitNoGain:
		x.Explanation = "the extra nodes hold no keys, because a split would add less than 20 % capacity"
		x.Advice = "add the same memory to every zone, or raise maxmemory if most data would be colocated. For the estimate, run " + previewSplit.String()
	case x.Reason == placement.SplitNoSpare && splitAbove > replicas:
		x.Explanation = fmt.Sprintf("lowering replicas does not split the partition. Grow beyond %d active nodes, or run %s", splitAbove, runSplit)
	case x.Reason == placement.SplitNoSpare:
		x.Explanation = fmt.Sprintf("the partition will be split into %d when there are more active nodes than replicas (%d)", layout.SplitCount, replicas)
	case x.Reason == placement.SplitDelayed:
		x.Explanation = fmt.Sprintf("the partition will be split in %s, unless the extra nodes only replace others or transactions would slow down. To use them now, run %s", time.Duration(x.Seconds)*time.Second, runSplit)
	case x.Reason == placement.SplitTransactions:
		x.Explanation = "the extra nodes hold no keys, because a split would slow down transactions, scripts or blocking pops whose keys cannot be colocated"
		x.Advice = "to see their prefixes, run " + previewSplit.String() + ". Give their keys hash tags, or run " + runSplit.String() + " if capacity matters more than their speed"
	case x.Obstacle != "":
		x.Explanation = "the partition should be split, but the last attempt failed: " + x.Obstacle
		x.Advice = "the cluster retries by itself. To retry now, run " + runSplit.String()
	case x.Reason == placement.SplitFull:
		x.Explanation = "the partition is about to be split, because it is nearly full of keys that cannot be evicted"
	case x.Reason.Due():
		x.Explanation = "the partition is about to be split, because there are more active nodes than replicas"
	default:
		x.Explanation = "the cluster will decide whether to split the partition when all nodes run this release and have measured their traffic"
	}
}

// adviseOnCPU suggests a split if it would relieve the leader.
func (x *SplitStatus) adviseOnCPU(leader meta.NodeID, source overload.Source) {
	if source == overload.None || source == overload.Handshakes || x.Reason.Due() {
		return
	}
	x.Explanation += ". The leader, node " + leader + ", is short of CPU"
	x.Advice = "run " + runSplit.String() + " and connect the clients to all nodes, so that several leaders share the work"
	if x.Rates.ManyTransactions() {
		x.Advice += ". Transactions on colocated keys will still share one leader"
	}
}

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

// These replace them where cached split means the cache.
var runDurableSplit, previewDurableSplit = remedy.Cached("split", "--kind", "durable"), remedy.Cached("split", "--kind", "durable", "--dry-run")

// SplitStatus describes a kind of partitions that starts with one. After the split, only Done is set.
type SplitStatus struct {
	Done        bool                  `json:"done"`
	Reason      placement.SplitReason `json:"reason,omitempty"`
	Seconds     int64                 `json:"seconds_left,omitempty"` // of the delay
	Obstacle    string                `json:"obstacle,omitempty"`     // prevents a split that is due
	Explanation string                `json:"explanation,omitempty"`
	Advice      string                `json:"advice,omitempty"` // set if an operator should decide or act
	Rates       meta.Mix              `json:"per_second,omitzero"`
	Capacity    *Capacity             `json:"capacity_after,omitempty"`
	Busy        bool                  `json:"busy,omitempty"` // frequent transactions in the cache postpone its split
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
	durable, _ := g.state.Only(layout.Durable)
	after := placement.CountReplicas(placement.DesiredAfterSplit(durable))
	x.Capacity = g.SpreadCapacity(0)
	subject, run, preview := "the partition", runSplit, previewSplit
	if g.state.GrowingKind() == layout.Cache {
		subject, run, preview = "the durable partition", runDurableSplit, previewDurableSplit
	}
	g.out.Commands = append(g.out.Commands, run, preview)
	x.explain(g.state, subject, run.String(), preview.String())
	for _, n := range g.out.Nodes {
		if n.ID == g.led[0].node && len(after) > 1 {
			x.adviseOnCPU(n.ID, n.Overload, run.String())
		}
	}
	return &x
}

// cacheSplit is split for the cache.
func (g *View) cacheSplit() *SplitStatus {
	if g.state.Cache.Split == nil {
		return nil
	}
	if !g.state.Cache.Split.Unsplit() {
		return &SplitStatus{Done: true}
	}
	x := g.accounts[g.out.Meta.Leader].CacheSplit
	x.Reason = cmp.Or(x.Reason, placement.SplitMeasuring)
	for _, a := range g.accounts {
		x.Rates = x.Rates.Plus(a.CacheRates, 1)
	}
	x.Busy = placement.CacheIsBusy(g.state, x.Rates)
	cache, _ := g.state.Only(layout.Cache)
	if bytes := g.cacheCapacity(placement.DesiredAfterSplit(cache)); bytes > 0 {
		x.Capacity = &Capacity{Bytes: bytes}
	}

	g.out.Commands = append(g.out.Commands, runSplit, previewSplit)
	switch x.Reason {
	case placement.SplitFits:
		x.Explanation = "the cache has no database"
	case placement.SplitTransactions:
		x.Explanation = "the extra nodes hold no keys, because a split would slow down frequent transactions, scripts or multi-key writes in the cache"
		x.Advice = "give their keys hash tags, or run " + runSplit.String() + " if capacity matters more than their speed"
	default:
		x.explain(g.state, "the cache", runSplit.String(), previewSplit.String())
	}
	return &x
}

// explain takes the name of the partition, and the commands that split it and that preview the split.
func (x *SplitStatus) explain(s *meta.State, subject, run, preview string) {
	replicas, splitAbove := s.Replicas, s.SplitAbove
	switch {
	case x.Reason == placement.SplitFits:
		x.Explanation = subject + " stays in one piece, which is fastest, until it needs more memory or CPU than one node has"
	case x.Reason == placement.SplitOverloaded && x.Obstacle == "":
		x.Explanation = subject + " is about to be split, because its leader is short of CPU"
	case x.Reason == placement.SplitDisabled:
		x.Explanation = "automatic splits are off (auto-split no). To spread the keys over more nodes, run " + run
	case x.Reason == placement.SplitReplacing:
		x.Explanation = subject + " is not split while a node is being drained or removed"
	case x.Reason == placement.SplitNoGain:
		x.Explanation = "the extra nodes hold no keys, because a split would add less than 20 % capacity"
		x.Advice = "add the same memory to every zone, or raise maxmemory if most data would be colocated. For the estimate, run " + preview
	case x.Reason == placement.SplitNoSpare && splitAbove > replicas:
		x.Explanation = fmt.Sprintf("lowering replicas does not split %s. Grow beyond %d active nodes, or run %s", subject, splitAbove, run)
	case x.Reason == placement.SplitNoSpare:
		x.Explanation = subject + fmt.Sprintf(" will be split into %d when there are more active nodes than replicas (%d)", layout.SplitCount, replicas)
	case x.Reason == placement.SplitDelayed:
		x.Explanation = subject + fmt.Sprintf(" will be split in %s, unless the extra nodes only replace others or transactions would slow down. To use them now, run %s", time.Duration(x.Seconds)*time.Second, run)
	case x.Reason == placement.SplitTransactions:
		x.Explanation = "the extra nodes hold no keys, because a split would slow down transactions, scripts or blocking pops whose keys cannot be colocated"
		x.Advice = "to see their prefixes, run " + preview + ". Give their keys hash tags, or run " + run + " if capacity matters more than their speed"
	case x.Obstacle != "":
		x.Explanation = subject + " should be split, but the last attempt failed: " + x.Obstacle
		x.Advice = "the cluster retries by itself. To retry now, run " + run
	case x.Reason == placement.SplitFull:
		x.Explanation = subject + " is about to be split, because it is nearly full of keys that cannot be evicted"
	case x.Reason.Due():
		x.Explanation = subject + " is about to be split, because there are more active nodes than replicas"
	default:
		x.Explanation = "the cluster will decide whether to split " + subject + " when all nodes run this release and have measured their traffic"
	}
}

// adviseOnCPU suggests a split if it would relieve the leader.
func (x *SplitStatus) adviseOnCPU(leader meta.NodeID, source overload.Source, run string) {
	if source == overload.None || source == overload.Handshakes || x.Reason.Due() {
		return
	}
	x.Explanation += ". The leader, node " + leader + ", is short of CPU"
	x.Advice = "run " + run + " and connect the clients to all nodes, so that several leaders share the work"
	if x.Rates.ManyTransactions() {
		x.Advice += ". Transactions on colocated keys will still share one leader"
	}
}

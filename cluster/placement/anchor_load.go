package placement

import "slices"

// maxCPU is the share of its cores above which a node is short of CPU.
const maxCPU = 0.8

// shedLoad releases the partitions that can spread from anchors that have been short of CPU for a window.
// They stay released until the request rate has halved, because gathering would overload a node again.
func (g *gathering) shedLoad() {
	var rate float64
	for _, d := range g.demand {
		rate += d.requests
	}
	if rate > g.overloadRate/2 {
		g.loadedAt = g.now
	} else if g.now.Sub(g.loadedAt) >= g.window {
		g.overloadRate = 0
	}
	short := slices.DeleteFunc(g.nodes(), func(id NodeID) bool {
		t := g.seen.Traffic[id]
		return t == nil || t.CPU < maxCPU || rate < minClusterRequests || !g.spreadingHelps(id)
	})
	g.overloaded.update(short, g.now)
	for _, node := range short {
		if g.now.Sub(g.overloaded[node]) >= g.window {
			g.anchor(slices.DeleteFunc(g.anchoredAt(node), func(p int) bool { return !g.canSpread(p) }), "")
			g.overloadRate, g.loadedAt = rate, g.now
		}
	}
}

// canSpread reports whether a partition has so few transactions that they can afford remote leaders.
func (g *gathering) canSpread(p int) bool {
	d := &g.demand[p]
	return d.spanning < minSpanning && d.spanning*spanningCost <= d.requests-d.leased
}

// spreadingHelps reports whether releasing partitions would relieve an anchor of at least a quarter of its requests.
func (g *gathering) spreadingHelps(node NodeID) bool {
	var released, total float64
	for _, p := range g.anchoredAt(node) {
		if total += g.demand[p].requests; g.canSpread(p) {
			released += g.demand[p].requests
		}
	}
	return released > total/4
}

// receivesMost reports whether most requests for the partitions enter at the node's plain port.
func (g *gathering) receivesMost(node NodeID, set []int) bool {
	var plain, requests float64
	for _, p := range set {
		plain, requests = plain+g.demand[p].plain[node], requests+g.demand[p].requests
	}
	return plain > gainShare*requests
}

// followEntry moves gathered leaders together to the node that has received most requests for a window.
func (g *gathering) followEntry() {
	entry := g.mainEntry()
	if g.entry.update([]NodeID{entry}, g.now); entry == "" || g.now.Sub(g.entry[entry]) < g.window {
		return
	}
	for _, node := range g.nodes() {
		if set := g.anchoredAt(node); g.canLead(entry, set) && g.receivesMost(entry, set) {
			g.anchor(set, entry)
		}
	}
}

// followAffinities releases the partitions that sustained transactions need on another node.
func (g *gathering) followAffinities() {
	for p, node := range g.anchors {
		if node != "" && g.claimedElsewhere(p, node) {
			g.anchors[p] = ""
		}
	}
}

// claimedElsewhere reports whether sustained transactions favor another leader for partition p. If no node
// stores all partitions, workloads compete for leaders, and affinities decide because they weigh the rates.
func (g *gathering) claimedElsewhere(p int, node NodeID) bool {
	a := g.affinities[p]
	return a.Node != "" && a.Node != node && a.candidate == a.Node && g.transactional(p) &&
		g.canLead(a.Node, []int{p}) && !g.state.ShareNode(g.all)
}

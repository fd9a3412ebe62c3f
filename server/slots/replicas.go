package slots

import "github.com/cachedserver/cached/cluster"

// MasterOf returns the member that this node's replica port follows in a database.
func MasterOf(t *cluster.Topology, db int) cluster.NodeID {
	index := indexOf(t)
	self := index.find(t.Self)
	if self < 0 {
		return t.Self
	}
	return t.Nodes[chooseMasters(t, db, index)[self]].ID
}

// chooseMasters returns, for each member, the member that its replica port follows.
//
// The candidates are the members that lead a partition of which this member has a copy. It takes the one
// with the fewest replicas so far, and among those the nearest before it in order of name. The amount of
// shared data is ignored, so that the choice survives most leader moves. A member without candidates
// follows its own master.
func chooseMasters(t *cluster.Topology, db int, index memberIndex) []int {
	n := len(t.Nodes)
	follows := make([]bool, n*n) // by follower and leader
	for p := range t.Layout().In(db).All() {
		if leader := index.find(t.Partitions[p].Leader); leader >= 0 {
			for _, i := range index.holders(&t.Partitions[p]) {
				follows[i*n+leader] = true
			}
		}
	}
	masters, replicas := make([]int, n), make([]int, n)
	for i := range masters {
		best := i
		for back := 1; back < n; back++ {
			if j := (i + n - back) % n; follows[i*n+j] && (best == i || replicas[j] < replicas[best]) {
				best = j
			}
		}
		masters[i] = best
		if t.Nodes[i].ReplicaPort != 0 {
			replicas[best]++
		}
	}
	return masters
}

// addReplicas lists the replica ports, unless the cluster has only one copy of its data.
func (v *View) addReplicas(t *cluster.Topology, db int, index memberIndex) {
	replicated := min(t.Replicas, len(t.Nodes)) > 1
	for i, master := range chooseMasters(t, db, index) {
		if i == v.Me {
			v.Followed = master
		}
		if port := t.Nodes[i].ReplicaPort; port != 0 && replicated {
			replica := v.Nodes[i]
			replica.ID, replica.Port, replica.Master = ReplicaID(replica.Name), port, master
			v.Nodes = append(v.Nodes, replica)
		}
	}
}

package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
)

// HealthStatus is a node's assessment of its own health.
type HealthStatus struct {
	Cause      health.Cause `json:"cause,omitempty"`             // the main symptom; empty if there is none
	DelayShare float64      `json:"delay_share"`                 // the fraction of recent time lost to delays
	Demoted    bool         `json:"demoted"`                     // it leads only if no other node can
	Probation  float64      `json:"probation_seconds,omitempty"` // the time without symptoms until the demotion ends
}

// HealthStatusOf converts a node's health to its form in a Status.
func HealthStatusOf(s health.State) HealthStatus {
	return HealthStatus{Cause: s.Cause, DelayShare: s.DelayShare(), Demoted: s.Demoted, Probation: s.Probation.Seconds()}
}

// slowness has the description and the remedy for each kind of delay.
var slowness = map[health.Cause]struct{ what, remedy string }{
	health.DiskSlow:       {"it waits for its disk", "check the disk's latency and the other workloads on it"},
	health.Stalls:         {"its process is stalled", "check the machine for CPU throttling, swapping and overload"},
	health.Network:        {"its replies to other nodes are late", "check its network for packet loss and congestion, and its CPU load"},
	health.LostLeadership: {"it keeps losing its leaderships, and is stalled or unreachable", "check the machine's network and CPU load"},
}

// judgeHealth reports the symptoms of each node.
func (g *View) judgeHealth() {
	for _, n := range g.out.Nodes {
		slow, isSlow := slowness[n.Health.Cause]
		switch {
		case n.DiskFault != "":
			g.judgeDisk(n)
		case isSlow:
			g.problem(false, g.unlessOverloaded(slow.remedy, n.ID), "node %s is slow: %s %.0f%% of the time. %s", n.ID, slow.what, 100*n.Health.DelayShare, demotionOutcome(n))
		case n.Health.Demoted && n.Answers:
			g.note("node %s has recovered, and gets its leaderships back in %s if it stays healthy", n.ID, time.Duration(n.Health.Probation+1)*time.Second)
		}
	}
}

func demotionOutcome(n NodeStatus) string {
	switch {
	case !n.Health.Demoted:
		return "It is not demoted, because the other nodes are not clearly faster"
	case n.Leads > 0:
		return fmt.Sprintf("It is demoted, but still leads %d partitions that no other node has taken over", n.Leads)
	}
	return "It is demoted and leads no partitions"
}

func (g *View) judgeDisk(n NodeStatus) {
	remedy := "free up disk space on the node; the node resumes automatically when it can write again"
	if n.Health.Cause == health.DiskHung {
		remedy = g.unlessOverloaded("check the node's disk or volume; the node resumes automatically when the disk responds", n.ID)
	}
	if n.Disk.Exhausted {
		n.DiskFault = "the disk is full, and space that the node frees goes to other programs, to the reserve of root or to file system snapshots"
		remedy = "delete other files on the disk, or enlarge it, because keys cannot be deleted now; the node resumes automatically"
	}
	switch {
	case !n.Durable:
		g.problem(false, remedy, "node %s cannot write to its disk (%s). It still serves its partitions from memory, but cannot store changes to the cluster metadata", n.ID, n.DiskFault)
	case g.unwritablePartitions(n.ID) > 0:
		g.problem(true, remedy, "node %s cannot write its WAL (%s), and writes to %d partitions fail without it", n.ID, n.DiskFault, g.unwritablePartitions(n.ID))
	default:
		g.problem(false, remedy, "node %s cannot write its WAL (%s), so it cannot be a leader and its replicas are falling behind", n.ID, n.DiskFault)
	}
}

// votersWithoutDisk returns the metadata voters that answer, but cannot store a vote or an entry.
func (g *View) votersWithoutDisk() []meta.NodeID {
	return slices.DeleteFunc(slices.Clone(g.out.Meta.Voters), func(id meta.NodeID) bool { return g.accounts[id].Fault == "" })
}

// unwritablePartitions counts the partitions of a node that have no majority with a working disk.
func (g *View) unwritablePartitions(id meta.NodeID) (count int) {
	works := func(id meta.NodeID) bool {
		a, answers := g.accounts[id]
		return answers && a.Fault == ""
	}
	for _, part := range g.state.DurablePartitions() {
		if part.Find(id) != nil && !quorum.IsWritable(g.state, part, g.out.Meta.Voters, works) {
			count++
		}
	}
	return count
}

// judgeSpace reports the disks that are full, or that limit the cache.
func (g *View) judgeSpace() {
	for _, n := range g.out.Nodes {
		switch {
		case n.Disk.Exhausted && n.DiskFault != "": // see judgeDisk
		case n.Disk.Refuses:
			g.problem(true, "delete keys with DEL, FLUSHDB or FLUSHALL, or free up disk space; writes then resume automatically",
				"the disk of node %s is full or has no room for the next snapshot, so writes that add data fail with MISCONF", n.ID)
		case n.Disk.Evicts:
			g.note("keys are evicted for disk space: %s", n.Disk.Describe("node "+n.ID))
		}
	}
}

package cluster

import (
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// This file measures a node's health and acts on it. See the Health section of DESIGN.md.

const (
	// healthEvery coincides with the heartbeats of an idle node, so it causes no wakeups.
	healthEvery = 2 * alarm.Tick
	// healthOffbeat adds a measurement whose phase drifts, because CPU throttling also has a period of one Tick.
	healthOffbeat = 1013 * time.Millisecond
	// healthAlertEvery is the interval after a recent delay.
	healthAlertEvery = 43 * time.Millisecond
)

// healthState is a node's knowledge of its own and its peers' health.
type healthState struct {
	monitor   health.Monitor
	exchange  healthExchange
	diskWatch diskWatch
	overloads peerOverloads
}

// Health returns this node's assessment of itself, or the latest one that another member has reported.
func (n *Node) Health(id NodeID) health.State {
	if id == n.me.Node {
		return n.monitor.State()
	}
	return n.monitor.Peer(id)
}

// NoteOverload records that clients send more work than this node has CPU time for. The resulting delays do not demote it.
func (n *Node) NoteOverload() { n.monitor.Overloaded(n.Now()) }

func (n *Node) noteDeposed() { n.monitor.Deposed(n.Now()) }

// healthLoop never waits for a disk or for a peer.
func (n *Node) healthLoop() {
	n.diskWatch.workedAt = n.Now()
	for n.ctx.Err() == nil {
		wait := min(alarm.UntilNext(healthEvery), alarm.UntilNext(healthOffbeat))
		began := n.Now()
		if n.monitor.Alert(began) {
			wait = healthAlertEvery
		}
		n.sleepOrStop(wait)
		now := n.Now()
		n.monitor.Stalled(now, now-began-wait)
		if n.Starting() || n.draining.Load() {
			n.monitor.Busy(now)
		}
		was := n.monitor.State()
		is := n.monitor.Assess(now, n.observeDisk(now, wait))
		n.setCandidacy()
		n.isolateReplicas(is.Cause.DiskFailed())
		changed := is.Cause != was.Cause || is.Demoted != was.Demoted
		if changed {
			n.logHealth(was, is)
			n.reportNow()
		}
		n.exchangeHealth(changed || is.DiskSuspect != was.DiskSuspect)
	}
}

func (n *Node) logHealth(was, is health.State) {
	shortage, cause := n.cpuShortage(), string(is.Cause)
	if shortage != overload.None && is.Cause != health.DiskError {
		cause = "short of CPU (" + string(shortage) + ")"
	}
	switch {
	case is.Cause == health.DiskHung && is.Cause != was.Cause && shortage != overload.None:
		n.log.Error("this node is short of CPU and its writes are overdue; other nodes take over from this node where they can", "source", shortage, "remedy", shortage.Remedy())
	case is.Cause.DiskFailed() && is.Cause != was.Cause:
		n.log.Error("cannot write to disk; other nodes take over from this node where they can. Check the disk for errors and free space", "err", n.diskFault())
	case was.Cause.DiskFailed() && !is.Cause.DiskFailed():
		n.log.Info("disk writes are succeeding again")
	}
	switch {
	case is.Demoted && !was.Demoted:
		n.log.Warn("this node is unhealthy and is giving up its leaderships", "cause", cause, "delay", is.Delay.Round(time.Millisecond), "probation", is.Probation)
	case was.Demoted && !is.Demoted:
		n.log.Info("this node is no longer demoted and can be a leader again")
	}
}

// candidacy returns when this node's replicas of partitions campaign. A node that is shutting down, is
// unhealthy or has a wrong wall clock remains the last resort, because it may be the only one left with an
// acknowledged write. A wrong wall clock does not affect the node's time once that has been checked.
func (n *Node) candidacy() group.Candidacy {
	switch c := n.options.Clock.Status().Condition(); {
	case c == clock.Unchecked || n.wal != nil && n.diskFault() != "":
		return group.Never
	case c == clock.Off || n.draining.Load():
		return group.LastResort
	case n.monitor.State().Demoted:
		return group.Reluctant
	}
	return group.Always
}

// metaCandidacy is candidacy for the metadata group, which needs a disk but no clock.
func (n *Node) metaCandidacy() group.Candidacy {
	switch {
	case n.draining.Load() || n.diskFault() != "":
		return group.LastResort
	case n.monitor.State().Demoted:
		return group.Reluctant
	}
	return group.Always
}

// mayLead reports whether this node accepts the leadership of partitions.
func (n *Node) mayLead() bool {
	c := n.candidacy()
	return c == group.Always || c == group.Reluctant
}

// isLastResort reports whether this node stays, and can take over from a fenced replica although mayLead is false.
func (n *Node) isLastResort() bool {
	return n.Feature() >= meta.FeatureRelease7 && n.candidacy() == group.LastResort && !n.draining.Load()
}

// applyMayLead passes a change of the candidacy to all groups and to the controller.
func (n *Node) applyMayLead() {
	n.setCandidacy()
	n.reportNow()
}

// setCandidacy is also called periodically, for groups that were being opened during a change.
func (n *Node) setCandidacy() {
	c := n.candidacy()
	n.each(func(r *replica) { r.group.SetCandidacy(c) })
	if g := n.metadata.group.Load(); g != nil {
		g.SetCandidacy(n.metaCandidacy())
	}
}

// avoids reports whether a replica's node should neither be a quorum follower nor take over a leadership.
func (n *Node) avoids(id group.ServerID) bool {
	node, _ := serverOf(id)
	h := n.Health(node)
	return h.Demoted || h.Cause.DiskFailed() && n.wal != nil
}

// isSlow reports whether a replica's node is demoted and has not recovered yet.
func (n *Node) isSlow(id group.ServerID) bool {
	node, _ := serverOf(id)
	h := n.Health(node)
	return h.Demoted && h.Cause != health.None
}

// isolateReplicas makes the replicas on a failed disk behave like dead ones, so that elections and
// fencing replace them. A replica keeps running if its group cannot continue without it, because a
// leader can still serve reads. In the metadata group only a leader is isolated, because a follower
// delays nobody and must go on confirming the leader's barriers.
func (n *Node) isolateReplicas(diskFailed bool) {
	arbitrates := n.Meta().Arbitrates()
	n.each(func(r *replica) {
		r.isolated.Store(diskFailed && n.wal != nil && n.continuesWithoutMe(r.group, arbitrates))
	})
	if g := n.metadata.group.Load(); g != nil {
		leader, _ := g.Leader()
		node, _ := serverOf(leader)
		n.metadata.isolated.Store(diskFailed && node == n.me.Node && n.continuesWithoutMe(g, false))
	}
}

// continuesWithoutMe reports whether enough of a group's other voters respond and have a working disk.
func (n *Node) continuesWithoutMe(g *group.Group, arbitrates bool) bool {
	works := func(id NodeID) bool {
		return id != n.me.Node && id != "" && !n.Health(id).DiskSuspect && n.Responds(id)
	}
	return canCommit(votersOf(g), arbitrates && isMajority(n.metadata.electorate(), works), works)
}

func votersOf(g *group.Group) (voters []NodeID) {
	for _, s := range g.Configuration().Servers {
		if node, _ := serverOf(s.ID); s.Voter {
			voters = append(voters, node)
		}
	}
	return voters
}

// isMajority reports whether more than half of the nodes satisfy f.
func isMajority(nodes []NodeID, f func(NodeID) bool) bool {
	count := 0
	for _, id := range nodes {
		if f(id) {
			count++
		}
	}
	return 2*count > len(nodes)
}

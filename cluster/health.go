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

// Health returns this node's assessment of itself, or the latest one that another member has reported.
func (w *watcher) Health(id NodeID) health.State {
	if id == w.me.Node {
		return w.monitor.State()
	}
	return w.monitor.Peer(id)
}

// NoteOverload records that clients send more work than this node has CPU time for. The resulting delays do not demote it.
func (w *watcher) NoteOverload() { w.monitor.Overloaded(w.proc.Now()) }

func (w *watcher) noteDeposed() { w.monitor.Deposed(w.proc.Now()) }

// healthLoop never waits for a disk or for a peer.
func (w *watcher) healthLoop() {
	w.diskWatch.workedAt = w.proc.Now()
	for w.proc.Context().Err() == nil {
		wait := min(alarm.UntilNext(healthEvery), alarm.UntilNext(healthOffbeat))
		began := w.proc.Now()
		if w.monitor.Alert(began) {
			wait = healthAlertEvery
		}
		w.proc.sleepOrStop(wait)
		now := w.proc.Now()
		w.monitor.Stalled(now, now-began-wait)
		if w.proc.Starting() || w.proc.Draining() {
			w.monitor.Busy(now)
		}
		was := w.monitor.State()
		is := w.monitor.Assess(now, w.observeDisk(now, wait))
		w.hooks.SetCandidacy()
		w.hooks.IsolateReplicas(is.Cause.DiskFailed())
		changed := is.Cause != was.Cause || is.Demoted != was.Demoted
		if changed {
			w.logHealth(was, is)
			w.proc.reportNow()
		}
		w.exchangeHealth(changed || is.DiskSuspect != was.DiskSuspect)
	}
}

func (w *watcher) logHealth(was, is health.State) {
	shortage, cause := w.cpuShortage(), string(is.Cause)
	if shortage != overload.None && is.Cause != health.DiskError {
		cause = "short of CPU (" + string(shortage) + ")"
	}
	switch {
	case is.Cause == health.DiskHung && is.Cause != was.Cause && shortage != overload.None:
		w.log.Error("this node is short of CPU and its writes are overdue; other nodes take over from this node where they can", "source", shortage, "remedy", shortage.Remedy())
	case is.Cause.DiskFailed() && is.Cause != was.Cause:
		w.log.Error("cannot write to disk; other nodes take over from this node where they can. Check the disk for errors and free space", "err", w.diskFault())
	case was.Cause.DiskFailed() && !is.Cause.DiskFailed():
		w.log.Info("disk writes are succeeding again")
	}
	switch {
	case is.Demoted && !was.Demoted:
		w.log.Warn("this node is unhealthy and is giving up its leaderships", "cause", cause, "delay", is.Delay.Round(time.Millisecond), "probation", is.Probation)
	case was.Demoted && !is.Demoted:
		w.log.Info("this node is no longer demoted and can be a leader again")
	}
}

// candidacy returns when this node's replicas of partitions campaign. A node that is shutting down, is
// unhealthy or has a wrong wall clock remains the last resort, because it may be the only one left with an
// acknowledged write. A wrong wall clock does not affect the node's time once that has been checked.
func (w *watcher) candidacy() group.Candidacy {
	switch c := w.options.Clock.Status().Condition(); {
	case c == clock.Unchecked || w.hooks.WAL() != nil && w.diskFault() != "":
		return group.Never
	case c == clock.Off || w.proc.Draining():
		return group.LastResort
	case w.monitor.State().Demoted:
		return group.Reluctant
	}
	return group.Always
}

// metaCandidacy is candidacy for the metadata group, which needs a disk but no clock.
func (w *watcher) metaCandidacy() group.Candidacy {
	switch {
	case w.proc.Draining() || w.diskFault() != "":
		return group.LastResort
	case w.monitor.State().Demoted:
		return group.Reluctant
	}
	return group.Always
}

// mayLead reports whether this node accepts the leadership of partitions.
func (w *watcher) mayLead() bool {
	c := w.candidacy()
	return c == group.Always || c == group.Reluctant
}

// isLastResort reports whether this node stays, and can take over from a fenced replica although mayLead is false.
func (w *watcher) isLastResort() bool {
	return w.metadata.Feature() >= meta.FeatureRelease7 && w.candidacy() == group.LastResort && !w.proc.Draining()
}

// applyMayLead passes a change of the candidacy to all groups and to the controller.
func (w *watcher) applyMayLead() {
	w.hooks.SetCandidacy()
	w.proc.reportNow()
}

// setCandidacy is also called periodically, for groups that were being opened during a change.
func (h *replicaHost) setCandidacy() {
	c := h.watch.candidacy()
	h.each(func(r *replica) { r.group.SetCandidacy(c) })
	if g := h.metadata.raftGroup(); g != nil {
		g.SetCandidacy(h.watch.metaCandidacy())
	}
}

// avoids reports whether a replica's node should neither be a quorum follower nor take over a leadership.
func (w *watcher) avoids(id group.ServerID) bool {
	node, _ := serverOf(id)
	h := w.Health(node)
	return h.Demoted || h.Cause.DiskFailed() && w.hooks.WAL() != nil
}

// isSlow reports whether a replica's node is demoted and has not recovered yet.
func (w *watcher) isSlow(id group.ServerID) bool {
	node, _ := serverOf(id)
	h := w.Health(node)
	return h.Demoted && h.Cause != health.None
}

// isolateReplicas makes the replicas on a failed disk behave like dead ones, so that elections and
// fencing replace them. A replica keeps running if its group cannot continue without it, because a
// leader can still serve reads. In the metadata group only a leader is isolated, because a follower
// delays nobody and must go on confirming the leader's barriers.
func (h *replicaHost) isolateReplicas(diskFailed bool) {
	arbitrates := h.metadata.Meta().Arbitrates()
	h.each(func(r *replica) {
		r.isolated.Store(diskFailed && h.wal != nil && h.continuesWithoutMe(r.group, arbitrates))
	})
	if g := h.metadata.raftGroup(); g != nil {
		leader, _ := g.Leader()
		node, _ := serverOf(leader)
		h.metadata.isolate(diskFailed && node == h.me.Node && h.continuesWithoutMe(g, false))
	}
}

// continuesWithoutMe reports whether enough of a group's other voters respond and have a working disk.
func (h *replicaHost) continuesWithoutMe(g *group.Group, arbitrates bool) bool {
	works := func(id NodeID) bool {
		return id != h.me.Node && id != "" && !h.watch.Health(id).DiskSuspect && h.peers.Responds(id)
	}
	return canCommit(votersOf(g), arbitrates && isMajority(h.metadata.electorate(), works), works)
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

package group

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotLoop takes the snapshots of a durable group, whenever its log has grown by snapshotThreshold.
// A group that lacks its first snapshot writes it without waiting for the log to grow.
func (g *Group) snapshotLoop(lacksFirst bool) {
	defer g.background.Done()
	stored := g.Last()
	var retry, trim <-chan time.Time
	for {
		lacksFirst = lacksFirst && !g.opts.Disk.HasSnapshot()
		if lacksFirst {
			retry = time.After(persistAgain)
		}
		retrying := false
		select {
		case <-retry:
			retrying = true
		case <-g.log.grown:
		case <-trim:
			g.deleteCovered()
			continue
		case <-g.stopped:
			return
		}

		// The wake-up may be stale, because appends send it during a snapshot too.
		due := g.snapshotThreshold()
		if g.log.setDue(due) < due && !(lacksFirst && retrying) {
			continue
		}

		// A snapshot in the middle of the replay after a restart would replace only part of the log.
		replaying := !lacksFirst && g.Applied() < min(stored, g.Last())
		if !replaying {
			took, ok := g.persist(due)
			if ok {
				// Followers that are a little behind get some time to fetch the old entries.
				trim = time.After(took)
				continue
			}
		}

		select {
		case <-time.After(persistAgain):
			g.log.grow(0)
		case <-g.stopped:
			return
		}
	}
}

const persistAgain = time.Second

// snapshotStagger is the share by which the replicas' thresholds can exceed the lowest one.
const snapshotStagger = 0.3

// snapshotThreshold returns by how many bytes the log grows between two snapshots. Each voter has a different
// threshold, so that a quorum is rarely busy with snapshots at the same time.
func (g *Group) snapshotThreshold() int64 {
	size := max(g.opts.Disk.SnapshotBytes, g.newestSnapshot().Size)
	rank := float64(g.phase.Load()) / float64(lazyInterval)
	return size + int64(float64(size)*rank*snapshotStagger)
}

// newestSnapshot returns the zero value if the disk has no readable snapshot.
func (g *Group) newestSnapshot() raft.SnapshotMeta {
	metas, err := g.snapshots.disk.List()
	if err != nil || len(metas) == 0 {
		return raft.SnapshotMeta{}
	}
	return *metas[0]
}

// countStoredLog counts the entries that earlier processes wrote after the newest snapshot.
// Without it, a node that restarts often would never take a snapshot.
func (g *Group) countStoredLog() {
	if disk, ok := g.log.disk.(interface{ BytesAfter(uint64) int64 }); ok {
		g.log.grow(disk.BytesAfter(g.newestSnapshot().Index))
	}
}

// persist writes a snapshot, when no other group of the node does, and returns how long the writing took.
func (g *Group) persist(due int64) (took time.Duration, ok bool) {
	select {
	case g.opts.Budget.snapshot <- struct{}{}:
	case <-g.stopped:
		return 0, false
	}
	defer func() { <-g.opts.Budget.snapshot }()

	// Disk use peaks during a snapshot, so first delete the entries that a resync has held back.
	g.deleteCovered()
	g.awaitApplied()

	began := time.Now()
	err := g.snapshots.writeOwn(func() error {
		replaced := g.log.setDue(due)
		err := g.raft().Snapshot().Error()
		if err == nil {
			g.log.grow(-replaced)
		}
		return err
	})
	if err != nil && !g.closed.Load() && !g.broken.Load() && !errors.Is(err, raft.ErrRaftShutdown) {
		g.opts.Logger.Debug("cannot write a snapshot", "group", g.opts.ID, "error", err)
	}

	// The new snapshot may be smaller than the previous one.
	g.log.setDue(g.snapshotThreshold())
	return time.Since(began), err == nil
}

// awaitApplied gives a leader up to persistAgain to apply its log. A snapshot often becomes due through the large entry
// of a script. The machine has run that script already, and would have to roll it back and replay it.
func (g *Group) awaitApplied() {
	const poll = 2 * time.Millisecond
	last, end := g.log.storedEnd(), g.opts.Now()+persistAgain
	for g.Leads() != 0 && g.Applied() < last && g.opts.Now() < end {
		time.Sleep(poll)
	}
}

func (g *Group) deleteCovered() {
	if err := g.log.deleteCovered(); err != nil {
		g.opts.Logger.Debug("cannot delete the Raft log entries that a snapshot has replaced", "group", g.opts.ID, "error", err)
	}
}

package group

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotLoop takes snapshots of a durable group: whenever its log on disk has grown
// by as much as the last snapshot is long, and at least by Disk.SnapshotBytes, so
// that the state is written at most as often as the log. One group of a node at a time.
// A group that lacks its first snapshot writes it without waiting for the log to grow.
func (g *Group) snapshotLoop(lacksFirst bool) {
	defer g.background.Done()
	for {
		var due <-chan time.Time
		if lacksFirst = lacksFirst && !g.opts.Disk.HasSnapshot(); lacksFirst {
			due = time.After(persistAgain)
		}
		select {
		case <-due:
		case <-g.log.grown:
		case <-g.stopped:
			return
		}
		select {
		case g.opts.Budget.snapshot <- struct{}{}:
		case <-g.stopped:
			return
		}
		g.persist()
		<-g.opts.Budget.snapshot
	}
}

const persistAgain = time.Second

func (g *Group) persist() {
	index := g.Applied()
	err := g.snapshots.writeOwn(func() error { return g.raft().Snapshot().Error() })
	if err == nil {
		metas, _ := g.snapshots.disk.List()
		size := int64(0)
		if len(metas) > 0 {
			size = metas[0].Size
		}
		g.log.persisted(index, max(g.opts.Disk.SnapshotBytes, size))
		return
	}
	if g.closed.Load() || g.broken.Load() || errors.Is(err, raft.ErrRaftShutdown) {
		return
	}
	g.opts.Logger.Debug("cannot write a snapshot", "group", g.opts.ID, "error", err)
	select {
	case <-time.After(persistAgain):
		g.log.grow(0)
	case <-g.stopped:
	}
}

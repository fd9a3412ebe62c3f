package giveway

import (
	"log/slog"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// progress is the last milestone of a snapshot.
type progress struct {
	milestone int64
	at        time.Time
}

func (g *Guard) watchSnapshots() {
	open := g.ks.OpenSnapshots()
	if len(open) == 0 {
		g.snapshots = nil
		return
	}
	next := make(map[*store.Snapshot]progress, len(open))
	for _, sn := range open {
		p, known := g.snapshots[sn]
		if milestone := sn.Milestone(); !known || milestone != p.milestone {
			p = progress{milestone, g.now}
		}
		next[sn] = p
	}
	g.snapshots = next
}

// abortSnapshots aborts the snapshots that hold flushed data or large deleted collections, and those that have
// stalled with copies. Writes wait for the others, so that resyncs and backups finish on a busy node.
func (g *Guard) abortSnapshots(exhausted, urgent bool) {
	var victims []*store.Snapshot
	var flushed, copies int64
	for sn, p := range g.snapshots {
		if sn.Err() != nil {
			continue
		}
		held, small := sn.Deleted()
		copied, idle := sn.Copies()+small, g.now.Sub(p.at)
		stalled := idle > sn.StallTimeout() || urgent && idle > briefStall
		if held > 0 && (exhausted || idle > briefStall) || exhausted && stalled && copied > 0 {
			victims, flushed, copies = append(victims, sn), flushed+held, copies+copied
		}
	}
	if flushed+copies <= negligible {
		return
	}
	g.logStep(slog.LevelWarn, "aborting snapshots that have stalled or hold deleted data", "snapshots", len(victims), "flushed_bytes", flushed, "copied_bytes", copies)
	for _, sn := range victims {
		sn.Abort(store.ErrNoRoom)
	}
	g.freedAt = g.now
}

func (g *Guard) endFeeds() {
	if freed := g.node.ShedFeeds(negligible); freed > 0 {
		g.logStep(slog.LevelWarn, "disconnecting a change feed or Redis replica that is behind", "bytes", freed)
		g.freedAt = g.now
	}
}

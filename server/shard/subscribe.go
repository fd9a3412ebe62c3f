package shard

import (
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// Subscribe takes a snapshot of a partition that this node leads, as Mark does, and passes all later
// writes to o. After a success, the caller must close the snapshot and call Unsubscribe.
func (l *Log) Subscribe(ctx context.Context, p int, o Observer) (*store.Snapshot, error) {
	return l.parts[p].WithCommitted(ctx, func() (*store.Snapshot, error) {
		l.parts[p].Observers.Add(Written|Interrupted, o) // first, because keys keep expiring; a surplus DEL is harmless
		l.updateRecording()
		sn, err := l.host.Keyspace.NewSnapshotSet().Add(p)
		if err != nil {
			l.Unsubscribe(p, o)
		}
		return sn, err
	})
}

// Unsubscribe stops passing writes to o.
func (l *Log) Unsubscribe(p int, o Observer) {
	l.parts[p].Observers.Remove(o)
	l.updateRecording()
}

// AwaitPublished returns when the subscribers of a partition that this node leads have received all
// writes that were acknowledged or queued before the call, except those that failed.
func (l *Log) AwaitPublished(ctx context.Context, p int) error {
	if err := l.Drain(ctx, p); err != nil {
		return err
	}
	t := l.parts[p].Observers
	for first := t.CurrentHold(); first != 0 && t.CurrentHold() == first; { // further runs lie on top of the last one
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return l.Drain(ctx, p) // a rollback may still be replaying the committed runs
}

// updateRecording makes the engine report its writes only while a partition has subscribers.
func (l *Log) updateRecording() {
	l.recordingMu.Lock()
	defer l.recordingMu.Unlock()
	if l.hasSubscribers() {
		l.host.Engine.Observe(func(p int, write []byte) { l.parts[p].Observers.Record(write) })
	} else {
		l.host.Engine.Observe(nil)
	}
}

func (l *Log) hasSubscribers() bool {
	return slices.ContainsFunc(l.parts, func(pt *partition) bool { return pt.Observers.Recording() })
}

// Streaming implements cluster.TrafficSource.
func (l *Log) Streaming() bool {
	return l.hasSubscribers() || l.host.Keyspace.Pacer().Active() // a cut is open
}

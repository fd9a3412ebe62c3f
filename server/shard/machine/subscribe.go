package machine

import (
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
)

// Subscribe takes a snapshot of a partition that this node leads, as Mark does, and passes all later
// writes to o. After a success, the caller must close the snapshot and call Unsubscribe.
func (m *Machine) Subscribe(ctx context.Context, p int, o fsm.Observer) (*store.Snapshot, error) {
	return m.replicas[p].WithCommitted(ctx, func() (*store.Snapshot, error) {
		m.replicas[p].Observers.Add(fsm.Written|fsm.Interrupted, o) // first, because keys keep expiring; a surplus DEL is harmless
		m.updateRecording()
		sn, err := m.host.Keyspace.NewSnapshotSet().Add(p)
		if err != nil {
			m.Unsubscribe(p, o)
		}
		return sn, err
	})
}

// Unsubscribe stops passing writes to o.
func (m *Machine) Unsubscribe(p int, o fsm.Observer) {
	m.replicas[p].Observers.Remove(o)
	m.updateRecording()
}

// AwaitPublished returns when the subscribers of a partition that this node leads have received all
// writes that were acknowledged or queued before the call, except those that failed.
func (m *Machine) AwaitPublished(ctx context.Context, p int) error {
	if err := m.Drain(ctx, p); err != nil {
		return err
	}
	t := m.replicas[p].Observers
	for first := t.CurrentHold(); first != 0 && t.CurrentHold() == first; { // further runs lie on top of the last one
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return m.Drain(ctx, p) // a rollback may still be replaying the committed runs
}

// updateRecording makes the engine report its writes only while a partition has subscribers.
func (m *Machine) updateRecording() {
	m.recordingMu.Lock()
	defer m.recordingMu.Unlock()
	if m.hasSubscribers() {
		m.host.Engine.Observe(func(p int, write []byte) { m.replicas[p].Observers.Record(write) })
	} else {
		m.host.Engine.Observe(nil)
	}
}

func (m *Machine) hasSubscribers() bool {
	return slices.ContainsFunc(m.replicas, func(r *replica.Replica) bool { return r.Observers.Recording() })
}

// Streaming implements cluster.TrafficSource.
func (m *Machine) Streaming() bool {
	return m.hasSubscribers() || m.host.Keyspace.Pacer().ServesClients() // a cut is open
}

// Mark takes a snapshot of a partition that this node leads. It contains all writes that were acknowledged before the
// call, and no uncommitted ones. The caller must close it.
func (m *Machine) Mark(ctx context.Context, p int) (*store.Snapshot, error) {
	return m.replicas[p].WithCommitted(ctx, func() (*store.Snapshot, error) { return m.host.Keyspace.NewSnapshotSet().Add(p) })
}

package shard

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// markEvery is how often Mark retries a partition that has a prepared transaction or too many backups.
const markEvery = 20 * time.Millisecond

// Mark marks the keys of a partition that this node leads, for a backup. All writes that were
// acknowledged before the call are in it, and nothing that is not committed. The caller closes
// the snapshot.
func (l *Log) Mark(ctx context.Context, p int) (*store.Snapshot, error) {
	return l.parts[p].WithCommitted(ctx, func() (*store.Snapshot, error) { return l.host.Keyspace.NewSnapshotSet().Add(p) })
}

// WithCommitted calls mark while a partition that this node leads holds exactly its committed writes.
// It tries again if mark returns store.ErrBusy. It waits for a prepared transaction, unless reads pass it too.
func (pt *partition) WithCommitted(ctx context.Context, mark func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	if err := pt.log.host.ConfirmLeader(ctx, pt.p); err != nil {
		return nil, err
	}
	for {
		sn, err := pt.markForBackup(pt.passablePrepared(ctx), mark)
		switch {
		case err == nil:
			if !pt.Leads() { // mark may have added an observer after the leadership ended
				pt.Observers.interrupt(errLeadershipLost)
			}
			return sn, nil
		case !errors.Is(err, store.ErrBusy):
			pt.breakDown(err)
			return nil, err
		}
		select {
		case <-time.After(markEvery):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (pt *partition) markForBackup(passed *preparedTx, mark func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	pt.applyMu.Lock()
	sn, err := (*store.Snapshot)(nil), store.ErrBusy
	if x := pt.prepared.Load(); x == nil || x == passed { // else what a home has committed already may be missing
		sn, err = pt.markCommitted(mark)
	}
	pt.applyMu.Unlock()
	pt.advance() // somebody may have found applyMu held
	pt.log.groupCommit.start()
	return sn, err
}

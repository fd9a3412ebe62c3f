package replica

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// markEvery is how often Mark retries a partition that has a prepared transaction or too many backups.
const markEvery = 20 * time.Millisecond

// WithCommitted calls mark while a partition that this node leads holds exactly its committed writes.
// It tries again if mark returns store.ErrBusy. It waits for a prepared transaction, unless reads pass it too.
func (r *Replica) WithCommitted(ctx context.Context, mark func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	if err := r.host.ConfirmLeader(ctx, r.p); err != nil {
		return nil, err
	}
	for {
		sn, err := r.snapshotForBackup(r.passablePrepared(ctx), mark)
		switch {
		case err == nil:
			if !r.Leads() { // mark may have added an observer after the leadership ended
				r.Observers.interrupt(errLeadershipLost)
			}
			return sn, nil
		case !errors.Is(err, store.ErrBusy):
			r.diverge(err)
			return nil, err
		}
		select {
		case <-time.After(markEvery):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (r *Replica) snapshotForBackup(passed *preparedTx, mark func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	r.applyMu.Lock()
	sn, err := (*store.Snapshot)(nil), store.ErrBusy
	if x := r.ledger.prepared.Load(); x == nil || x == passed { // else what a home has committed already may be missing
		sn, err = r.snapshotCommitted(mark)
	}
	r.applyMu.Unlock()
	r.advance() // somebody may have found applyMu held
	r.shared.rounds.Start()
	return sn, err
}

package replica

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// snapshotRetry is the retry interval while a partition has a prepared transaction or too many snapshots.
const snapshotRetry = 20 * time.Millisecond

// WithCommitted calls take while the leader's keyspace holds exactly the committed writes, and retries if take returns
// store.ErrBusy. It waits for a prepared transaction, unless reads may bypass that transaction too.
func (r *Replica) WithCommitted(ctx context.Context, take func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	if err := r.host.ConfirmLeader(ctx, r.p); err != nil {
		return nil, err
	}
	for {
		sn, err := r.snapshotForBackup(r.passablePrepared(ctx), take)
		switch {
		case err == nil:
			if !r.Leads() { // take may have added an observer after the leadership ended
				r.Observers.interrupt(errLeadershipLost)
			}
			return sn, nil
		case !errors.Is(err, store.ErrBusy):
			r.diverge(err)
			return nil, err
		}
		select {
		case <-time.After(snapshotRetry):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (r *Replica) snapshotForBackup(passed *preparedTx, take func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	r.applyMu.Lock()
	sn, err := (*store.Snapshot)(nil), store.ErrBusy
	if x := r.ledger.prepared.Load(); x == nil || x == passed { // otherwise writes that the home has committed may be missing
		sn, err = r.snapshotCommitted(take)
	}
	r.applyMu.Unlock()
	r.advance() // another goroutine may have found applyMu held
	r.shared.rounds.Start()
	return sn, err
}

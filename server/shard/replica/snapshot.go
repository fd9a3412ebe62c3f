package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Snapshot returns the committed state, which can be read while writes continue. It rolls back a speculation instead of
// waiting for it, because the commit may depend on the replica that needs the snapshot.
func (r *Replica) Snapshot() (s cluster.Snapshot, err error) {
	r.applyMu.Lock()
	if err = r.undoUncommitted(); err == nil {
		s, err = r.machine.Snapshot()
	}
	r.applyMu.Unlock()
	if r.advanceLater(); err == nil { // another goroutine may have found applyMu held
		return s, nil
	}
	if !errors.Is(err, store.ErrBusy) {
		r.diverge(err)
	}
	return nil, err
}

// Restore replaces a partition's state.
func (r *Replica) Restore(from io.Reader) error {
	if err := r.host.AdoptSeed(); err != nil {
		return err
	}
	r.applyMu.Lock()
	defer r.applyMu.Unlock()
	r.Observers.Interrupt(errResynced)
	r.reset()
	err := r.machine.Restore(from, r.admission.reportedKeyAges())
	if r.machine.Prepared() != nil {
		r.keepPrepared(nil)
	}
	if err == nil {
		r.generation.Add(1)
	}
	return err
}

// undoUncommitted rolls back any speculation before a snapshot. It must be called with applyMu held.
func (r *Replica) undoUncommitted() error {
	if s := r.speculated.Load(); s != nil {
		if err := r.rollBackTo(s); err != nil {
			return err
		}
		r.hideUnapplied()
		r.openGate(speculating)
	}
	return nil
}

// snapshotRetry is the retry interval while a partition has a prepared transaction or too many snapshots.
const snapshotRetry = 20 * time.Millisecond

// WithCommitted calls take while the leader's keyspace holds exactly the committed writes, and retries if take returns
// store.ErrBusy. It waits for a prepared transaction, unless reads may bypass that transaction too.
func (r *Replica) WithCommitted(ctx context.Context, take func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	if err := r.host.ConfirmLeader(ctx, r.p); err != nil {
		return nil, err
	}
	for {
		passed := r.passablePrepared(ctx)
		r.applyMu.Lock()
		sn, err := (*store.Snapshot)(nil), store.ErrBusy
		if x := r.prepared.Load(); (x == nil || x == passed) && r.Settled() { // otherwise writes that the home has committed may be missing
			if err = r.undoUncommitted(); err == nil {
				sn, err = take()
			}
		}
		r.applyMu.Unlock()
		r.advanceAndFlush() // another goroutine may have found applyMu held
		switch {
		case err == nil:
			if !r.Leads() { // take may have added an observer after the leadership ended
				r.Observers.Interrupt(errLeadershipLost)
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

// ProposeCheckpoint asks all replicas for a checkpoint. It returns false if the queue is busy. Otherwise failed
// receives any error of the proposal.
func (r *Replica) ProposeCheckpoint(number uint64, failed func(error)) bool {
	body := binary.LittleEndian.AppendUint64(pack.AppendBytes(nil, string(r.host.Cluster.ID())), number)
	return r.proposeUnqueued(wire.KindDigest, body, failed)
}

// Rebuild requests a resync, unless the data has been replaced since the checkpoint with the given number.
func (r *Replica) Rebuild(number uint64) {
	r.applyMu.Lock()
	same := r.machine.Compared() == number
	r.applyMu.Unlock()
	if same {
		r.diverge(errDiffers)
	}
	r.advanceAndFlush() // another goroutine may have found applyMu held
}

var (
	errDiffers        = errors.New("its data differs from the other replicas")
	errLeadershipLost = errors.New("this node no longer leads the partition")
	errResynced       = errors.New("this node is resyncing its data")
)

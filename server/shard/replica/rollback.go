package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// rollBack rolls back s, unless it has already ended.
func (r *Replica) rollBack(s *speculation, why error) {
	r.applyMu.Lock()
	var err error
	if r.speculated.Load() == s && !r.host.Closed() {
		if err = r.rollBackTo(s); err == nil {
			r.openGate(speculating)
		}
	}
	r.applyMu.Unlock()
	if err != nil {
		r.diverge(fmt.Errorf("%w; %w", why, err))
		return
	}
	r.advanceAndFlush() // take may have found applyMu held
}

// errNoRollback means that the replica needs a resync.
var errNoRollback = errors.New("this node cannot roll back its uncommitted writes")

// rollBackTo removes the uncommitted changes of s from the keyspace. It must be called with applyMu held.
func (r *Replica) rollBackTo(s *speculation) error {
	if s.savepoint == nil {
		return errNoRollback
	}
	r.endSpeculation(s)
	s.detachEntries()
	r.releaseEvents(len(s.committed))
	r.Observers.release(false) // it sees the committed runs again when they are replayed below
	if err := r.restoreSavepoint(s); err != nil {
		return err
	}
	r.host.Engine.EndUncommitted(r.p, len(s.committed))
	r.rememberCommitted(s)
	r.exec.call.Silent = true
	for _, pr := range s.committed {
		r.exec.replayRun(pr)
	}
	r.exec.call.Silent = false
	r.speculated.Store(nil)
	r.retryUncommittedWaits(s)
	if !r.ReadOnly() && !slices.ContainsFunc(s.runs, func(pr *proposal) bool { return pr.mustRollBack }) { // otherwise it is routine
		r.host.Logger.Info("this node applied writes that were never committed; rolling them back", "partition", r.p)
	}
	return nil
}

// reloadStep is how many bytes of a savepoint reload encodes at a time.
const reloadStep = 256 << 10

// restoreSavepoint puts the keyspace back as it was before a speculation.
func (r *Replica) restoreSavepoint(s *speculation) error {
	sn := s.savepoint
	s.savepoint = nil
	defer r.sizeBeforeClear.Store(0)
	if !sn.RollBack() {
		return r.reload(sn)
	}
	defer sn.Close()
	var err error
	sn.EachLedger(func(state []byte) { err = r.host.Keyspace.RestoreLedger(r.p, state) })
	return err
}

// reload replaces the whole partition with the contents of a savepoint, and closes the savepoint.
func (r *Replica) reload(sn *store.Snapshot) error {
	// The partition is in memory twice until the savepoint is closed, so a node reloads one at a time.
	r.shared.reloading.Lock()
	defer r.shared.reloading.Unlock()
	r.host.Keyspace.Clear(r.p) // the savepoint keeps the old heap
	defer sn.Close()
	var step bytes.Buffer
	out := rdb.NewWriter(&step, rdb.Options{})
	sn.EachLedger(out.Ledger)
	for {
		more, err := writeSomeKeys(out, sn, reloadStep)
		if err != nil {
			return fmt.Errorf("%w: %w", errNoRollback, err)
		}
		if err := r.exec.load(&step); err != nil || !more {
			return err
		}
		r.host.Keyspace.Reservations().Overdraw(0) // each step leaves garbage faster than the periodic accounting notices it
		step.Reset()
		out = rdb.NewWriter(&step, rdb.Options{})
	}
}

// errReelected is the reason for a rollback on election, when all entries of earlier terms have been applied.
var errReelected = errors.New("the partition's leader stepped down")

package shard

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// What was speculated and is not committed is rolled back: the partition gets a savepoint
// before the first run, and is put back as it was then; the runs that were committed since are done again. A
// change of leader thus costs no copy, whatever was in flight.
//
// It is rolled back when another leader's entry comes first, when Raft says that it
// was not logged, when we lead again and it has not come, and when another replica is to
// be filled. If it comes yet, it is replayed as by any other replica.

// rollBack rolls back a speculation, if that is still ahead.
func (pt *partition) rollBack(s *speculation, why error) {
	pt.applyMu.Lock()
	if pt.speculated.Load() != s || pt.log.host.Closed() {
		pt.applyMu.Unlock()
		pt.advance() // somebody may have found applyMu held
		pt.log.groupCommit.start()
		return
	}
	err := pt.rollBackTo(s)
	if err == nil {
		pt.openGate(ranAhead)
	}
	pt.applyMu.Unlock()
	if err != nil {
		pt.breakDown(fmt.Errorf("%w; %w", why, err))
		return
	}
	pt.advance()
	pt.log.groupCommit.start()
}

// errNoRollback: a rollback has failed, and the replica must be made anew.
var errNoRollback = errors.New("this node cannot roll back its uncommitted writes")

// rollBackTo leaves in the keyspace only what is committed of a speculation. Called with applyMu held.
func (pt *partition) rollBackTo(s *speculation) error {
	if s.savepoint == nil {
		return errNoRollback
	}
	pt.endSpeculation(s)
	pt.releaseEvents(len(s.committed))
	pt.Observers.release(false) // it sees the committed runs again when they are replayed below
	if err := pt.restoreSavepoint(s); err != nil {
		return err
	}
	pt.rememberCommitted(s)
	pt.call.Silent = true
	for _, pr := range s.committed {
		pt.replayRun(pr)
	}
	pt.call.Silent = false
	pt.speculated.Store(nil)
	pt.log.host.Go(pt.wakeAll)                                                                              // they wait for what they did not see, but which is there again
	if !pt.ReadOnly() && !slices.ContainsFunc(s.runs, func(pr *proposal) bool { return pr.mustRollBack }) { // otherwise it is routine
		pt.log.host.Logger.Info("this node applied writes that were never committed; rolling them back", "partition", pt.p)
	}
	return nil
}

// reloadStep is how many bytes of a savepoint reload encodes at a time.
const reloadStep = 256 << 10

// restoreSavepoint puts the keyspace back as it was before a speculation.
func (pt *partition) restoreSavepoint(s *speculation) error {
	sn := s.savepoint
	s.savepoint = nil
	if !sn.RollBack() {
		return pt.reload(sn)
	}
	defer sn.Close()
	var err error
	sn.EachLedger(func(state []byte) { err = pt.log.host.Keyspace.RestoreLedger(pt.p, state) })
	return err
}

// reload replaces the whole partition with the contents of a savepoint, and closes the savepoint.
func (pt *partition) reload(sn *store.Snapshot) error {
	// The partition is in memory twice until the savepoint is closed, so a node reloads one at a time.
	pt.log.reloading.Lock()
	defer pt.log.reloading.Unlock()
	pt.log.host.Keyspace.Clear(pt.p) // the savepoint keeps the old heap
	defer sn.Close()
	var step bytes.Buffer
	out := rdb.NewWriter(&step, rdb.Options{})
	sn.EachLedger(out.Ledger)
	for {
		more, err := writeSomeKeys(out, sn, reloadStep)
		if err != nil {
			return fmt.Errorf("%w: %w", errNoRollback, err)
		}
		if err := pt.load(&step); err != nil || !more {
			return err
		}
		pt.log.host.Keyspace.Reservations().Overdraw(0) // each step leaves garbage faster than the periodic accounting notices it
		step.Reset()
		out = rdb.NewWriter(&step, rdb.Options{})
	}
}

// errAgain: we lead again, so all that was logged in earlier terms has come.
var errAgain = errors.New("the partition's leader stepped down")

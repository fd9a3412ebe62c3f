package shard

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cachedserver/cached/server/rdb"
)

// What was speculated and is not committed is rolled back: the partition gets a savepoint
// before the run, and is put back as it was then. A change of leader thus costs
// no copy, whatever was in flight.
//
// It is rolled back when another leader's entry comes first, when Raft says that it
// was not logged, when we lead again and it has not come, and when another replica is to
// be filled. If it comes yet, it is replayed as by any other replica.

// rollBack rolls back what pr has speculated, if that is still ahead.
func (pt *partition) rollBack(pr *proposal, why error) {
	pt.applyMu.Lock()
	if pt.speculated.Load() != pr || pt.log.closed.Load() {
		pt.applyMu.Unlock()
		pt.advance() // somebody may have found applyMu held
		pt.log.groupCommit.start()
		return
	}
	err := pt.rollBackTo(pr)
	if err == nil {
		pt.openGate(ranAhead)
	}
	pt.applyMu.Unlock()
	if err != nil {
		pt.breakDown(errors.Join(why, err))
		return
	}
	pt.advance()
	pt.log.groupCommit.start()
}

// errNoRollback: a rollback has failed, and the replica must be made anew.
var errNoRollback = errors.New("shard: what was run ahead cannot be taken back")

// rollBackTo puts the keyspace back as it was before pr was run. Called with applyMu held.
func (pt *partition) rollBackTo(pr *proposal) error {
	if pr.before == nil {
		return errNoRollback
	}
	var was bytes.Buffer // what was changed; all only where a database was emptied or swapped
	narrow := pr.before.Narrow()
	err := writeKeys(rdb.NewWriter(&was, rdb.Options{}), pr.before)
	if err == nil && narrow {
		pr.before.DropNewer()
	}
	pr.before.Close()
	pr.before = nil
	if err != nil {
		return fmt.Errorf("%w: %w", errNoRollback, err)
	}
	if !narrow {
		pt.log.ks.Clear(pt.p)
	}
	if err := pt.load(&was); err != nil {
		return err
	}
	pt.speculated.Store(nil)
	pt.log.background.begin(pt.wakeAll) // they wait for what they did not see, but which is there again
	pt.log.o.Logger.Info("what a partition's leader ran ahead was not committed: it is taken back", "partition", pt.p)
	return nil
}

// forgetSpeculated lets go of what is ahead, for the state is replaced. Called with applyMu
// held.
func (pt *partition) forgetSpeculated() {
	if pr := pt.speculated.Swap(nil); pr != nil && pr.before != nil {
		pr.before.Close()
		pr.before = nil
	}
}

// errAgain: we lead again, so all that was logged in earlier terms has come.
var errAgain = errors.New("shard: it was not in the log of the term before")

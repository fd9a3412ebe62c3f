package replica

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// errNoRollback means that the replica needs a resync.
var errNoRollback = errors.New("this node cannot roll back its uncommitted writes")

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

// retain keeps an entry until the speculation ends. It must be called with applyMu held.
func (s *speculation) retain(entry []byte) {
	if cap(entry) >= bufpool.Smallest {
		bufpool.Retain(entry)
		s.retained = append(s.retained, entry)
	}
}

// replyMaps holds empty uncommittedReplies.
var replyMaps = sync.Pool{New: func() any { return uncommittedReplies{} }}

// maxRecycledReplies limits the cost of clearing a recycled map, which never shrinks.
const maxRecycledReplies = 512

// releaseEntries is called with applyMu held when a speculation is dropped.
func (r *Replica) releaseEntries(s *speculation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.open { // a run has yielded, and will still look up replies
		s.detachEntries()
	} else if s.replies != nil && len(s.replies) <= maxRecycledReplies {
		clear(s.replies)
		replyMaps.Put(s.replies)
		s.replies = nil
	}
	releaseAll(&s.retained)
}

func (s *speculation) detachEntries() {
	for _, entry := range s.retained {
		bufpool.Detach(entry)
	}
	s.retained = nil
}

// earlyBatch records what the reply cache must learn when the entry commits.
type earlyBatch struct {
	wire.BatchID
	client uint64
	ran    bool // false for the retry of a batch that had already run
	answer []byte
}

// replayRun applies the changes of a speculation's entry to the keyspace, without updating the reply cache.
func (ex *executor) replayRun(pr *proposal) {
	e := wire.MustReadEntry(pr.entry)
	if e.Kind != wire.KindBatches {
		d := e.Answers()
		wire.SkipAnswers(&d)
		ex.begin(&e)
		ex.replayEffects(&e, &d)
		return
	}
	defer ex.call.DB.MuteLookups(ex.call.DB.MuteLookups(true))
	ex.eachBatch(&e, func(i int, b *Request) {
		if pr.early.batches[i].ran {
			bufpool.Release(ex.runBatch(&e, b, nil))
		} else {
			ex.skipBatch(&e, b)
		}
	})
}

// rememberRun adds the replies of a speculation's committed entry to the reply cache.
func (ex *executor) rememberRun(pr *proposal) {
	e := wire.MustReadEntry(pr.entry)
	if e.Kind != wire.KindBatches {
		d := e.Answers()
		ex.remember(&e, &d)
		return
	}
	for _, x := range pr.early.batches {
		if x.Seq == 0 {
			continue
		}
		if x.ran {
			ex.replies.keep(&e, x.Origin, x.Seq, x.answer)
		} else {
			ex.replies.of(x.Origin, x.Seq, e.Now) // a retry counts as a use
		}
	}
}

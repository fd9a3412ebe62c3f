package engine

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

// A batch accumulates two kinds of memory until it commits: the effects that will be logged, and in a
// cluster the undo records that a rollback needs. The effects are checked before each write. The
// largest write does not count, so that any single command that works alone also works in a batch.

// compactStep is the growth of the undo records after which a batch compacts them.
const compactStep = 128 << 10

// txMemory tracks the memory of a running batch.
type txMemory struct {
	effects, copies accumulation
	packed          packedDeletions

	copiesBefore int64 // bytes that the savepoint held for earlier batches
	uncollected  int64 // bytes allocated for undo records since their garbage was last collected
}

// accumulation is a number of bytes that grows with each write.
type accumulation struct {
	total   int64
	largest int64 // growth between two updates
	limit   int64 // 0 until the first check; later, the batch's own writes have reduced the free memory
}

// update records a new total, and returns it without the largest write.
func (a *accumulation) update(total int64) int64 {
	a.total, a.largest = total, max(a.largest, total-a.total)
	return max(total-a.largest, 0)
}

// Memory estimates the bytes that the batch's writes need on a node until they are committed.
func (tx *Tx) Memory() int64 {
	if tx.ready.batch == nil {
		return 0
	}
	return reserve.Replicated.Copies()*tx.effects.update(tx.effectWeight()) + tx.copies.update(tx.savepointCopies())
}

func (tx *Tx) effectBytes() int64 { return int64(len(*tx.ready.batch) - tx.begun) }

// effectWeight is effectBytes for the memory budget. Packed deletions count half, because they store nothing.
func (tx *Tx) effectWeight() int64 { return tx.effectBytes() - tx.packed.bytes/2 }

func (tx *Tx) savepointCopies() int64 {
	if tx.batch.Savepoint == nil {
		return 0
	}
	return tx.batch.Savepoint.HeapCopies() - tx.copiesBefore
}

// checkMemory returns an error if the batch must not run another write.
func (tx *Tx) checkMemory(c *Call) error {
	b := tx.batch
	if tx.ready.batch == nil {
		return nil
	}
	if tx.checkLength(); b.TooLong > 0 {
		return protocol.ErrChangesTooMuch
	}
	err := tx.checkEffects(c)
	if err == nil {
		tx.compactUndo()
	} else if b.MaxEffects > 0 {
		tx.Refuse(err)
	}
	return err
}

// checkLength sets the batch's TooLong if its effects exceed MaxEffects.
func (tx *Tx) checkLength() {
	if b := tx.batch; b.MaxEffects > 0 && tx.ready.batch != nil && int(tx.effectBytes()) > b.MaxEffects {
		b.TooLong = int(tx.effectBytes())
	}
}

// checkEffects returns an error if the effects of a script exceed its memory budget. If the script's
// arguments are larger than its largest effect, their size does not count instead.
func (tx *Tx) checkEffects(c *Call) error {
	e := &tx.effects
	e.update(tx.effectWeight())
	if !c.Scripted {
		return nil
	}
	if e.limit == 0 {
		e.limit = c.Budget.WriteLimit(reserve.Replicated.Copies())
	}
	left := e.limit - max(e.total-max(e.largest, tx.batch.Needs), 0)
	if left < 0 {
		left += c.Budget.Freed() / reserve.Replicated.Copies()
	}
	if left < 0 {
		return command.ErrEffectsMemory(e.limit)
	}
	tx.growEffects(left)
	return nil
}

// growEffects enlarges a long buffer of many effects in big steps, because append would leave four
// times its size as garbage. The budget allows left more bytes.
func (tx *Tx) growEffects(left int64) {
	const long = 256 << 10
	b, largest := *tx.ready.batch, tx.effects.largest
	if tx.effectBytes()-tx.packed.bytes > max(long, 2*largest) && int64(cap(b)-len(b)) < largest {
		more := min(left, 3*int64(len(b))) + 2*largest
		*tx.ready.batch = append(make([]byte, 0, int64(len(b))+more), b...)
	}
}

// compactUndo compacts the undo records as they grow, and frees their garbage.
func (tx *Tx) compactUndo() {
	savepoint := tx.batch.Savepoint
	if savepoint == nil {
		return
	}
	if n := savepoint.Uncompacted(); n >= compactStep {
		tx.uncollected += n
		savepoint.Compact()
	}
	if tx.uncollected >= reserve.Slack/2 {
		tx.engine.ks.Reservations().Overdraw(tx.uncollected)
		tx.uncollected = 0
	}
	tx.copies.update(tx.savepointCopies())
}

// coverEffects reserves the memory of the writes so far, and returns false if the attempt has unwound.
func (tx *Tx) coverEffects(c *Call) bool {
	if a := tx.Attempt(); a.Reservation != nil {
		c.Budget.Cover(command.Effects, tx.Memory()+tx.batch.RemoteMemory, 0)
		return !a.Unwound()
	}
	return true
}

// Attempt returns the batch's attempt, which its calls must share.
func (tx *Tx) Attempt() *command.Attempt { return &tx.batch.Attempt }

// Refuse rolls back a speculative batch that has exceeded a limit, and makes err its result.
func (tx *Tx) Refuse(err error) {
	if b := tx.batch; b.TooLong == 0 {
		b.TooLong, b.OverBudget = max(int(tx.effectBytes()), 1), err
	}
}

package engine

import (
	"slices"
	"time"
)

// A read of several partitions needs no locks if none of its keys has changed since it began. The history of changes
// that WATCH uses can tell, once its changes have times.
//
// A change is recorded before any read can see it, but a leader may record it long before it commits. It therefore gets
// its time only when the partition has no uncommitted changes. Until then it counts as happening now.

const (
	// maxCheckpoints and checkpointStep limit how far back a busy partition can date its changes.
	maxCheckpoints = 64
	checkpointStep = time.Millisecond
)

// checkpoint records that the first count changes of a history had taken effect at a time.
type checkpoint struct {
	count uint64
	at    time.Duration
}

// changeAges dates the changes of a changeHistory.
type changeAges struct {
	count       uint64       // of all changes
	anyKey      bool         // a change since the last checkpoint may concern any key
	checkpoints []checkpoint // in order; the first one stands for all earlier changes, even of other keys
}

// settle dates all changes that have no time yet.
func (a *changeAges) settle(now time.Duration) {
	if a.anyKey {
		a.anyKey, a.checkpoints = false, a.checkpoints[:0]
	}

	switch n := len(a.checkpoints); {
	case n > 0 && a.checkpoints[n-1].count == a.count:
		return
	case n > 1 && a.checkpoints[n-1].at/checkpointStep == now/checkpointStep:
		a.checkpoints = a.checkpoints[:n-1]
	case n == maxCheckpoints:
		a.checkpoints = slices.Delete(a.checkpoints, 0, 1)
	}
	a.checkpoints = append(a.checkpoints, checkpoint{a.count, now})
}

// NoteFlush implements command.ChangeHistory. A read must not take a key that a flush has deleted for unchanged.
func (e *Engine) NoteFlush(p int) {
	h := &e.watches.histories[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ages.anyKey = true
}

// SettleChanges records that all changes of partition p have taken effect by now. The caller must keep the partition
// from making uncommitted changes, from before it reads the clock.
func (e *Engine) SettleChanges(p int, now time.Duration) {
	h := &e.watches.histories[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ages.settle(now)
}

// UnchangedFor returns how long the given keys of partition p have certainly not been written. Evictions and
// expirations do not count.
func (e *Engine) UnchangedFor(p, db int, keys [][]byte, now time.Duration) time.Duration {
	hashes, filter := make([]uint64, 0, 32), uint64(0)
	for _, key := range keys {
		hash := hashChange(db, key)
		hashes, filter = append(hashes, hash), filter|1<<(hash%64)
	}
	slices.Sort(hashes)

	h := &e.watches.histories[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	a := &h.ages
	if a.count == 0 && len(a.checkpoints) == 0 && !a.anyKey { // an idle partition would otherwise never get a checkpoint
		a.settle(now)
	}
	if a.anyKey || len(a.checkpoints) == 0 {
		return 0
	}

	// The search ends at the newest change that may concern a key, which is also one that the ring has lost.
	newest := a.count
	for age := 0; newest > a.checkpoints[0].count && age < len(h.ring); age, newest = age+1, newest-1 {
		hash := h.newest(age).hash
		if filter&(1<<(hash%64)) == 0 {
			continue
		}
		if _, found := slices.BinarySearch(hashes, hash); found {
			break
		}
	}
	for _, c := range a.checkpoints {
		if c.count >= newest {
			return max(now-c.at, 0)
		}
	}
	return 0
}

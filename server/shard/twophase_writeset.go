package shard

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A cross-partition script can hold a partition for seconds, mostly waiting for other nodes. While it
// waits, the keys that it has not changed hold committed values, and reads of them pass the gate.
// Expiry counts as a change, because the transaction keeps its earlier time and may still find the key.

// maxWriteSet limits the memory of a writeSet. A transaction that changes more keys in one partition blocks all reads there.
const maxWriteSet = 1 << 17

// writeSet is the set of keys that a cross-partition transaction has changed in one partition.
// Unlike a keyFilter, it stays selective with many thousands of keys.
type writeSet struct {
	effects *[]byte   // guarded by applyMu; of the transaction, while it runs
	scanned int       // guarded by applyMu; bytes of effects that are in hashes
	scratch [4]uint64 // guarded by applyMu; backs the new hashes of a small update

	hashes map[uint64]struct{} // guarded by the partition's mu
	all    bool                // guarded by the partition's mu; any key may have changed
}

// keyHashes is a list of hashed keys.
type keyHashes []uint64

// add adds the keys of a call. It returns false if the call may use other keys too.
func (h *keyHashes) add(cmd *command.Command, args [][]byte) bool {
	if !namesItsKeys(cmd) || cmd.Apart != nil {
		return false
	}
	var room [4][]byte
	for _, key := range cmd.KeysOf(args, room[:0]) {
		*h = append(*h, xxhash.Sum64(key))
	}
	return true
}

// hashesOfBatch returns the keys that a batch may read, or nil if it may read any.
func hashesOfBatch(table *command.Table, b *batch) (hashes keyHashes) {
	var args [][]byte
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		if cmd, err := table.Resolve(args); err != nil || !hashes.add(cmd, args) {
			return nil
		}
	}
	return hashes
}

// updateWriteSet adds the transaction's new effects to its write set. It must be called with applyMu held.
func (pt *partition) updateWriteSet(w *writeSet) {
	added := keyHashes(w.scratch[:0])
	// An older coordinator would publish early without asking for blockReads.
	named := pt.log.cluster.Feature() >= meta.FeatureRelease6 && eachEffect(pt.log.o.Table, (*w.effects)[w.scanned:], added.add)
	w.scanned = len(*w.effects)
	pt.addToWriteSet(w, added, !named || pt.mustRollBack)
}

// addToWriteSet adds keys to w, or every key if all is set.
func (pt *partition) addToWriteSet(w *writeSet, added keyHashes, all bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if w.all = w.all || all || len(w.hashes)+len(added) > maxWriteSet; w.all {
		w.hashes = nil
		return
	}
	if w.hashes == nil && len(added) > 0 {
		w.hashes = map[uint64]struct{}{}
	}
	for _, h := range added {
		w.hashes[h] = struct{}{}
	}
}

// blockReads makes all reads of the partition wait for the transaction. A coordinator of release 0.3
// asks for it, because it publishes messages before it commits.
func (x *exclusiveRun) blockReads() {
	pt := x.open.part
	pt.mu.Lock()
	defer pt.mu.Unlock()
	x.open.speculation.written.all = true
}

// pause admits reads of unchanged keys until resume. Both must be called with applyMu held.
func (pt *partition) pause(s *speculation) {
	pt.updateWriteSet(&s.written)
	pt.mu.Lock()
	pt.setRunning(s, false)
	pt.mu.Unlock()
	pt.admitWaiting()
}

func (pt *partition) resume(s *speculation) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.resumed = nowMs()
	pt.setRunning(s, true)
}

// spares reports whether s is a cross-partition transaction that had changed none of a batch's keys
// when it last paused. s may be nil. It must be called with the partition's mu held.
func (s *speculation) spares(b *batch) bool {
	if s == nil || !s.alone || s.failed || s.ended || s.written.all || b.hashes == nil || b.sawExpiry {
		return false
	}
	return !slices.ContainsFunc(b.hashes, func(h uint64) bool {
		_, changed := s.written.hashes[h]
		return changed
	})
}

// heldByTransaction reports whether a cross-partition transaction holds the partition.
func (pt *partition) heldByTransaction() bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s := pt.speculated.Load()
	return s != nil && s.alone
}

// passesTransaction reports whether a batch may read now although a cross-partition transaction
// holds the partition. It must be called with mu held.
func (pt *partition) passesTransaction(b *batch) bool {
	s := pt.speculated.Load()
	return s.spares(b) && !s.running
}

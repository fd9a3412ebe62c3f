package shard

import (
	"math/bits"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// pendingKeys holds the marks of a follower that wants a read lease: for each key, the last stored
// entry that may change it. A mark above the applied index makes the key unreadable here, so marks
// are never removed. The table serves one term and one state of the replica, and is then replaced.
type pendingKeys struct {
	epoch, term uint64
	turn        uint64 // of followerState

	last   atomic.Uint64 // the highest mark
	all    atomic.Uint64 // the mark of every key
	latest atomic.Int64  // ms; the latest time of an entry
	marks  [filterBits]atomic.Uint64

	lease atomic.Pointer[readLease] // nil until the first grant
}

// Stored implements cluster.LogObserver (rule F2 of cluster/group/READS.md).
func (l *Log) Stored(p int, index uint64, raw []byte) {
	t := l.parts[p].follower.pending.Load()
	if t == nil {
		return
	}
	var keys keyFilter
	e, err := wire.ReadEntry(raw)
	if err == nil && addKeysOfEntry(&keys, l.o.Table, &e) {
		for w, set := range keys {
			for ; set != 0; set &= set - 1 {
				raise(&t.marks[w*64+bits.TrailingZeros64(set)], index)
			}
		}
	} else {
		raise(&t.all, index)
	}
	if e.Now > t.latest.Load() || e.Kind == wire.KindRetime {
		t.latest.Store(e.Now)
	}
	raise(&t.last, index)
}

// raise must not be called concurrently for one mark.
func raise(mark *atomic.Uint64, index uint64) {
	if index > mark.Load() {
		mark.Store(index)
	}
}

// changes reports whether an entry after applied may change the key.
func (t *pendingKeys) changes(key []byte, applied uint64) bool {
	return t.all.Load() > applied || t.marks[filterBit(key)].Load() > applied
}

// addKeysOfEntry adds the keys that an entry may change. It returns false if the entry may change any key.
func addKeysOfEntry(keys *keyFilter, table *command.Table, e *wire.Entry) bool {
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindTick, wire.KindDigest:
		return true
	case wire.KindMirrors: // with a new mirror, deleting an absent key is a change
		return d.Byte() != mirrorsAre
	case wire.KindFinish: // preparedTx.keys covers it
		return true
	case wire.KindBatches:
		for d.More() {
			var b wire.Batch
			if b.Decode(&d); d.Bad || !addKeysOfWrites(keys, table, b.Body) {
				return false
			}
		}
		return true
	case wire.KindPrepare:
		termOf(e, &d)
	case wire.KindDecide:
		termOf(e, &d)
		for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
			d.Uvarint()
		}
	case wire.KindEffects:
	default:
		return false
	}
	eachAnswer(&d, func(uint64, uint64, []byte) {})
	return !d.Bad && len(d.Rest) <= maxEntry && eachEffect(table, d.Rest, keys.add)
}

func addKeysOfWrites(keys *keyFilter, table *command.Table, commands []byte) bool {
	args := make([][]byte, 0, 8)
	for d := (pack.Reader{Rest: commands}); d.More(); {
		if args = wire.ReadArgs(&d, args); d.Bad {
			return false
		}
		// A command that cannot be resolved is not run.
		if cmd, err := table.Resolve(args); err == nil && !cmd.Is(command.Read) && !keys.add(cmd, args) {
			return false
		}
	}
	return true
}

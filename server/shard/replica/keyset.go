package replica

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
)

// KeySet lists the keys that some commands use, by hash and regardless of their database.
type KeySet struct {
	hashes []uint64
	all    bool // the commands may use any key
}

// EveryKey is the set of all keys.
var EveryKey = KeySet{all: true}

// HashKey returns the hash of a key. It is never 0, which marks an empty slot of a KeyTable.
func HashKey(key []byte) uint64 { return xxhash.Sum64(key) | 1<<63 }

// KeySetOf returns the set of the given keys.
func KeySetOf(keys ...[]byte) (s KeySet) {
	for _, key := range keys {
		s.hashes = append(s.hashes, HashKey(key))
	}
	return s
}

// NamesItsKeys reports whether a command has key arguments and uses no other keys.
func NamesItsKeys(cmd *command.Command) bool {
	return cmd.Flags&(command.AllKeys|command.AtOnce) == 0 && cmd.HasKeys()
}

// Reset empties the set.
func (s *KeySet) Reset() { s.hashes, s.all = wire.Emptied(s.hashes), false }

// has reports whether the set includes a key. The hashes must be sorted.
func (s *KeySet) has(key []byte) bool { return s.hasHash(HashKey(key)) }

func (s *KeySet) hasHash(hash uint64) bool {
	_, found := slices.BinarySearch(s.hashes, hash)
	return found || s.all
}

// Add adds the keys of a call.
func (s *KeySet) Add(cmd *command.Command, args [][]byte) {
	switch i := cmd.OneKey(); {
	case !NamesItsKeys(cmd) || len(s.hashes) > maxUncommittedKeys:
		s.all = true
	case i != 0:
		s.hashes = append(s.hashes, HashKey(args[i]))
	default:
		var room [4][]byte
		for _, key := range cmd.KeysOf(args, room[:0]) {
			s.hashes = append(s.hashes, HashKey(key))
		}
	}
}

// addUnresolved is Add for a call whose command is not resolved yet. An invalid call counts as using every key.
func (s *KeySet) addUnresolved(table *command.Table, args [][]byte) {
	if cmd, err := table.Resolve(args); err == nil {
		s.Add(cmd, args)
	} else {
		s.all = true
	}
}

// addEffects adds the keys that effects may change.
func (s *KeySet) addEffects(table *command.Table, effects []byte) {
	r := engine.ReadEffects(effects)
	for !s.all && r.Next() {
		for _, args := range r.Entry.Commands {
			if !engine.IsChangeList(args) {
				s.addUnresolved(table, args)
			}
		}
	}
	s.all = s.all || r.Err != nil
}

// addLoggedEffects is addEffects for an entry whose reader is at the answers. It does not decode a large entry.
func (s *KeySet) addLoggedEffects(table *command.Table, d pack.Reader) {
	wire.SkipAnswers(&d)
	s.all = s.all || d.Bad || len(d.Rest) > wire.MaxEntry
	s.addEffects(table, d.Rest)
}

// AddEntry adds the keys that an entry may change.
func (s *KeySet) AddEntry(table *command.Table, e *wire.Entry) {
	switch e.Kind {
	case wire.KindTick, wire.KindDigest, wire.KindGuards, wire.KindFinish: // preparedTx.keys covers a finish
	case wire.KindMirrors: // with a new mirror, deleting an absent key is a change
		s.all = s.all || marks.ChangesMirrors(e.Body)
	case wire.KindBatches:
		if !eachWrite(table, e, s.Add) {
			s.all = true
		}
	case wire.KindEffects, wire.KindPrepare, wire.KindDecide:
		s.addLoggedEffects(table, e.Answers())
	default:
		s.all = true
	}
}

// eachWrite visits the commands of a wire.KindBatches entry that may write. It returns false if the entry is malformed.
func eachWrite(table *command.Table, e *wire.Entry, visit func(*command.Command, [][]byte)) bool {
	args := make([][]byte, 0, 8)
	for batches := (pack.Reader{Rest: e.Body}); batches.More(); {
		var b wire.Batch
		if b.Decode(&batches); batches.Bad {
			return false
		}
		for d := (pack.Reader{Rest: b.Body}); d.More(); {
			if args = wire.ReadArgs(&d, args); d.Bad {
				return false
			}
			// A command that cannot be resolved is not run.
			if cmd, err := table.Resolve(args); err == nil && !cmd.Is(command.Read) {
				visit(cmd, args)
			}
		}
	}
	return true
}

// ReadKeys returns the keys that a batch may read.
func (b *Request) ReadKeys(table *command.Table) KeySet {
	if b.keys.all || len(b.keys.hashes) > 0 {
		return b.keys
	}
	for args := range b.Commands() {
		if b.keys.addUnresolved(table, args); b.keys.all {
			break
		}
	}
	return b.keys
}

// IsPlainRead reports whether a command changes nothing, never blocks and reads only the keys that it names.
func IsPlainRead(cmd *command.Command) bool {
	others := command.Write | command.Blocking
	if cmd.Name != "PFCOUNT" { // it has the flag as in Redis, but never caches its result in the key
		others |= command.MayReplicate
	}
	return cmd.Is(command.Read) && cmd.Flags&others == 0 && cmd.Apart == nil && NamesItsKeys(cmd)
}

// Merge adds the keys of another set.
func (s *KeySet) Merge(other KeySet) {
	s.hashes, s.all = append(s.hashes, other.hashes...), s.all || other.all
}

// changedKeys returns the sorted keys that an entry may change.
func changedKeys(table *command.Table, e *wire.Entry) (keys KeySet) {
	keys.AddEntry(table, e)
	slices.Sort(keys.hashes)
	keys.hashes = slices.Compact(keys.hashes)
	return keys
}

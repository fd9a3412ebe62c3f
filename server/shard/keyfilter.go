package shard

import (
	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// keyFilter is a set of keys of any database, as one bit for each key's hash. It may hold more keys than were added.
type keyFilter [filterBits / 64]uint64

const filterBits = 1024

func filterBit(key []byte) uint64 { return xxhash.Sum64(key) % filterBits }

// everyKey holds all keys.
var everyKey = func() (f keyFilter) {
	for i := range f {
		f[i] = ^uint64(0)
	}
	return f
}()

// filterOf returns the filter of one key.
func filterOf(key []byte) *keyFilter {
	f := new(keyFilter)
	f.addKey(key)
	return f
}

// add adds the keys of a call. False: it may touch others.
func (f *keyFilter) add(cmd *command.Command, args [][]byte) bool {
	if !namesItsKeys(cmd) {
		return false
	}
	var room [4][]byte
	for _, key := range cmd.KeysOf(args, room[:0]) {
		f.addKey(key)
	}
	return true
}

func namesItsKeys(cmd *command.Command) bool {
	return cmd.Flags&(command.AllKeys|command.AtOnce) == 0 && cmd.HasKeys()
}

func (f *keyFilter) addKey(key []byte) {
	bit := filterBit(key)
	f[bit/64] |= 1 << (bit % 64)
}

// has reports whether the key may be in the set.
func (f *keyFilter) has(key []byte) bool {
	bit := filterBit(key)
	return f[bit/64]&(1<<(bit%64)) != 0
}

// overlaps tells whether a key may be in both.
func (f *keyFilter) overlaps(other *keyFilter) bool {
	for i := range f {
		if f[i]&other[i] != 0 {
			return true
		}
	}
	return false
}

// keysOfEffects returns the keys that effects may change.
func keysOfEffects(table *command.Table, effects []byte) *keyFilter {
	keys := new(keyFilter)
	if len(effects) > maxEntry || !eachEffect(table, effects, keys.add) {
		return &everyKey
	}
	return keys
}

// eachEffect visits the commands of effects. It returns false if visit does, or if one cannot be decoded.
func eachEffect(table *command.Table, effects []byte, visit func(*command.Command, [][]byte) bool) bool {
	for d := (pack.Reader{Rest: effects}); d.More(); {
		e, err := protocol.DecodeEntry(d.Bytes())
		if err != nil {
			return false
		}
		for _, args := range e.Commands {
			if engine.IsChangeList(args) {
				continue
			}
			if cmd, err := table.Resolve(args); err != nil || !visit(cmd, args) {
				return false
			}
		}
	}
	return true
}

// keysOfBatch returns the keys that a batch may read; nil: it may read any.
func keysOfBatch(table *command.Table, b *batch) *keyFilter {
	keys := new(keyFilter)
	var args [][]byte
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		if cmd, err := table.Resolve(args); err != nil || !keys.add(cmd, args) {
			return nil
		}
	}
	return keys
}

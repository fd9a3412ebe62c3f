package fsm

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// EachPreparedKey visits the keys that the effects of a prepare entry name, with their databases.
func EachPreparedKey(table *command.Table, prepare *wire.Entry, visit func(db int, key []byte)) {
	d := prepare.Answers()
	wire.SkipAnswers(&d)

	for effects := engine.ReadEffects(d.Rest); effects.Next(); {
		for _, args := range effects.Entry.Commands {
			cmd, err := table.Resolve(args)
			if err != nil || engine.IsChangeList(args) {
				continue
			}

			db := int(effects.Entry.DB)
			for _, key := range cmd.KeysOf(args, nil) {
				visit(db, key)
				if written := cmd.WrittenDB(db, args); written != db {
					visit(written, key)
				}
			}
		}
	}
}

// evictKeysOf ends a transaction that may have been acknowledged or aborted. Neither its old nor its new values are
// certain to be current, but a miss is right in both cases.
func (m *Machine) evictKeysOf(prepare, finish *wire.Entry) {
	m.begin(finish)
	db := m.db

	db.LockAll()
	db.Begin(finish.Now, true)
	db.SetEvictionCause(store.CauseEvicted)
	EachPreparedKey(m.node.Table, prepare, func(n int, key []byte) {
		if n >= 0 && n < db.Databases() && m.keys.Layout().In(n).Of(key) == m.p {
			db.Select(n)
			db.Evicted(key)
		}
	})
	db.Unlock()

	// Mirrors must drop their copies too.
	effects := prepare.Answers()
	wire.SkipAnswers(&effects)
	m.marks.MarkEffects(db, prepare, effects)
}

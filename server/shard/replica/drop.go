package replica

import (
	"context"
	"encoding/binary"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// dropStep is the number of keys from which DropEvictable logs an entry.
const dropStep = 2048

// DropEvictable evicts evictable keys that match rules, until they amount to bytes or none is left. These are ordinary
// evictions, so clients keep running.
func (r *Replica) DropEvictable(ctx context.Context, rules *layout.Rules, bytes int64) error {
	db := r.host.Keyspace.View()
	db.RestrictTo(r.p)
	var victims []store.EntryName
	for batch := range db.Entries(rules.Match) {
		for _, name := range batch {
			if name.Evictable && bytes > 0 {
				victims, bytes = append(victims, name), bytes-name.Bytes
			}
		}
		if bytes <= 0 {
			break
		}
		if len(victims) >= dropStep {
			if err := r.evictNamed(ctx, victims); err != nil {
				return err
			}
			victims = nil
		}
	}
	return r.evictNamed(ctx, victims)
}

// evictNamed evicts those of the keys that are still evictable when all earlier entries have been applied.
func (r *Replica) evictNamed(ctx context.Context, victims []store.EntryName) error {
	done := make(chan error, 1)
	b := r.moveRequest(wire.KindEffects, nil, func(err error) {
		r.evictedTo.Store(r.lastIndex.Load())
		done <- err
	})
	b.move.encode = func() []byte {
		db, version := r.host.Keyspace.View(), r.head(wire.KindEffects, 0).Version
		db.RestrictTo(r.p)
		body := binary.AppendUvarint(nil, 0) // no answers
		for _, name := range victims {
			if db.IsEvictable(name) {
				body = fsm.AppendEvicted(body, version, name.DB, name.Key, store.CauseEvicted)
			}
		}
		return body
	}
	r.push(b, false)
	return await(ctx, done)
}

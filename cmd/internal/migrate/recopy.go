package migrate

// A stale key (stale.go) is replaced with a DUMP from the source. The replacement has to happen at
// a point in the replication stream at which the key had exactly the dumped value. Otherwise a
// command would be lost or applied twice. There are two ways to find such a point:
//
//  1. If no command mentions the key between the DUMP and the moment at which the target has
//     caught up, that moment is such a point.
//  2. Redis reports its exact offset in a transaction with the DUMP. The link stops at that offset
//     until the key has been replaced.
//
// The second way holds up the replay, so it is used only for the keys that the first way missed.
// A cached source has no exact offset. Its constantly changing keys stay stale until the cutover
// has stopped the writers, and then the first way succeeds.

import (
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/replicate"
)

// recopier copies stale keys again. Only the attempt's main goroutine uses it.
type recopier struct {
	*attempt
	timeout time.Duration // for the target to catch up

	// fenced reports whether the source still refuses writes. It is nil until the target has all
	// writes of a fenced source.
	fenced func() bool
}

// recopyStale tries once to copy every stale key. Keys can remain or become stale meanwhile.
func (c recopier) recopyStale() error {
	var stale []dbKey
	if err := c.replay.exclusively(func() error { stale = c.stale.all(); return nil }); err != nil {
		return err
	}
	return byDatabase(stale, c.recopy)
}

// recopy copies keys in pages of limited size. A larger value is a page of its own.
func (c recopier) recopy(db int, keys []string) error {
	for keys := range slices.Chunk(keys, pageKeys) {
		sizes := make(map[string]int64, len(keys))
		err := c.byOwner(keys, func(n *node, keys []string) error { return n.readSizes(db, keys, sizes) })
		for err == nil && len(keys) > 0 {
			count, size := 1, sizes[keys[0]]
			for count < len(keys) && size+sizes[keys[count]] <= largeValue {
				count, size = count+1, size+sizes[keys[count]]
			}
			err = c.byOwner(keys[:count], func(n *node, keys []string) error { return c.recopyPage(n, db, keys) })
			keys = keys[count:]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c recopier) recopyPage(from *node, db int, keys []string) error {
	busy, err := c.recopyIdle(from, db, keys)
	if err != nil || len(busy) == 0 {
		return err
	}
	if info, err := from.info("server"); err != nil || info["cached_version"] != "" {
		return err
	}
	transactions := map[int][]string{}
	for _, key := range busy {
		slot := 0
		if c.source.kind == redisCluster {
			slot = int(protocol.Slot([]byte(key)))
		}
		transactions[slot] = append(transactions[slot], key)
	}
	for _, keys := range transactions { // order: the slots are independent
		if err := c.recopyAtOffset(c.source.shardAt(from.addr), db, keys); err != nil {
			return err
		}
	}
	return nil
}

// recopyIdle copies the keys that do not change meanwhile, and returns the others.
func (c recopier) recopyIdle(from *node, db int, keys []string) (busy []string, err error) {
	w := c.replay.watch(keys)
	defer c.replay.unwatch(w)
	leases, err := from.readLeases(c.source.cached, db, keys)
	if err != nil {
		return nil, err
	}
	var b batch
	addDumps(&b, keys)
	replies, err := from.query(db, &b)
	if err == nil {
		_, err = c.catchUp(c.timeout)
	}
	if err != nil {
		return nil, err
	}
	err = c.replay.exclusively(func() error {
		fenced := c.fenced != nil && c.fenced()
		var idle []dump
		for _, d := range parseDumps(keys, replies) {
			if w.changed(d.key) && !fenced { // a fenced source sends only expirations and evictions
				busy = append(busy, d.key)
			} else {
				d.leased = leases[d.key].leased
				idle = append(idle, d)
			}
		}
		return c.replace(db, idle)
	})
	return busy, err
}

// recopyAtOffset copies keys however often they change. If the source refuses the transaction,
// the keys stay stale.
func (c recopier) recopyAtOffset(sh *shard, db int, keys []string) error {
	var b batch
	b.add("MULTI")
	addDumps(&b, keys)
	b.add("INFO", "replication")
	b.add("EXEC")
	sh.stopAt.Store(new(int64)) // so that the link cannot pass the offset before it is known
	defer sh.stopAt.Store(nil)
	replies, err := sh.node.query(db, &b)
	if isReply(err) {
		sh.node.close() // the transaction may still be open
		return nil
	} else if err != nil {
		return err
	}
	replies = replies[len(replies)-1].Elems
	if len(replies) == 0 || slices.ContainsFunc(replies, func(r protocol.Reply) bool { return replyError(r) != nil }) {
		return nil
	}
	info := parseInfo(replies[len(replies)-1])
	at := replicate.Position{ID: info["master_replid"], Offset: info.int("master_repl_offset")}
	sh.stopAt.Store(&at.Offset)
	for deadline := time.Now().Add(c.timeout); !sh.reached(at); {
		if time.Now().After(deadline) {
			return errBehind
		}
		if err := sleep(c.ctx, time.Millisecond/2); err != nil {
			return err
		}
	}
	return c.replay.exclusively(func() error { return c.replace(db, parseDumps(keys, replies)) })
}

// awaitRecopy blocks while the link's next command lies beyond the offset at which it has to stop.
func (f *follower) awaitRecopy() {
	for {
		stop := f.shard.stopAt.Load()
		if stop == nil || f.shard.link.Load().Position().Offset < *stop || sleep(f.ctx, time.Millisecond/2) != nil {
			return
		}
	}
}

// dump is a key with the source's replies to DUMP and PEXPIRETIME.
type dump struct {
	key               string
	payload, expireAt protocol.Reply
	leased            bool // it is a read-through value, whose tags DUMP omits
}

func addDumps(b *batch, keys []string) {
	for _, key := range keys {
		b.add("DUMP", key)
		b.add("PEXPIRETIME", key)
	}
}

func parseDumps(keys []string, replies []protocol.Reply) []dump {
	dumps := make([]dump, len(keys))
	for i, key := range keys {
		dumps[i] = dump{key: key, payload: replies[2*i], expireAt: replies[2*i+1]}
	}
	return dumps
}

// replace stores dumps on the target, and gives up on the keys that the target rejects. The caller
// has exclusive use of the target.
func (a *attempt) replace(db int, dumps []dump) error {
	var deletions batch
	for _, d := range dumps {
		deletions.add("DEL", d.key)
		a.stale.remove(dbKey{db, d.key})
	}
	if _, err := a.target.query(db, &deletions); err != nil || len(dumps) == 0 {
		return err
	}
	err := a.withLoader(func(loader *load.Loader) error {
		for _, d := range dumps {
			if err := a.store(loader, db, d); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, d := range dumps {
		k := dbKey{db, d.key}
		if reason, rejected := a.stale.remove(k); rejected {
			if err := a.unsupported(db, d.key, reason); err != nil {
				return err
			}
		} else if !a.skipped.has(k) {
			a.stale.countRecopied(k)
		}
	}
	return nil
}

func (a *attempt) store(loader *load.Loader, db int, d dump) error {
	switch {
	case len(d.payload.Str) == 0 || d.expireAt.Int == noSuchKey:
		return nil
	case d.leased && !a.target.isCached():
		return a.unsupported(db, d.key, readThroughReason)
	case d.leased: // the application loads it again
		return nil
	case isHeld(d.expireAt.Int):
		return a.unsupported(db, d.key, reservedTimeReason)
	}
	at := a.replay.holds.stored(dbKey{db, d.key}, max(d.expireAt.Int, 0))
	return a.copyPayload(loader, load.Key{DB: db, Name: d.key, ExpireAt: at}, d.payload.Str)
}

// recopyReport returns a line about the keys that were copied again, or "" if there are none.
func (a *attempt) recopyReport() string {
	n := a.stale.recopiedCount()
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d keys were copied again, because they differed or a write to them could not be replayed.\n", n)
}

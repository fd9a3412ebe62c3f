package migrate

// The expiry times of hash fields cannot be held like those of keys, because not every source sends
// an HDEL for every expired field. The target therefore expires fields by its own clock, and can
// delete a field that a delayed command still increments or renews.
//
// The comparison repairs this by copying a differing hash again. During a cutover, the replayer also
// lists the hashes that change after the comparison has started. They are compared in rounds, and
// the last round runs after the source has stopped accepting writes.

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/rdb"
)

// noteHashChange records that a replayed command may set or depend on the expiry times of fields.
func (r *replayer) noteHashChange(cmd *command.Command, db int, args [][]byte) {
	if cmd == nil || len(args) < 3 {
		return
	}
	if setsFieldExpiry(cmd.Name, args) {
		r.fieldsExpire.Store(true)
	}
	if r.changedHashes == nil || !r.fieldsExpire.Load() {
		return
	}
	if key, ok := destination(cmd.Name, db, args); ok {
		r.changedHashes.add(key)
	} else if cmd.Group == "hash" {
		r.changedHashes.add(dbKey{db, string(args[1])})
	}
}

func setsFieldExpiry(name string, args [][]byte) bool {
	switch name {
	case "HEXPIRE", "HEXPIREAT", "HPEXPIRE", "HPEXPIREAT", "HSETEX", "HGETEX", "HPERSIST":
		return true
	}
	return name == "RESTORE" && len(args) > 3 && rdb.Newer(args[3])
}

// listChangedHashes starts a new list of changed hashes and returns the previous one, if any.
func (r *replayer) listChangedHashes() (previous *spool, err error) {
	next, err := newSpool()
	if err != nil {
		return nil, err
	}
	return r.swapChangedHashes(next), nil
}

func (r *replayer) swapChangedHashes(next *spool) (previous *spool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, r.changedHashes = r.changedHashes, next
	return previous
}

// compareChangedHashes compares the hashes that changed since the previous round.
func (c *comparison) compareChangedHashes() error {
	changed, err := c.replay.listChangedHashes()
	if err != nil {
		return err
	}
	if err := changed.drain(func(db int, keys []string) error { return c.recheck(db, keys, compareTimeout) }); err != nil {
		return err
	}
	return c.verdict()
}

// shortenChangedHashes runs rounds until one is fast, so that little remains for the last round.
func (c *comparison) shortenChangedHashes() error {
	const maxRounds, fast = 5, 100 * time.Millisecond
	for range maxRounds {
		began := time.Now()
		if err := c.compareChangedHashes(); err != nil || time.Since(began) < fast {
			return err
		}
	}
	return nil
}

// recopy replaces hashes on the target with their current value on the source.
func (c *comparison) recopy(db int, hashes []mismatch, timeout time.Duration) error {
	for len(hashes) > 0 {
		var keys []string
		for size := int64(0); len(hashes) > 0 && size < largeValue; hashes = hashes[1:] {
			keys, size = append(keys, hashes[0].key), size+hashes[0].size
		}
		if err := c.recopyPage(db, keys, timeout); err != nil {
			return err
		}
	}
	return nil
}

// recopyPage postpones a key that changes meanwhile, because its dump may or may not include the change.
func (c *comparison) recopyPage(db int, keys []string, timeout time.Duration) error {
	changed := c.replay.watch(keys)
	defer c.replay.watch(nil)
	dumps, err := c.dumpSource(db, keys)
	if err == nil {
		_, err = c.catchUp(timeout)
	}
	if err != nil {
		return err
	}
	return c.replay.exclusively(func() error {
		return c.replace(db, slices.DeleteFunc(dumps, func(d dump) bool {
			if !changed[d.key] || c.fenced { // a fenced source sends only expirations and evictions
				return false
			}
			c.postpone(dbKey{db, d.key})
			return true
		}))
	})
}

// postpone leaves a hash to the next round, if there is one. The caller holds the replayer's lock.
func (c *comparison) postpone(key dbKey) {
	if c.replay.changedHashes == nil {
		c.unchecked++
		return
	}
	c.replay.changedHashes.add(key)
}

// dump is a key with the source's replies to DUMP and PEXPIRETIME.
type dump struct {
	key               string
	payload, expireAt protocol.Reply
}

func (c *comparison) dumpSource(db int, keys []string) (dumps []dump, err error) {
	err = c.byOwner(keys, func(n *node, keys []string) error {
		var b batch
		for _, key := range keys {
			b.add("DUMP", key)
			b.add("PEXPIRETIME", key)
		}
		replies, err := n.query(db, &b)
		for i := range len(replies) / 2 {
			dumps = append(dumps, dump{keys[i], replies[2*i], replies[2*i+1]})
		}
		return err
	})
	return dumps, err
}

// replace stores dumps on the target. The caller has exclusive use of the target.
func (c *comparison) replace(db int, dumps []dump) error {
	var deletions batch
	for _, d := range dumps {
		deletions.add("DEL", d.key)
	}
	if _, err := c.target.query(db, &deletions); err != nil || len(dumps) == 0 {
		return err
	}
	c.recopied += len(dumps)
	return c.withCopier(func(copier *load.Copier) error {
		for _, d := range dumps {
			if len(d.payload.Str) == 0 || d.expireAt.Int == noSuchKey {
				continue
			}
			at := c.replay.holds.stored(dbKey{db, d.key}, max(d.expireAt.Int, 0))
			if err := c.copyPayload(copier, load.Key{DB: db, Name: d.key, ExpireAt: at}, d.payload.Str); err != nil {
				return err
			}
		}
		return nil
	})
}

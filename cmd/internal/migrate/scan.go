package migrate

import (
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// copyByScan copies every key once, for a source that does not allow replication.
func (a *attempt) copyByScan() error {
	if err := a.withLoader(a.scanSource); err != nil {
		return err
	}
	libraries, err := a.source.primaries()[0].libraries()
	if err != nil && !isAccessError(err) { // the preflight has decided that the libraries may be left out
		return err
	}
	for _, code := range libraries {
		if err := a.replay.addFunction(new(shard), words("FUNCTION", "LOAD", code)); err != nil {
			return err
		}
	}
	a.target.evictions.includeAll()
	if err := a.checkCopy(); err != nil {
		return err
	}
	if err := a.handOver(); err != nil {
		return err
	}
	a.printf("Copied %d keys in %v and skipped %d. This was a one-time copy, and the source still accepts writes. Writes made since the copy started may be missing from the target.",
		a.copied.Load(), time.Since(a.began).Round(time.Millisecond), len(a.skipped.all()))
	return nil
}

func (a *attempt) scanSource(c *load.Loader) error {
	shown := time.Now()
	for _, n := range a.source.primaries() {
		err := n.scan(unguarded, func(db int, keys []string) error {
			if time.Since(shown) > time.Second {
				shown = time.Now()
				a.showCopyProgress()
			}
			if err := a.target.evictions.check(); err != nil {
				return err
			}
			keys, err := a.scanLeased(c, n, db, keys)
			if err != nil {
				return err
			}
			return a.copyPage(c, n, db, keys)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// copyPage uses PTTL because Redis 6 has no PEXPIRETIME.
func (a *attempt) copyPage(c *load.Loader, from *node, db int, keys []string) error {
	var b batch
	for _, key := range keys {
		b.add("PTTL", key)
		b.add("DUMP", key)
	}
	var ttl int64
	sent := a.target.now().UnixMilli()
	return from.pipeline(&b, func(i int, r protocol.Reply) error {
		key := load.Key{DB: db, Name: keys[i/2]}
		switch err := replyError(r); {
		case err != nil && isTransient(err.Error()):
			return fmt.Errorf("cannot read key %v from the source: %w", dbKey{db, key.Name}, err)
		case err != nil:
			return permanent("cannot read key %v from the source: %w", dbKey{db, key.Name}, err)
		case i%2 == 0:
			ttl = r.Int
			return nil
		case len(r.Str) == 0 || ttl == noSuchKey:
			return nil
		case ttl >= 0:
			key.ExpireAt = sent + ttl
		}
		return a.copyPayload(c, key, r.Str)
	})
}

func (a *attempt) copyPayload(c *load.Loader, key load.Key, payload []byte) error {
	p, err := rdb.Open(payload)
	if err != nil {
		return a.unsupported(key.DB, key.Name, "its DUMP payload has an unknown format")
	}
	a.retention.See(a.Databases.Describe(key, p.Type(), p.IsInteger()))
	err = c.Payload(key, p)
	if errors.Is(err, rdb.ErrNoType) || errors.Is(err, rdb.ErrUnknown) || errors.Is(err, rdb.ErrModule) {
		return a.unsupported(key.DB, key.Name, "its type is not supported")
	}
	return err
}

package migrate

// This file carries read-through keys between cached servers. DESIGN.md explains the rules.

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

const readThroughReason = "it is a read-through value, which only a cached target can store"

func (t *target) isCached() bool { return t.server.Cached != "" }

// adopt turns a lease of the source into one for the target. It reports whether the target should
// store the key; err is nil if the key is skipped or has nothing to store.
func (a *attempt) adopt(key dbKey, lease *value.Lease) (ok bool, err error) {
	switch {
	case lease.Form == value.Filled && !a.target.isCached():
		return false, a.unsupported(key.db, key.name, readThroughReason)
	case lease.Form == value.Unfilled || !a.target.isCached() || !a.spaces.MoveTags(lease):
		return false, nil
	case isHeld(lease.Fresh):
		return false, a.unsupported(key.db, key.name, reservedTimeReason)
	}
	lease.Unclaim() // the source's tokens are not valid on the target
	lease.Born = a.replay.tags.nextNumber()
	return true, nil
}

// readThroughNotes returns the receivers for the read-through state in a snapshot.
func (f *follower) readThroughNotes(c *load.Loader) rdb.Aside {
	return rdb.Aside{
		Ledger: func(state []byte) error { return f.ledgerOf(f.shard).Read(state, false) },
		Hidden: func(db int, name, payload []byte) error {
			if !f.Databases.Has(db) {
				return nil
			}
			lease, text, ok := value.ReadLease(payload)
			if !ok {
				return rdb.ErrFormat
			}
			if ok, err := f.adopt(dbKey{db, string(name)}, &lease); !ok {
				return err
			}
			return c.Leased(load.Key{DB: db, Name: string(name)}, lease, text)
		},
	}
}

// copyLeased copies a read-through value of a snapshot, which omits invalidated values.
func (f *follower) copyLeased(c *load.Loader, key load.Key, rd *rdb.Reader, e *rdb.Entry) error {
	lease, _, _ := value.ReadLease(e.Lease)
	if ok, err := f.adopt(dbKey{key.DB, key.Name}, &lease); !ok {
		return err
	}
	return c.LeasedEntry(key, rd, e, lease)
}

// ledgerOf returns the copy of a shard's ledger. Only the shard's link uses it.
func (a *attempt) ledgerOf(sh *shard) *store.Ledger {
	if sh.ledger == nil && sh.partition == "" {
		sh.ledger = store.NewLedger(0)
	} else if sh.ledger == nil {
		sh.ledger = store.NewLedger(len(a.source.shards))
	}
	return sh.ledger
}

// addReadThrough replays a command of the groups "read-through" and "mirror".
func (r *replayer) addReadThrough(from *shard, cmd *command.Command, db int, args [][]byte) error {
	switch {
	case cmd.Name == "LEASERESTORE" && len(args)%2 == 1:
		for pair := range slices.Chunk(args[1:], 2) {
			if err := r.addLeased(from, db, pair[0], pair[1]); err != nil {
				return err
			}
		}
		return nil
	case cmd.Name == "INVALIDATETAG":
		return r.addInvalidation(from, args[1:])
	case cmd.Name == "MIRROR" && len(args) > 2 && bytes.EqualFold(args[1], []byte("TAG")):
		return r.addInvalidation(from, args[2:])
	case cmd.Name == "LEASEHOLD" && r.a.target.isCached():
		return r.addKeyed(db, args)
	case cmd.Name == "LEASEHOLD" || cmd.Name == "INVALIDATE":
		return r.addKeyed(db, append(words("DEL"), cmd.KeysOf(args, nil)...))
	}
	return r.untranslatable(db, args, fmt.Errorf("the source sent %s, which cannot be replayed", cmd.Name))
}

func (r *replayer) addKeyed(db int, args [][]byte) error {
	r.observe(r.table.Lookup(args[0]), db, args)
	return r.enqueue(db, args)
}

// addLeased replays the new state of a read-through key.
func (r *replayer) addLeased(from *shard, db int, key, payload []byte) error {
	lease, text, ok := value.ReadLease(payload)
	if !ok {
		return fmt.Errorf("%s sent a malformed read-through value for key %s", from.node.addr, quote(string(key)))
	}
	ledger := r.a.ledgerOf(from)
	ledger.Raise(max(lease.Number, lease.Born))
	valid := value.EachTag(payload, func(tag value.Tag, born uint64) bool {
		return ledger.Since(tag) <= born && !r.tags.awaits(from, tag)
	})
	if valid {
		var err error
		if valid, err = r.a.adopt(dbKey{db, string(key)}, &lease); err != nil {
			return err
		}
	}
	if !valid {
		return r.addKeyed(db, [][]byte{[]byte("DEL"), key})
	}
	return r.addKeyed(db, [][]byte{[]byte("LEASERESTORE"), key, load.LeasePayload(lease, text)})
}

// addInvalidation replays one shard's report of a tag invalidation.
func (r *replayer) addInvalidation(from *shard, tags [][]byte) error {
	ledger, loaded := r.a.ledgerOf(from), r.a.source.loaded()
	number, args := ledger.Next(), words("INVALIDATETAG")
	for _, tag := range tags {
		hash := store.TagHash(tag)
		ledger.Invalidate(hash, number)
		tag, chosen := r.a.spaces.Tag(tag)
		// A snapshot that is still being stored does not consult r.tags, so no report can be left out.
		if chosen && (!loaded || r.tags.report(from, hash, time.Now())) {
			args = append(args, tag)
		}
	}
	if len(args) == 1 || !r.a.target.isCached() {
		return nil
	}
	r.tags.nextNumber() // the target uses one
	return r.sendAlone(r.a.home, args)
}

// leaseInfo is the part of a LEASEINFO reply that does not depend on the server. The zero value is an ordinary key.
type leaseInfo struct {
	leased             bool
	fresh, stale, kept int64
	filled, tags       int64
}

func parseLeaseInfo(r protocol.Reply) leaseInfo {
	numbers := map[string]int64{}
	for i := 0; i+1 < len(r.Elems); i += 2 {
		numbers[string(r.Elems[i].Str)] = r.Elems[i+1].Int
	}
	return leaseInfo{true, released(numbers["fresh-until"]), numbers["stale-until"], numbers["kept-until"], numbers["filled-at"], numbers["tags"]}
}

// readLeases returns the read-through keys among keys. Only cached has any.
func (n *node) readLeases(isCached bool, db int, keys []string) (map[string]leaseInfo, error) {
	if !isCached || len(keys) == 0 {
		return nil, nil
	}
	var b batch
	for _, key := range keys {
		b.add("LEASEINFO", key)
	}
	replies, err := n.query(db, &b)
	leases := map[string]leaseInfo{}
	for i, r := range replies {
		if len(r.Elems) > 0 {
			leases[keys[i]] = parseLeaseInfo(r)
		}
	}
	return leases, err
}

// addLeases adds the read-through state of keys to their digests.
func (n *node) addLeases(isCached bool, db int, keys []string, digests map[string]digest) error {
	leases, err := n.readLeases(isCached, db, keys)
	for key, info := range leases { // order: the keys are independent
		if d, ok := digests[key]; ok {
			d.lease = info
			digests[key] = d
		}
	}
	return err
}

// scanLeased copies the read-through values among keys for --scan, and returns the other keys.
func (a *attempt) scanLeased(c *load.Loader, from *node, db int, keys []string) (others []string, err error) {
	leases, err := from.readLeases(a.source.cached, db, keys)
	if err != nil {
		return nil, err
	}
	var leased []string
	var b batch
	for _, key := range keys {
		switch info := leases[key]; {
		case !info.leased:
			others = append(others, key)
			continue
		case info.tags > 0 && a.target.isCached():
			b.add("LEASE", key, "FOR", "1", "TAGS") // no other command returns the tags
		default:
			b.add("GET", key)
		}
		leased = append(leased, key)
	}
	return others, from.pipeline(&b, func(i int, r protocol.Reply) error {
		key, info := dbKey{db, leased[i]}, leases[leased[i]]
		lease := value.Lease{Form: value.Filled, Filled: info.filled, Fresh: info.fresh, Stale: info.stale, Kept: info.kept}
		switch err := replyError(r); {
		case err != nil && isTransient(err.Error()):
			return fmt.Errorf("cannot read key %v from the source: %w", key, err)
		case err != nil:
			return a.unsupported(db, key.name, fmt.Sprintf("the source refused to return this read-through value (%v)", err))
		case len(r.Elems) == 6:
			var tags []value.Tag
			for _, tag := range r.Elems[5].Elems {
				tags = append(tags, value.Tag(tag.Int))
			}
			lease.Tags, r = value.EncodeTags(tags), r.Elems[1]
		}
		if r.Kind != protocol.BulkKind { // the value has just expired
			return nil
		}
		if ok, err := a.adopt(key, &lease); !ok {
			return err
		}
		return c.Leased(load.Key{DB: db, Name: key.name}, lease, r.Str)
	})
}

package command

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/store"
)

// ListsChangesFrom is the first entry version in which calls list their changes for mirrors. Older
// entries mark the keys that a command names.
const ListsChangesFrom = 3

// Change is a key that a call has changed, or has asked to delete although it was absent.
type Change struct {
	DB      int
	Key     []byte
	Created bool // the key is known to have been absent before the call wrote it
	Fill    bool // see Command.IsFill

	TTLOnly bool // only the TTL of the key, or of some fields, has changed
	Ends    bool // the new TTL is meant as a deletion, so no other cluster may extend it
}

// changeList collects the changes of one call.
type changeList struct {
	wanted func(key []byte) bool // nil: nothing is collected
	absent [][]byte              // sorted; the call's keys that did not exist before it
	list   []Change
}

// maxKeptChanges limits the capacity that a changeList keeps for the next call.
const maxKeptChanges = 1024

// ListChanges makes the next execution of the call list its changes to the wanted keys. If wanted
// is nil, it lists none. The call's stripes must be locked.
func (c *Call) ListChanges(wanted func(key []byte) bool) {
	l := &c.changes
	if l.wanted == nil && wanted == nil {
		return
	}
	clear(l.absent)
	clear(l.list)
	if max(cap(l.absent), cap(l.list)) > maxKeptChanges {
		*l = changeList{}
	}
	*l = changeList{absent: l.absent[:0], list: l.list[:0]}
	if wanted == nil || !c.Cmd.Is(Write) || c.Cmd.Flags&(Unmarked|Marks) != 0 || c.DB.Version() < ListsChangesFrom {
		return
	}
	l.wanted = wanted
	c.Cmd.EachChanged(c.Args, func(key []byte) {
		if !wanted(key) {
			return
		}
		if _, found := c.DB.Peek(key); !found {
			l.absent = append(l.absent, key)
		}
	})
	slices.SortFunc(l.absent, bytes.Compare)
}

// Changed returns the changes that ListChanges asked for, in the same order on every replica. The
// result is valid until the next ListChanges.
func (c *Call) Changed() []Change {
	if i := c.Cmd.OneKey(); i != 0 && c.Changes > 0 && len(c.changes.list) == 0 { // the handler need not name its only key
		c.listChange(Change{DB: c.DB.Index(), Key: c.Args[i]})
	}
	return c.changes.list
}

// countChange records a change to a key of the selected database that has no keyspace event.
func (c *Call) countChange(key []byte) { c.countChangeAt(c.DB.Index(), key, "") }

func (c *Call) countChangeAt(db int, key []byte, event string) {
	c.Changes++
	if c.changes.wanted != nil {
		_, absent := slices.BinarySearchFunc(c.changes.absent, key, bytes.Compare)
		ch := Change{DB: db, Key: key, Created: absent && db == c.DB.Index()}
		switch event {
		case "expire", "persist", "hexpire", "hpersist":
			ch.TTLOnly = true
		}
		c.listChange(ch)
	}
}

// endsKey reports whether a new expiry time is meant as a deletion. It must cut the TTL to at most half and at most a
// minute. A first TTL must be at most a second, because many keys get theirs just after they are created.
func (c *Call) endsKey(key []byte, at int64) bool {
	if c.changes.wanted == nil || at > c.Now+60_000 {
		return false
	}
	if before := expireOf(c.DB.Peek(key)); before != 0 {
		return 2*(at-c.Now) <= before-c.Now
	}
	return at <= c.Now+1000
}

// listChange lists a change without counting it.
func (c *Call) listChange(ch Change) {
	l := &c.changes
	if l.wanted == nil || !l.wanted(ch.Key) {
		return
	}
	if n := len(l.list); n > 0 && l.list[n-1].DB == ch.DB && bytes.Equal(l.list[n-1].Key, ch.Key) {
		last := &l.list[n-1]
		last.TTLOnly, last.Ends = last.TTLOnly && ch.TTLOnly, ch.Ends
		return
	}
	ch.Fill = c.Cmd.IsFill(c.Args)
	l.list = append(l.list, ch)
}

// listSwapped lists every key of two databases as changed in both.
func (c *Call) listSwapped(a, b int) {
	if c.changes.wanted == nil || a == b {
		return
	}
	var keys [][]byte
	collect := func(key []byte, _ store.Value) {
		if c.changes.wanted(key) {
			keys = append(keys, bytes.Clone(key))
		}
	}
	for _, n := range []int{a, b} {
		for db, cursor := c.DB.At(n), uint64(0); ; {
			if cursor = db.Scan(cursor, maxKeptChanges, collect); cursor == 0 || db.Keyspace().PartitionAt(db.Layout().Kind(), cursor) != db.Partition() {
				break
			}
		}
	}
	slices.SortFunc(keys, bytes.Compare) // the order of a scan differs between replicas
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		c.listChange(Change{DB: a, Key: key})
		c.listChange(Change{DB: b, Key: key})
	}
}

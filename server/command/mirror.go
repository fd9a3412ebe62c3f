package command

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// mirrorCommands is what a cluster sends to another for keys that both have. The rest of MIRROR
// concerns the cluster, and stands in package server.
var mirrorCommands = []Command{{
	Name: "MIRROR", Group: "mirror", Since: "7.2.0", Complexity: "Depends on subcommand.",
	Summary: "Manages the mirroring of keys to another cluster.",
	Sub: []Command{{
		Name: "APPLY", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "key from to stamp expires [payload [LEASED] [S2]]",
		Summary: "Updates or deletes this cluster's copy of a mirrored key.",
		Flags:   Write | DenyOOM | NoScript | NoMulti | Marks, Keys: keyAt(2, OW|Update|Delete), Growth: mirrorGrowth, Run: mirrorApply, Recent: since(Release4),
		Categories: CatDangerous,
		Notes: []string{
			"Applications do not need this command. A source cluster sends it to the target cluster whenever a mirrored key changes.",
			"`from` is the source cluster's ID, and `to` is the target cluster's ID. `stamp` is the time of the change. `expires` is the key's expiry time, or 0 if the key has no TTL. Both times are Unix times in milliseconds. The `payload` argument is the key's new value. If there is no payload, the target deletes the key.",
			"The reply is 1 if the change has been applied. If the target cluster already has a newer version of the key, it ignores the change and replies 0.",
			"`LEASED` marks a value that was cached with LEASEFILL (see [read-through caching](../develop/read-through.md)). `S2` marks a payload that is compressed with S2, a variant of Snappy.",
		},
	}, {
		Name: "DROP", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "key from until [to]",
		Summary: "Deletes a mirrored key from the target cluster.",
		Flags:   Write | NoScript | NoMulti | Marks, Keys: keyAt(2, RM|Delete), Run: mirrorDrop, Recent: since(Release4),
		Categories: CatDangerous,
		Notes: []string{
			"This command is internal to mirroring. The source cluster sends it to the target cluster.",
			"`from` is the source cluster's ID. `until` is a cutoff time, in Unix milliseconds. The target keeps its copy of the key if that copy was written after the `until` time. The reply is 1 if the copy was deleted, and 0 otherwise.",
			"By default, the target deletes the key only if its value came from the source. If the `to` argument (the target cluster's ID) is given, the target skips this check. The source uses this form to delete an outdated value after the target has refused to update it.",
		},
	}, {
		Name: "INVALIDATE", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
		Syntax:  "key",
		Summary: "Invalidates a key at the request of another cluster.",
		Notes:   []string{"This command is internal to mirroring. The source cluster sends it to the target cluster. The target does not forward it to other clusters."},
		Flags:   Write | NoScript | NoMulti | Unmarked, Keys: keyAt(2, RM|Delete), Run: mirrorInvalidate, Recent: since(Release4),
		Categories: CatDangerous,
	}, {
		Name: "TAG", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the number of tags",
		Syntax:  "tag [tag ...]",
		Summary: "Invalidates the target cluster's values that have any of the given tags.",
		Notes:   []string{"This command is internal to mirroring. The source cluster sends it to the target cluster. The target does not forward it to other clusters."},
		Flags:   Write | AllKeys | AtOnce | Everywhere | NoScript | NoMulti | Unmarked, Run: mirrorTag, Recent: since(Release4),
		Categories: CatDangerous,
		Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	}},
}}

// maxAhead is how far the clock of another cluster may be ahead, in ms.
const maxAhead = 60_000

// deletedFor is how long it is known that another cluster has deleted a key, in ms.
const deletedFor = 3600_000

// change is a key as another cluster has it.
type change struct {
	mark    store.Mark
	self    uint64 // this cluster, as marks name it
	expires int64
	payload []byte // nil: the key is gone
	leased  bool   // payload begins with a value.Lease
}

func (c *Call) readChange() (ch change, ok bool) {
	var numbers [4]uint64
	for i := range numbers {
		n, err := strconv.ParseUint(string(c.Args[3+i]), 10, 64)
		if err != nil {
			c.Out.Error(protocol.ErrNotInteger)
			return ch, false
		}
		numbers[i] = n
	}
	ch = change{mark: store.Mark{Writer: numbers[0], Stamp: int64(numbers[2])}, self: numbers[1], expires: int64(numbers[3])}
	if len(c.Args) > 7 {
		ch.payload = c.Args[7]
	}
	for o := c.options(8); o.next(); {
		switch {
		case o.is("LEASED"):
			ch.leased = true
		case o.is("S2"):
			if ch.payload, ok = c.unpack(ch.payload); !ok {
				c.Out.Error(ErrBadFormat)
				return ch, false
			}
		default:
			c.Out.Error(protocol.ErrSyntax)
			return ch, false
		}
	}
	return ch, true
}

// unpack decompresses a payload, if it is then no longer than a value may be.
func (c *Call) unpack(b []byte) (payload []byte, ok bool) {
	n, err := s2.DecodedLen(b)
	if err != nil || int64(n) > c.settings().MaxString {
		return nil, false
	}
	payload, err = s2.Decode(nil, b)
	return payload, err == nil
}

// mirrorGrowth counts the bytes that decompression adds to a large payload.
func mirrorGrowth(c *Call) int64 {
	if len(c.Args) <= 8 || !slices.ContainsFunc(c.Args[8:], func(word []byte) bool { return bytes.EqualFold(word, []byte("S2")) }) {
		return 0
	}
	n, err := s2.DecodedLen(c.Args[7])
	if err != nil || n < largeWrite || int64(n) > c.settings().MaxString {
		return 0
	}
	if int64(n) > reserve.LargestValue.Of(c.Budget.Node.MaxMemory()) {
		panic(overBudget{ErrMirrorMemory})
	}
	return int64(n-len(c.Args[7])) - c.sizeOf(c.Args[2])
}

func mirrorApply(c *Call) {
	ch, ok := c.readChange()
	switch {
	case !ok:
		return
	case !c.DB.KeepsMarks():
		c.Out.Error(ErrMirrorAlone)
		return
	case ch.mark.Stamp > c.Now+maxAhead:
		c.Out.Error(ErrMirrorClock)
		return
	}
	key := c.Args[2]
	was, found := c.lastChange(key, ch.self)
	if !ch.mark.Newer(was) {
		c.truth(was.Stamp == ch.mark.Stamp && was.Writer == ch.mark.Writer)
		return
	}
	if err := c.takeOver(key, &ch, found); err != nil {
		c.replyRestored(err)
		return
	}
	c.Changes++
	c.truth(true)
}

// lastChange returns the mark that a mirrored change must be newer than, and whether the key exists.
// self is this cluster's number.
func (c *Call) lastChange(key []byte, self uint64) (was store.Mark, found bool) {
	was, marked := c.DB.Mark(key)
	if _, found = c.DB.Peek(key); found && !marked { // it is older than the mirror
		was = store.Mark{Stamp: 1, Writer: self}
	}
	return was, found
}

// takeOverLeased is takeOver for a value of the read-through family, with its tags and times. Who may
// load it is each cluster's own affair.
func (c *Call) takeOverLeased(key []byte, ch *change) error {
	l, val, ok := value.ReadLease(ch.payload)
	if !ok || l.Form != value.Filled {
		return rdb.ErrFormat
	}
	l.Unclaim()
	l.Born = c.DB.LedgerOf(key).Next()
	c.DB.PutLeased(key, &l, val)
	c.DB.SetMark(key, ch.mark, l.End())
	c.Notify(NotifyGeneric, "restore", key)
	return nil
}

// MirroredChange returns a RESTORE or DEL with the effect of the call, if the call has applied another
// cluster's change to a key. Otherwise it returns nil. The key's stripe must still be locked.
func (c *Call) MirroredChange() [][]byte {
	if c.Cmd.Group != "mirror" || !c.Cmd.HasKeys() {
		return nil
	}
	return c.restored(c.Args[2], expireOf(c.DB.Peek(c.Args[2])))
}

func mirrorInvalidate(c *Call) { c.truth(c.invalidate(c.Args[2])) }

func mirrorTag(c *Call) { c.invalidateTags(c.Args[2:]) }

func mirrorDrop(c *Call) {
	if c.argc() > 6 || c.argc() == 6 && !c.follows(ListsChangesFrom) { // the reply of older replicas
		c.Out.Error(protocol.WrongArity(c.Cmd.FullName()))
		return
	}
	from, err := strconv.ParseUint(string(c.Args[3]), 10, 64)
	until, err2 := strconv.ParseInt(string(c.Args[4]), 10, 64)
	switch {
	case err != nil || err2 != nil:
		c.Out.Error(protocol.ErrNotInteger)
		return
	case !c.DB.KeepsMarks():
		c.Out.Error(ErrMirrorAlone)
		return
	case c.argc() == 6:
		c.dropOlder(store.Mark{Stamp: until, Writer: from})
		return
	}
	key := c.Args[2]
	was, marked := c.DB.Mark(key)
	if !marked || was.Writer != from || was.Stamp > until || !c.DB.Delete(key) {
		c.truth(false)
		return
	}
	c.DB.DropMark(key)
	c.Notify(NotifyGeneric, "del", key)
	c.truth(true)
}

// dropOlder deletes a key if a change that this cluster has refused would have replaced it. It leaves
// no mark, so it needs no memory and the change can be retried.
func (c *Call) dropOlder(refused store.Mark) {
	self, err := strconv.ParseUint(string(c.Args[5]), 10, 64)
	if err != nil {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	key := c.Args[2]
	was, _ := c.lastChange(key, self)
	older := refused.Newer(was)
	if older && c.DB.Delete(key) {
		c.DB.DropMark(key)
		c.Notify(NotifyGeneric, "del", key)
	}
	c.truth(older)
}

// takeOver makes a key what it is in another cluster.
func (c *Call) takeOver(key []byte, ch *change, found bool) error {
	if ch.payload == nil || ch.expires != 0 && ch.expires <= c.Now {
		if found {
			c.DB.Delete(key)
			c.Notify(NotifyGeneric, "del", key)
		}
		c.DB.SetMark(key, ch.mark, c.Now+deletedFor)
		return nil
	}
	if ch.leased {
		return c.takeOverLeased(key, ch)
	}
	p, err := rdb.Open(ch.payload)
	if err == nil {
		err = p.Read(c.payloadLimits(), nil) // all of it, before a write
	}
	if err == nil {
		err = c.load(key, p, ch.expires)
	}
	if err == nil {
		c.DB.SetMark(key, ch.mark, ch.expires)
	}
	return err
}

// Payload is a key's value as MIRROR APPLY takes it, and when it expires; nil: the key is not there. Its
// stripe must be locked.
func Payload(db *store.DB, key []byte) (payload []byte, expireAt int64, leased bool) {
	v, found := db.Peek(key)
	if !found {
		return nil, 0, false
	}
	if b, is := db.FindLeased(key, false); is {
		return bytes.Clone(b), 0, true
	}
	if v.Kind() == store.String {
		return rdb.AppendText(nil, v.Bytes()), v.ExpireAt(), false
	}
	it, _, _ := db.ReadItem(key)
	return rdb.AppendPayload(nil, v.Kind(), it), v.ExpireAt(), false
}

package multikey

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// runOnCopies runs the call on copies of the values that it reads, and writes what it has changed:
// SINTERSTORE, BITOP, SORT, LCS, PFCOUNT.
func (c *call) runOnCopies() { c.runOnCopiesIn(c.db.Index()) }

// runOnCopiesIn is runOnCopies for a call that writes to another database.
func (c *call) runOnCopiesIn(to int) {
	home := c.db.Index()
	var read, written [][]byte
	for _, r := range c.refs {
		// Of several kinds of keys those are read whose data the command says that it uses. SINTERSTORE
		// says RW of its destination and does not read it.
		if key := c.Args[r.Pos]; r.Flags&command.Access != 0 || r.Flags&command.RW != 0 && len(c.Cmd.Keys) == 1 {
			read = append(read, key)
		} else {
			written = append(written, key)
		}
	}
	limit := min(c.limit, c.Budget.TransactionLimit((reserve.Replicated | reserve.Computed).Copies()))
	if c.Cmd.Group == "set" && c.Cmd.Is(command.Write) { // applications merge tag sets to invalidate them
		limit = min(c.limit, max(limit, c.Budget.CopyLimit()))
	}
	if c.moves { // any value that can be stored can be moved
		limit = c.moveLimit()
	}
	if c.storeInPlace(read, limit) {
		return
	}
	left := limit
	err := c.copySources(home, read, &left)
	if err == nil && c.Cmd.Beyond != nil {
		err = c.copyPatternKeys(home, &left)
	}
	if isTooLong(err) && c.scansSets() {
		c.clear()
		if err = c.scanSets(home); err == nil {
			return
		}
	}
	if isTooLong(err) && limit < c.limit {
		c.Out.Error(command.ErrWorkingMemory(limit))
		return
	}
	if err == nil {
		err = c.standIns(to, slices.DeleteFunc(written, func(key []byte) (copied bool) {
			_, copied = c.db.At(to).Peek(key)
			return copied
		}))
	}
	if err != nil {
		c.reply(err)
		return
	}
	args := c.Args
	if c.argsOnSelection != nil {
		args = c.argsOnSelection
	}
	reply, events := c.native(args)
	if err := c.write(events); err != nil {
		reply = err
	}
	c.reply(reply)
}

// keys are those of the call.
func (c *call) keys() (keys [][]byte) {
	for _, r := range c.refs {
		keys = append(keys, c.Args[r.Pos])
	}
	return keys
}

// copyPatternKeys copies the keys that patterns of SORT make of the elements, whose list, set or sorted
// set is in the runner's keyspace.
func (c *call) copyPatternKeys(db int, left *int64) (err []byte) {
	var keys [][]byte
	all := [][]byte{c.Args[0], c.Args[1], []byte("BY"), []byte("nosort")}
	reply, _ := c.native(all)
	if failed(reply) && protocol.Error(reply[1:]).Code() == protocol.ErrOOM.Code() {
		return reply
	}
	budget := c.Budget.Limit(1)
	names := int64(0)
	for _, e := range protocol.Elements(reply) {
		r, _, _ := protocol.DecodeReply(e)
		before := len(keys)
		keys = command.SortPatternKeys(c.Args, r.Str, keys)
		for _, key := range keys[before:] {
			names += int64(len(key)) + perPatternKey
		}
		if names > budget {
			return errorReply(command.ErrWorkingMemory(budget))
		}
	}
	return c.copyValues(db, keys, quietly, left)
}

// byPartition calls f for keys of one partition after the other, each key once, until it returns an
// error.
func (c *call) byPartition(keys [][]byte, f func(keys [][]byte) (err []byte)) (err []byte) {
	l := c.node.Layout().In(c.Call.DB.Index())
	groups := make([][][]byte, l.End())
	seen := make(map[string]bool, len(keys))
	for _, key := range keys {
		if !seen[string(key)] {
			seen[string(key)] = true
			p := l.Of(key)
			groups[p] = append(groups[p], key)
		}
	}
	for _, group := range groups {
		if len(group) > 0 && err == nil {
			err = f(group)
		}
	}
	return err
}

// copyValues reads values into the runner's keyspace, and takes their bytes off left. misses says
// whether keys that are not there are events.
func (c *call) copyValues(db int, keys [][]byte, misses string, left *int64) (err []byte) {
	all, limit := keys, *left
	withheld := c.withheld(limit)
	return c.byPartition(keys, func(keys [][]byte) []byte {
		read := func() []byte {
			head := [][]byte{[]byte(readName), strconv.AppendInt(nil, max(*left-withheld, 0), 10), []byte(misses)}
			return c.step(db, append(head, keys...)...)
		}
		reply := read()
		if withheld > 0 && isTooLong(reply) {
			c.prepareCopy(db, all, limit)
			withheld = 0
			reply = read()
		}
		if failed(reply) {
			return reply
		}
		c.account(int64(len(reply))) // place accounts for the unpacked values
		for i, e := range protocol.Elements(reply) {
			if packed := bulkOf(e); packed != nil {
				*left -= int64(len(packed))
				c.place(db, keys[i], packed)
			}
		}
		return nil
	})
}

// bulkOf returns the content of an encoded bulk string without copying it, or nil for any other reply.
func bulkOf(reply []byte) []byte {
	const crlf = "\r\n"
	_, content, _ := bytes.Cut(reply, []byte(crlf))
	if len(content) < len(crlf) || reply[0] != '$' {
		return nil
	}
	return slices.Clip(content[:len(content)-len(crlf)])
}

// perPatternKey is the temporary memory of a key that SORT looks up, beside its name.
const perPatternKey = 128

// account records the memory of a copy.
func (c *call) account(bytes int64) {
	c.copied += bytes
	c.Budget.CoverAllocated(c.copied)
}

func errorReply(err protocol.Error) []byte { return []byte("-" + err + "\r\n") }

// isTooLong reports whether reply is the error of ~READ for values above its limit.
func isTooLong(reply []byte) bool { return string(reply) == string(errorReply(errTooLong)) }

// place puts a copy of a value into the runner's keyspace. A value that is only moved stays
// packed, unless the command needs its size to decide whether it fits.
func (c *call) place(db int, key, packed []byte) {
	if c.staysPacked(packed) {
		c.moved = packed
		c.at(db, func() { c.standIn(db, key, c.movedKind.String()) })
		return
	}
	c.account(int64(len(packed)))
	c.placed = append(c.placed, placed{db, key})
	// A key still exists in the millisecond of its expiry, and its copy must have the same expiry time.
	c.db.Begin(c.db.ExpiryCutoff(), true)
	defer c.db.Begin(c.Now, true)
	if err := unpack(c.Call, c.db.At(db), key, packed); err != nil {
		panic(err) // our own nodes packed it
	}
}

// kinds asks what kind of value keys of one partition hold.
func (c *call) kinds(db int, keys [][]byte) (kinds []string, err []byte) {
	reply := c.step(db, append([][]byte{[]byte(kindsName)}, keys...)...)
	if failed(reply) {
		return nil, reply
	}
	for line := range bytes.Lines(reply) { // an array of bulk strings, each a single word
		if line[0] != '*' && line[0] != '$' {
			kinds = append(kinds, string(bytes.TrimSpace(line)))
		}
	}
	return kinds, nil
}

// standIns puts a value of the same kind into the runner's keyspace for each key that is there.
func (c *call) standIns(db int, keys [][]byte) (err []byte) {
	return c.byPartition(keys, func(keys [][]byte) []byte {
		kinds, err := c.kinds(db, keys)
		for i, k := range kinds {
			c.at(db, func() { c.standIn(db, keys[i], k) })
		}
		return err
	})
}

// What collections have that stand for others: that of the first key one thing, all others another.
const (
	firstHas  = "x"
	othersHas = "y"
)

// standIn puts a value of a kind into the runner's keyspace.
func (c *call) standIn(db int, key []byte, kind string) {
	if kind == store.None.String() {
		return
	}
	c.placed = append(c.placed, placed{db, key})
	element := othersHas
	if string(c.Args[c.refs[0].Pos]) == string(key) {
		element = firstHas
	}
	name := string(key)
	switch kind {
	case store.String.String():
		c.make("SET", name, "")
	case store.List.String():
		c.make("RPUSH", name, element)
	case store.Set.String():
		c.make("SADD", name, element)
	case store.ZSet.String():
		c.make("ZADD", name, "0", element)
	case store.Hash.String():
		c.make("HSET", name, element, "")
	case store.Stream.String():
		c.make("XGROUP", "CREATE", name, "-", "0", "MKSTREAM")
	case hidden:
		c.make("LEASEHOLD", "1000", name)
	case store.Bloom.String():
		c.make("BF.ADD", name, element)
	default:
		c.make("JSON.SET", name, "$", "0")
	}
}

// write writes each key that has changed in the runner's keyspace to where it belongs, with its
// events.
func (c *call) write(events []command.Event) (err []byte) {
	for i, ev := range events {
		same := func(o command.Event) bool { return o.DB == ev.DB && string(o.Key) == string(ev.Key) }
		if slices.ContainsFunc(events[:i], same) {
			continue
		}
		args := [][]byte{[]byte(writeName), ev.Key, pack(c.db.At(ev.DB), ev.Key)}
		if args[2] != nil && c.moved != nil {
			args[2], c.moved = c.moved, nil
		}
		c.renumber(ev.Key, args[2])
		if reply := c.step(ev.DB, appendEvents(args, events, ev.DB, ev.Key)...); failed(reply) {
			return reply
		}
	}
	c.Changes += len(events)
	return nil
}

// appendEvents appends the class and the name of each event of a key to the arguments of a step.
func appendEvents(args [][]byte, events []command.Event, db int, key []byte) [][]byte {
	for _, ev := range events {
		if ev.DB == db && string(ev.Key) == string(key) && ev.Class != command.NotifyLease { // the step sends these itself
			args = append(args, strconv.AppendUint(nil, uint64(ev.Class), 10), []byte(ev.Name))
		}
	}
	return args
}

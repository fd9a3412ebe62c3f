package command

import (
	"bytes"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

var listCommands = []Command{
	{
		Name: "LLEN", Group: "list", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "key",
		Summary: "Returns the length of a list.",
		Flags:   Read | Fast, Keys: key(RO), Run: llen,
	},
	{
		Name: "LMOVE", Group: "list", Since: "6.2.0", Complexity: "O(1)",
		Syntax:  "source destination <wherefrom: LEFT | RIGHT> <whereto: LEFT | RIGHT>",
		Summary: "Pops an element from the source list, pushes it onto the destination list and returns it.",
		Flags:   Write | DenyOOM | HandsOff, Keys: twoKeys(RW|Access|Delete, RW|Insert), NoOp: ifSourceAbsent, Run: lmove,
	},
	{
		Name: "LMPOP", Group: "list", Since: "7.0.0", Complexity: "O(N+M) where N is the number of keys given and M is the number of elements popped",
		Syntax:  "numkeys key [key ...] <where: LEFT | RIGHT> [COUNT count]",
		Summary: "Pops elements from the first non-empty list.",
		Flags:   Write, Keys: numkeysAt(1, RW|Access|Delete), NoOp: ifAbsent, Run: lmpop,
	},
	{
		Name: "LPOP", Group: "list", Since: "1.0.0", Complexity: "O(N) where N is the number of elements returned",
		Syntax:  "key [count]",
		Summary: "Removes and returns elements from the head of a list.",
		Flags:   Write | Fast, Keys: key(RW | Access | Delete), NoOp: ifAbsent, Run: lpop,
	},
	{
		Name: "LPUSH", Group: "list", Since: "1.0.0", Complexity: "O(N) where N is the number of elements pushed",
		Syntax:  "key element [element ...]",
		Summary: "Adds elements to the head of a list, creating the list if needed.",
		Flags:   Write | DenyOOM | Fast | HandsOff | BulkLoads, Keys: key(RW | Insert), Run: lpush,
	},
	{
		Name: "LPUSHX", Group: "list", Since: "2.2.0", Complexity: "O(N) where N is the number of elements pushed",
		Syntax:  "key element [element ...]",
		Summary: "Adds elements to the head of an existing list.",
		Flags:   Write | DenyOOM | Fast | HandsOff | BulkLoads, Keys: key(RW | Insert), NoOp: ifAbsent, Run: lpushX,
	},
	{
		Name: "RPOP", Group: "list", Since: "1.0.0", Complexity: "O(N) where N is the number of elements returned",
		Syntax:  "key [count]",
		Summary: "Removes and returns elements from the tail of a list.",
		Flags:   Write | Fast, Keys: key(RW | Access | Delete), NoOp: ifAbsent, Run: rpop,
	},
	{
		Name: "RPOPLPUSH", Group: "list", Since: "1.2.0", Complexity: "O(1)",
		Syntax:     "source destination",
		Summary:    "Moves the last element of one list to the head of another list, and returns the element.",
		Deprecated: "6.2.0", Instead: "`LMOVE` with `RIGHT` and `LEFT`",
		Flags: Write | DenyOOM | HandsOff, Keys: twoKeys(RW|Access|Delete, RW|Insert), NoOp: ifSourceAbsent, Run: rpopLpush,
	},
	{
		Name: "RPUSH", Group: "list", Since: "1.0.0", Complexity: "O(N) where N is the number of elements pushed",
		Syntax:  "key element [element ...]",
		Summary: "Adds elements to the tail of a list, creating the list if needed.",
		Flags:   Write | DenyOOM | Fast | HandsOff | BulkLoads, Keys: key(RW | Insert), Run: rpush,
	},
	{
		Name: "RPUSHX", Group: "list", Since: "2.2.0", Complexity: "O(N) where N is the number of elements pushed",
		Syntax:  "key element [element ...]",
		Summary: "Adds elements to the tail of an existing list.",
		Flags:   Write | DenyOOM | Fast | HandsOff | BulkLoads, Keys: key(RW | Insert), NoOp: ifAbsent, Run: rpushX,
	},
}

// end is an end of a list.
type end bool

const (
	left  end = true
	right end = false
)

func (e end) pushEvent() string {
	if e == left {
		return "lpush"
	}
	return "rpush"
}

func (e end) popEvent() string {
	if e == left {
		return "lpop"
	}
	return "rpop"
}

// parseEnd reads LEFT or RIGHT.
func parseEnd(word []byte) (e end, ok bool) {
	e = end(equalFold(word, "LEFT"))
	return e, e == left || equalFold(word, "RIGHT")
}

func llen(c *Call) {
	if l, found, ok := c.readList(c.Args[1]); ok {
		n := 0
		if found {
			n = l.Len()
		}
		c.Out.Int(int64(n))
	}
}

func lmove(c *Call) {
	from, ok1 := parseEnd(c.Args[3])
	to, ok2 := parseEnd(c.Args[4])
	if !ok1 || !ok2 {
		c.Out.Error(ErrSyntax)
		return
	}
	c.moveElement(from, to)
}

func rpopLpush(c *Call) { c.moveElement(right, left) }

// moveElement moves an element between the lists at the first two keys.
func (c *Call) moveElement(from, to end) {
	src, dst := c.Args[1], c.Args[2]
	l, found, ok := c.findList(src)
	if !ok {
		return
	}
	if !found {
		c.Out.Null()
		return
	}
	d, there, ok := c.findList(dst)
	if !ok {
		return
	}
	var v []byte
	left := l.Pop(bool(from), func(last []byte) { v = bytes.Clone(last) })
	// Into the same list the element goes before the list can be found empty.
	if bytes.Equal(src, dst) {
		l.Push(bool(to), v)
		c.Notify(NotifyList, to.pushEvent(), dst)
		c.Notify(NotifyList, from.popEvent(), src)
	} else {
		if !there {
			c.makeList(d, dst)
		}
		d.Push(bool(to), v)
		c.Notify(NotifyList, to.pushEvent(), dst)
		c.popped(src, from, left)
	}
	c.Out.Bulk(v)
}

func lmpop(c *Call) {
	if m, ok := c.readMPop(1, "LEFT", "RIGHT"); ok && !c.lmpop(m) {
		c.Out.NullArray()
	}
}

// lmpop takes elements off the first list that has any. False: there is none, and
// nothing is replied.
func (c *Call) lmpop(m mpopArgs) (done bool) {
	for _, key := range m.keys {
		l, found, ok := c.findList(key)
		if !ok {
			return true
		}
		if found {
			c.notePop(key)
			c.Out.Array(2)
			c.Out.Bulk(key)
			c.popInto(l, key, end(m.first), m.count)
			return true
		}
	}
	return false
}

func lpop(c *Call) { c.pop(left) }

func rpop(c *Call) { c.pop(right) }

func (c *Call) pop(e end) {
	if c.argc() > 3 {
		c.Out.Error(c.errArity())
		return
	}
	counted := c.argc() == 3
	count := int64(1)
	if counted {
		n, ok := ParseInt(c.Args[2])
		if !ok || n < 0 {
			c.Out.Error(ErrNotPositive)
			return
		}
		count = n
	}
	key := c.Args[1]
	l, found, ok := c.findList(key)
	if !ok {
		return
	}
	switch {
	case !found && counted:
		c.Out.NullArray()
	case !found:
		c.Out.Null()
	case counted:
		c.popInto(l, key, e, int(min(count, 1<<31)))
	default:
		c.popOne(l, key, e)
	}
}

// popOne takes the element at an end of the list at key and replies it.
func (c *Call) popOne(l *value.List, key []byte, e end) {
	c.popped(key, e, l.Pop(bool(e), c.Out.Bulk))
}

// popInto takes up to count elements off the end of the list at key and replies
// them as an array.
func (c *Call) popInto(l *value.List, key []byte, e end, count int) {
	n := min(count, l.Len())
	c.Out.Array(n)
	if n == 0 {
		return
	}
	c.expectPopped(key, n, l.Len())
	from, walk := 0, l.Ascend(0)
	if e == right {
		from, walk = l.Len()-n, l.Descend(l.Len()-1)
	}
	sent := 0
	for v := range walk {
		if sent == n {
			break
		}
		c.Out.Bulk(v)
		sent++
	}
	l.Delete(from, n)
	c.popped(key, e, l.Len())
}

// popped tells that elements have gone from an end of the list at key, and deletes
// the key if none are left.
func (c *Call) popped(key []byte, e end, left int) {
	c.Notify(NotifyList, e.popEvent(), key)
	if left == 0 {
		c.dropList(key)
	}
}

func (c *Call) dropEmptyList(l *value.List, key []byte) {
	if l.Len() == 0 {
		c.dropList(key)
	}
}

func (c *Call) dropList(key []byte) {
	c.DB.Delete(key)
	c.notifyEmptied(key)
}

func lpush(c *Call) { c.push(left, false) }

func rpush(c *Call) { c.push(right, false) }

func lpushX(c *Call) { c.push(left, true) }

func rpushX(c *Call) { c.push(right, true) }

func (c *Call) push(e end, only bool) {
	key := c.Args[1]
	l, found, ok := c.findList(key)
	if !ok {
		return
	}
	if !found && only {
		c.Out.Int(0)
		return
	}
	if !found {
		c.makeList(l, key)
	}
	n := 0
	for _, v := range c.Args[2:] {
		n = l.Push(bool(e), v)
	}
	c.Notify(NotifyList, e.pushEvent(), key)
	c.Out.Int(int64(n))
}

// readList opens the list at key for a reading command. Not ok: the error is replied.
func (c *Call) readList(key []byte) (l *value.List, found, ok bool) {
	it, found, ok := c.readItem(key, store.List)
	return c.openList(it, found), found, ok
}

// findList opens the list at key for a writing command. Not ok: the error is replied.
func (c *Call) findList(key []byte) (l *value.List, found, ok bool) {
	it, found, ok := c.findItem(key, store.List)
	return c.openList(it, found), found, ok
}

// openList keeps the list in the call, where it costs no allocation; the one before
// it stays good, since a command works on two at most.
func (c *Call) openList(it *store.Item, found bool) *value.List {
	c.listTurn ^= 1
	l := &c.lists[c.listTurn]
	if found {
		l.Open(it, c.settings().list())
	}
	return l
}

// makeList makes l the list at key, which is absent.
func (c *Call) makeList(l *value.List, key []byte) {
	c.creates(key)
	it := c.DB.Create(key, store.List, store.ListPack, value.EmptyPacked)
	*l = value.NewList(it, c.settings().list())
}

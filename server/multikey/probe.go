package multikey

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// The result of an intersection is part of its smallest operand, and that of a difference is part
// of its first. Only that operand, the driver, is copied completely. Larger operands are probed
// for the driver's members, and the command runs on the members that were found.

const (
	// smallCopy is how many bytes of one partition are copied without considering probes.
	// Below this size, the additional round trips cost more than the copy.
	smallCopy = 16 << 10
	// Up to mediumCopy bytes are copied unless they exceed probeCost times the size of the driver.
	mediumCopy = 128 << 10
	probeCost  = 16
	// probeStep is how many members one step asks for.
	probeStep = 2048
)

// operand is a key that an intersection or a difference reads.
type operand struct {
	key     []byte
	kind    string
	members int64
}

// intersects reports whether the command is SINTER, ZINTER or a variant of them.
func intersects(cmd *command.Command) bool { return strings.HasPrefix(cmd.Name[1:], "INTER") }

// subtracts reports whether the command is SDIFF, ZDIFF or a variant of them.
func subtracts(cmd *command.Command) bool { return strings.HasPrefix(cmd.Name[1:], "DIFF") }

// copySources copies as much of the keys as the command needs.
func (c *call) copySources(db int, keys [][]byte, left *int64) (err []byte) {
	if len(keys) == 1 && c.selects() {
		if c.argsOnSelection != nil {
			return nil
		}
		small := min(*left, smallCopy)
		if err := c.copyValues(db, keys, tellMisses, &small); !isTooLong(err) {
			return err
		}
		if c.copySelection(db, keys[0]) {
			return nil
		}
	}
	if len(keys) == 0 || !intersects(c.Cmd) && !subtracts(c.Cmd) {
		return c.copyValues(db, keys, tellMisses, left)
	}
	pending := c.copySmall(db, keys, left)
	if len(pending) == 0 {
		return nil
	}
	return c.copyLarge(db, keys, pending, left)
}

// copySmall copies the operands that are cheaper to copy than to probe, and returns the others.
func (c *call) copySmall(db int, keys [][]byte, left *int64) (pending map[string]bool) {
	var groups [][][]byte
	c.byPartition(keys, func(group [][]byte) []byte {
		groups = append(groups, group)
		return nil
	})
	worthCopying := int64(mediumCopy) // shrinks when a small driver is found
	copyWithin := func(limit int64, group ...[]byte) bool {
		given := min(*left, limit)
		rest := given
		if c.copyValues(db, group, tellMisses, &rest) != nil {
			return false // the values are too large, or the error recurs in the next step
		}
		*left -= given - rest
		for _, key := range group {
			if intersects(c.Cmd) || string(key) == string(keys[0]) {
				worthCopying = min(worthCopying, max(smallCopy, probeCost*sizeOf(c.db, key)))
			}
		}
		return true
	}
	// Any later key may be a small driver, so only the last one gets the full limit immediately.
	var postponed [][]byte
	pending = map[string]bool{}
	for i, group := range groups {
		if len(group) > 1 && copyWithin(smallCopy, group...) {
			continue
		}
		for j, key := range group {
			if i < len(groups)-1 || j < len(group)-1 {
				if !copyWithin(smallCopy, key) {
					postponed = append(postponed, key)
				}
			} else if !copyWithin(worthCopying, key) {
				pending[string(key)] = true
			}
		}
	}
	for _, key := range postponed {
		if worthCopying == smallCopy || !copyWithin(worthCopying, key) {
			pending[string(key)] = true
		}
	}
	return pending
}

// copyLarge copies or probes the pending keys.
func (c *call) copyLarge(db int, keys [][]byte, pending map[string]bool, left *int64) (err []byte) {
	operands, err := c.operands(db, keys)
	if err != nil {
		return err
	}
	driver := operands[0]
	slices.SortStableFunc(operands, byMembers)
	if intersects(c.Cmd) {
		driver = operands[0]
	}
	// Scores are added in the order of the operands' sizes, so partial copies keep that order:
	// each is padded to one member more than the next smaller operand has.
	var size, previous, complete int64
	for _, o := range operands {
		if !pending[string(o.key)] {
			complete = o.members
		}
	}
	for _, o := range operands {
		partial := pending[string(o.key)] && o.members > driver.members
		switch {
		case !partial || o.members <= complete:
			size = o.members
		case o.members > previous:
			size++
		}
		previous = o.members
		switch {
		case !pending[string(o.key)]:
		case partial:
			err = c.probe(db, driver, o, size, left)
		case o.members == 0 && o.kind != store.None.String():
			c.standIn(db, o.key, o.kind) // of the wrong type
		default:
			err = c.copyValues(db, [][]byte{o.key}, tellMisses, left)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// operands returns the type and cardinality of each distinct key, in the order of the keys.
func (c *call) operands(db int, keys [][]byte) (all []operand, err []byte) {
	seen := map[string]bool{}
	for _, key := range keys {
		if seen[string(key)] {
			continue
		}
		seen[string(key)] = true
		kinds, err := c.kinds(db, [][]byte{key})
		if err != nil {
			return nil, err
		}
		o := operand{key: key, kind: kinds[0]}
		if o.kind == store.Set.String() || o.sorted() {
			reply := c.step(db, o.command("SCARD", "ZCARD")...)
			if failed(reply) {
				return nil, reply
			}
			o.members = intOf(reply)
		}
		all = append(all, o)
	}
	return all, nil
}

func byMembers(a, b operand) int { return cmp.Compare(a.members, b.members) }

func (o *operand) sorted() bool { return o.kind == store.ZSet.String() }

// command returns the name that suits the operand's type, followed by its key.
func (o *operand) command(forSet, forSorted string) [][]byte {
	if o.sorted() {
		return [][]byte{[]byte(forSorted), o.key}
	}
	return [][]byte{[]byte(forSet), o.key}
}

// probe copies the members of o that the driver has too, and pads the copy to size members.
func (c *call) probe(db int, driver, o operand, size int64, left *int64) (err []byte) {
	c.placed = append(c.placed, placed{db, o.key})
	if v, found := c.db.Peek(driver.key); found {
		if *left -= v.Size(); *left < 0 {
			return errorReply(errTooLong)
		}
		c.account(v.Size())
	}
	for from := int64(0); from < driver.members; from += probeStep {
		members := c.members(driver, int(from), int(min(from+probeStep, driver.members)))
		reply := c.step(db, append(o.command("SMISMEMBER", "ZMSCORE"), members...)...)
		if failed(reply) {
			return reply
		}
		for i, e := range protocol.Elements(reply) {
			if o.sorted() && !empty(e) || !o.sorted() && intOf(e) == 1 {
				c.add(o, string(members[i]), scoreOf(e))
				size--
			}
		}
	}
	for i := 0; size > 0; i++ {
		if padding := "~" + strconv.Itoa(i); !c.has(driver, []byte(padding)) {
			c.add(o, padding, "0")
			size--
		}
	}
	return nil
}

// scoreOf returns the text of a score in a RESP2 or RESP3 reply.
func scoreOf(reply []byte) string {
	lines := strings.Fields(string(reply[1:]))
	return lines[len(lines)-1]
}

// add adds a member to the copy of o.
func (c *call) add(o operand, member, score string) {
	if o.sorted() {
		c.make("ZADD", string(o.key), score, member)
		return
	}
	c.make("SADD", string(o.key), member)
}

// members returns the members at the positions [from, to) of the copy of o.
func (c *call) members(o operand, from, to int) (list [][]byte) {
	it, _, _ := c.db.ReadItem(o.key)
	if o.sorted() {
		z := value.OpenZSet(it, nil)
		z.Walk(from, to-from, false, func(m []byte, _ float64) { list = append(list, slices.Clone(m)) })
		return list
	}
	s := value.OpenSet(it, nil)
	for i := from; i < to; i++ {
		list = append(list, slices.Clone(s.At(i)))
	}
	return list
}

// has reports whether the copy of o has a member.
func (c *call) has(o operand, member []byte) (found bool) {
	if o.members == 0 {
		return false
	}
	it, _, _ := c.db.ReadItem(o.key)
	if o.sorted() {
		z := value.OpenZSet(it, nil)
		_, found = z.Score(member)
		return found
	}
	s := value.OpenSet(it, nil)
	return s.Has(member)
}

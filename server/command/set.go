package command

import (
	"bytes"
	"math"

	"github.com/cachedserver/cached/server/store"
)

var setCommands = []Command{
	{
		Name: "SADD", Group: "set", Since: "1.0.0", Complexity: "O(log N) per member added, where N is the size of the set",
		Syntax:  "key member [member ...]",
		Summary: "Adds members to a set and returns how many are new.",
		Flags:   Write | DenyOOM | Fast | HandsOff | BulkLoads, Keys: key(RW | Insert), Run: sadd,
	},
	{
		Name: "SCARD", Group: "set", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "key",
		Summary: "Returns the number of members of a set.",
		Flags:   Read | Fast, Keys: key(RO), Run: scard,
	},
	{
		Name: "SISMEMBER", Group: "set", Since: "1.0.0", Complexity: "O(log N) where N is the number of members in the set",
		Syntax:  "key member",
		Summary: "Checks whether a set contains a member.",
		Flags:   Read | Fast, Keys: key(RO), Run: sisMember,
	},
	{
		Name: "SMEMBERS", Group: "set", Since: "1.0.0", Complexity: "O(N) where N is the number of members",
		Syntax:  "key",
		Summary: "Returns all members of a set.",
		Flags:   Read, Keys: key(RO | Access), Run: smembers,
		Tips: []string{"nondeterministic_output_order"},
	},
	{
		Name: "SMISMEMBER", Group: "set", Since: "6.2.0", Complexity: "O(M log N) where M is the number of members given and N is the size of the set",
		Syntax:  "key member [member ...]",
		Summary: "Checks whether a set contains each of the given members.",
		Flags:   Read | Fast, Keys: key(RO | Access), Run: smisMember,
	},
	{
		Name: "SMOVE", Group: "set", Since: "1.0.0", Complexity: "O(log N) where N is the size of the larger set",
		Syntax:  "source destination member",
		Summary: "Moves a member from one set to another.",
		Flags:   Write | Fast | HandsOff, Keys: twoKeys(RW|Access|Delete, RW|Insert), NoOp: ifSourceAbsent, Run: smove,
	},
	{
		Name: "SPOP", Group: "set", Since: "1.0.0", Complexity: "O(M log N) where M is the number of members removed and N is the size of the set",
		Syntax:  "key [count]",
		Summary: "Removes and returns randomly chosen members of a set.",
		Flags:   Write | Fast | Chooses, Keys: key(RW | Access | Delete), NoOp: ifAbsent, Run: spop,
		Tips: []string{"nondeterministic_output"},
	},
	{
		Name: "SRANDMEMBER", Group: "set", Since: "1.0.0", Complexity: "O(M log N) where M is the number of members returned and N is the size of the set",
		Syntax:  "key [count]",
		Summary: "Returns randomly chosen members of a set.",
		Flags:   Read, Keys: key(RO | Access), Run: srandMember,
		Tips: []string{"nondeterministic_output"},
	},
	{
		Name: "SREM", Group: "set", Since: "1.0.0", Complexity: "O(log N) per member removed, where N is the size of the set",
		Syntax:  "key member [member ...]",
		Summary: "Removes members from a set; removing the last member deletes the key.",
		Flags:   Write | Fast, Keys: key(RW | Delete), NoOp: ifAbsent, Run: srem,
	},
	{
		Name: "SSCAN", Group: "set", Since: "2.8.0", Complexity: "O(1) per call; a complete scan is O(N) where N is the number of members",
		Syntax:  "key cursor [MATCH pattern] [COUNT count]",
		Summary: "Scans the members of a set with a cursor.",
		Flags:   Read, Keys: key(RO | Access), Run: sscan,
		Tips:  []string{"nondeterministic_output"},
		Notes: []string{fullPageNote},
	},
}

func sadd(c *Call) {
	s, ok := c.findSet(c.Args[1])
	if !ok {
		return
	}
	s.make()
	n := int64(0)
	for m := range c.eachElement() {
		if s.Add(m) {
			n++
		}
	}
	if n > 0 {
		c.Notify(NotifySet, "sadd", c.Args[1])
	}
	c.Out.Int(n)
}

func scard(c *Call) {
	if s, ok := c.readSet(c.Args[1]); ok {
		c.Out.Int(int64(s.size()))
	}
}

func sisMember(c *Call) {
	if s, ok := c.readSet(c.Args[1]); ok {
		c.truth(s.has(c.Args[2]))
	}
}

func smembers(c *Call) {
	if s, ok := c.readSet(c.Args[1]); ok {
		s.replyAll()
	}
}

// replyAll replies all members.
func (s *openSet) replyAll() {
	s.c.Out.Set(s.size())
	for m := range s.members {
		s.c.Out.Bulk(m)
	}
}

func smisMember(c *Call) {
	s, ok := c.readSet(c.Args[1])
	if !ok {
		return
	}
	c.Out.Array(c.argc() - 2)
	for m := range c.eachElement() {
		c.truth(s.has(m))
	}
}

func smove(c *Call) {
	src, dst, m := c.Args[1], c.Args[2], c.Args[3]
	it, found, ok := c.findItem(src, store.Set)
	if !ok {
		return
	}
	from := c.openSet(src, it, found)
	if !found {
		c.truth(false)
		return
	}
	to, ok := c.findSet(dst)
	if !ok {
		return
	}
	if string(src) == string(dst) {
		c.truth(from.Has(m))
		return
	}
	if !from.Remove(m) {
		c.truth(false)
		return
	}
	c.Notify(NotifySet, "srem", src)
	from.dropEmpty()
	to.make()
	if to.Add(m) {
		c.Notify(NotifySet, "sadd", dst)
	}
	c.truth(true)
}

func spop(c *Call) {
	if c.argc() > 3 {
		c.Out.Error(ErrSyntax)
		return
	}
	n, ok := 1, true
	if c.argc() == 3 {
		if n, ok = c.popCount(c.Args[2]); !ok {
			return
		}
	}
	s, ok := c.findSet(c.Args[1])
	if !ok {
		return
	}
	switch {
	case c.argc() == 2 && !s.there:
		c.Out.Null()
	case n == 0 || !s.there:
		c.Out.Set(0)
	case c.argc() == 3 && n >= s.Len():
		s.popAll()
	default:
		if c.argc() == 3 {
			c.Out.Set(n)
		}
		s.pop(n)
	}
}

// popCount reads how many members to take.
func (c *Call) popCount(arg []byte) (int, bool) {
	n, ok := ParseInt(arg)
	if !ok || n < 0 {
		c.Out.Error(ErrNotPositive)
		return 0, false
	}
	return int(min(n, math.MaxInt)), true
}

// popAll takes all members and the key.
func (s *openSet) popAll() {
	s.c.expectPopped(s.key, s.Len(), s.Len())
	s.replyAll()
	s.c.Notify(NotifySet, "spop", s.key)
	s.c.DB.Delete(s.key)
	s.c.notifyEmptied(s.key)
}

// pop takes n members; there are as many.
func (s *openSet) pop(n int) {
	s.c.expectPopped(s.key, n, s.Len())
	if s.c.Kept { // which ones go depends on how the set lies in memory
		s.c.Instead = append(make([][]byte, 0, 2+n), []byte("SREM"), s.key)
	}
	for range n {
		s.Take(s.c.Rand.IntN(s.Len()), s.popped)
	}
	s.c.Notify(NotifySet, "spop", s.key)
	s.dropEmpty()
}

// popped replies a member that is going, and has it kept.
func (s *openSet) popped(m []byte) {
	mark := s.c.Out.Mark()
	if s.c.Out.Bulk(m); !s.c.Kept {
		return
	}
	// The log entry is encoded before the reply is used, so it can refer to the reply instead of a copy.
	if reply, whole := s.c.Out.Since(mark); whole && len(reply) >= len(m)+bulkFraming {
		m = reply[len(reply)-len("\r\n")-len(m):][:len(m)]
	} else {
		m = bytes.Clone(m)
	}
	s.c.Instead = append(s.c.Instead, m)
}

func srandMember(c *Call) {
	switch c.argc() {
	case 2:
		if s, ok := c.readSet(c.Args[1]); ok {
			s.replyRandom()
		}
	case 3:
		n, err := sampleCount(c.Args[2])
		if err != "" {
			c.Out.Error(err)
			return
		}
		if s, ok := c.readSet(c.Args[1]); ok {
			s.replySample(n)
		}
	default:
		c.Out.Error(ErrSyntax)
	}
}

func (s *openSet) replyRandom() {
	if !s.there {
		s.c.Out.Null()
		return
	}
	s.c.Out.Bulk(s.At(s.c.Rand.IntN(s.Len())))
}

// replySample replies n members drawn at random, each once at most, or -n that may
// repeat.
func (s *openSet) replySample(n int) {
	have := s.size()
	if n < 0 && have > 0 {
		s.c.Out.Array(-n)
		for range -n {
			s.replyRandom()
		}
		return
	}
	n = min(max(n, 0), have)
	s.c.Out.Array(n)
	if n == 0 {
		return
	}
	if sparse(n, have) {
		for i := range s.c.distinct(n, have) {
			s.c.Out.Bulk(s.At(i))
		}
		return
	}
	for m := range s.members {
		if s.c.Rand.IntN(have) < n {
			s.c.Out.Bulk(m)
			n--
		}
		have--
	}
}

func srem(c *Call) {
	s, ok := c.findSet(c.Args[1])
	if !ok {
		return
	}
	n := int64(0)
	for m := range c.eachElement() {
		if s.there && s.Remove(m) {
			n++
		}
	}
	if n > 0 {
		c.Notify(NotifySet, "srem", c.Args[1])
		s.dropEmpty()
	}
	c.Out.Int(n)
}

func sscan(c *Call) {
	var s *openSet
	open := func(key []byte) (there, ok bool) {
		s, ok = c.readSet(key)
		return s.there, ok
	}
	c.scanOne(open, func(cursor uint64, o *scanOptions, found *scanPage) uint64 {
		return s.Scan(cursor, o.count, func(m []byte) {
			if o.matches(m) {
				found.add(m)
			}
		})
	})
}

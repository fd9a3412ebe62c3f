package sim

import (
	"bytes"
	"hash/fnv"
	"math"
	"slices"
	"strings"
)

// contents estimates the size of a collection from the commands that change it. The methods take a
// command's name and the arguments after its key.
type contents struct {
	bytes, count int64
	named        map[uint64]uint32 // sizes of fields or members, by the hash of their name
	firstPush    uint64            // hash of the arguments that created a list
}

// framing is the memory that a compact collection needs for each string, in bytes.
const framing = 2

func elementSize(parts ...[]byte) uint32 { return unescapedSize(parts...) + framing*uint32(len(parts)) }

func fingerprint(parts ...[]byte) uint64 {
	h := fnv.New64a()
	for _, part := range parts {
		h.Write(part)
	}
	return h.Sum64()
}

func (c *contents) size() uint32 { return uint32(min(max(c.bytes, 1), math.MaxUint32)) }

func (c *contents) put(name string, args [][]byte) {
	width, nameAt := 2, 0
	switch name {
	case "SADD":
		width = 1
	case "ZADD", "ZINCRBY":
		args, nameAt = skipWords(args, "NX", "XX", "GT", "LT", "CH", "INCR"), 1
	case "GEOADD":
		args, width, nameAt = skipWords(args, "NX", "XX", "CH"), 3, 2
	case "HSETEX":
		args = tail(args, 2+slices.IndexFunc(args, func(arg []byte) bool { return bytes.EqualFold(arg, []byte("FIELDS")) }))
	}
	if c.named == nil {
		c.named = map[uint64]uint32{}
	}
	for ; len(args) >= width; args = args[width:] {
		c.remove(args[nameAt])
		size := elementSize(args[:width]...)
		c.named[fingerprint(args[nameAt])] = size
		c.bytes, c.count = c.bytes+int64(size), c.count+1
	}
}

func (c *contents) remove(names ...[]byte) {
	for _, name := range names {
		id := fingerprint(name)
		if size, found := c.named[id]; found {
			c.bytes, c.count = max(c.bytes-int64(size), 0), max(c.count-1, 0)
			delete(c.named, id)
		}
	}
}

// push appends elements. MONITOR shows no evictions, so a list counts as rebuilt when its first push
// is repeated after a read.
func (c *contents) push(name string, args [][]byte, afterRead bool) {
	if id := fingerprint(args...); c.count == 0 || afterRead && id == c.firstPush {
		*c = contents{firstPush: id}
	}
	c.bytes += int64(elementSize(args...))
	if name == "XADD" {
		c.count++
		c.trim("XTRIM", skipWords(args, "NOMKSTREAM", "KEEPREF", "DELREF", "ACKED"))
	} else {
		c.count += int64(len(args))
	}
}

// trim removes elements of average size.
func (c *contents) trim(name string, args [][]byte) {
	keep := c.count
	switch name {
	case "LTRIM":
		keep = c.inRange(args)
	case "ZREMRANGEBYRANK":
		keep -= c.inRange(args)
	case "XDEL":
		keep -= int64(len(args))
	case "XTRIM":
		if bytes.EqualFold(cell(args, 0), []byte("MAXLEN")) {
			keep = integer(cell(skipWords(args[1:], "~", "="), 0))
		}
	case "LPOP", "RPOP", "SPOP", "ZPOPMAX", "ZPOPMIN":
		keep -= max(integer(cell(args, 0)), 1)
	default: // a blocking pop
		keep--
	}
	if keep <= 0 {
		*c = contents{}
	} else if keep < c.count {
		c.bytes, c.count = c.bytes*keep/c.count, keep
	}
}

// inRange returns the number of elements between the indexes args[0] and args[1].
func (c *contents) inRange(args [][]byte) int64 {
	index := func(i int) int64 {
		n := integer(cell(args, i))
		if n < 0 {
			n += c.count
		}
		return n
	}
	return max(min(index(1), c.count-1)-max(index(0), 0)+1, 0)
}

func skipWords(args [][]byte, words ...string) [][]byte {
	for len(args) > 0 && slices.Contains(words, strings.ToUpper(string(args[0]))) {
		args = args[1:]
	}
	return args
}

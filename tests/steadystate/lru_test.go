package steadystate

import (
	"container/list"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// The bytes that the server's dataset counts beside names and contents.
const (
	keyOverhead     = 32
	elementOverhead = 2
)

// lru is a cache that evicts exactly the least recently used key, whatever its type and database. It runs only the
// commands that the libraries send, and ignores TTLs because none ends during a test.
type lru struct {
	capacity, used int
	entries        map[location]*list.Element
	order          list.List // of *entry, the most recently used first
}

type location struct {
	db  int
	key string
}

// An entry is a key of any type. A string has the one element "", and the elements of a set have no contents.
type entry struct {
	location
	elements map[string]content
	bytes    int
}

// A content keeps only the start of a page, which identifies its version.
type content struct {
	start string
	bytes int
}

func newLRU() *lru { return &lru{entries: map[location]*list.Element{}} }

// database returns the backend of a database.
func (c *lru) database(db int) backend {
	return func(calls ...[]string) []protocol.Reply {
		return each(calls, func(words []string) protocol.Reply {
			if len(words) == 1 { // MULTI or EXEC
				return protocol.Reply{}
			}
			defer c.evict()
			return c.run(words[0], location{db, words[1]}, words[2:])
		})
	}
}

func (c *lru) run(command string, at location, args []string) (reply protocol.Reply) {
	switch command {
	case "GET":
		return bulk(c.use(at)[""].start)
	case "HGET":
		return bulk(c.use(at)[args[0]].start)
	case "MGET":
		return array(each(append(call(at.key), args...), func(key string) string { return c.use(location{at.db, key})[""].start }))
	case "HGETALL":
		return array(c.pairs(at))
	case "SUNION":
		return array(c.members(at))
	case "SSCAN":
		return protocol.Reply{Elems: []protocol.Reply{bulk("0"), array(c.members(at))}}
	case "ZSCAN":
		return protocol.Reply{Elems: []protocol.Reply{bulk("0"), array(c.pairs(at))}}
	case "SET":
		c.put(at, "", args[0])
	case "SETEX":
		c.put(at, "", args[1])
	case "INCR":
		n, _ := strconv.Atoi(c.use(at)[""].start) // a missing counter is 0
		c.put(at, "", strconv.Itoa(n+1))
	case "HMSET":
		for pair := range slices.Chunk(args, 2) {
			c.put(at, pair[0], pair[1])
		}
	case "SADD":
		for _, member := range args {
			c.put(at, member, "")
		}
	case "ZADD":
		c.put(at, args[1], args[0])
	case "SREM":
		c.removeElement(at, args[0])
	case "DEL":
		c.remove(at.db, append(call(at.key), args...)...)
	case "EVAL": // symfonyInvalidation
		c.remove(at.db, append(c.members(location{at.db, args[1]}), args[1])...)
	case "EXPIRE":
	default:
		panic("the model has no command " + command)
	}
	return reply
}

func bulk(text string) protocol.Reply { return protocol.Reply{Str: []byte(text)} }

func array(list []string) protocol.Reply { return protocol.Reply{Elems: each(list, bulk)} }

// use marks a key as used, and returns its elements. It returns nil if the key is missing.
func (c *lru) use(at location) map[string]content {
	e := c.entries[at]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*entry).elements
}

func (c *lru) members(at location) []string { return slices.Collect(maps.Keys(c.use(at))) }

func (c *lru) pairs(at location) (pairs []string) {
	for name, value := range c.use(at) {
		pairs = append(pairs, name, value.start)
	}
	return pairs
}

func (c *lru) put(at location, name, value string) {
	if c.use(at) == nil {
		c.entries[at] = c.order.PushFront(&entry{location: at, elements: map[string]content{}})
		c.grow(at, keyOverhead+len(at.key))
	}

	c.removeElement(at, name)
	bytes := elementOverhead + len(name) + len(value)
	c.use(at)[name] = content{strings.Clone(value[:min(len(value), headerSize)]), bytes}
	c.grow(at, bytes)
}

func (c *lru) removeElement(at location, name string) {
	if elements := c.use(at); elements != nil {
		c.grow(at, -elements[name].bytes)
		delete(elements, name)
	}
}

func (c *lru) grow(at location, bytes int) {
	c.entries[at].Value.(*entry).bytes += bytes
	c.used += bytes
}

func (c *lru) remove(db int, keys ...string) {
	for _, key := range keys {
		if e := c.entries[location{db, key}]; e != nil {
			c.used -= c.order.Remove(e).(*entry).bytes
			delete(c.entries, location{db, key})
		}
	}
}

func (c *lru) evict() {
	for c.used > c.capacity {
		coldest := c.order.Back().Value.(*entry)
		c.remove(coldest.db, coldest.key)
	}
}

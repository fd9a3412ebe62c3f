package command

import (
	"math"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/json"
)

// The preview of a command is a read with about the same reply. It may add a size to Budget.Held instead of replying.

// newPreview returns the preview of a command, or nil if its reply does not grow with its keys.
func (c *Command) newPreview() *Command {
	if c.parent != nil || c.Run == nil {
		return nil
	}
	if run := previewHandler(strings.TrimPrefix(c.Name, NotedPopPrefix)); run != nil {
		return &Command{Name: c.Name, Group: c.Group, Flags: Read, full: c.full, Run: func(call *Call) {
			call.Budget.limit = math.MaxInt64 // a pop has no reply limit
			run(call)
		}}
	}
	switch c.Name {
	case "GET", "MGET", "HGET", "HMGET":
		return c
	case "BITCOUNT", "BITPOS", "LCS", "LPOS", "SINTERCARD", "ZINTERCARD", "PFCOUNT": // slow, and with short replies
		return nil
	}
	if c.Flags&(Read|Fast|AllKeys|AtOnce|MayReplicate) == Read && len(c.Keys) > 0 && c.Keys[0].Flags&Access != 0 {
		return c
	}
	return nil
}

// previewHandler returns the handler for a command that cannot be its own preview, or nil.
func previewHandler(name string) func(*Call) {
	switch name {
	case "SET", "GETSET", "GETDEL", "GETEX", "LEASE":
		return func(c *Call) { c.Budget.Held += StoredSize(c.DB, c.Args[1:2]) }
	case "MLEASE":
		return func(c *Call) { c.Budget.Held += StoredSize(c.DB, c.Args[2:]) }
	case "HGETEX", "HGETDEL":
		return hmget // the options count as missing fields
	case "LPOP", "RPOP", "SPOP", "ZPOPMIN", "ZPOPMAX":
		return func(c *Call) { c.previewPop(c.Args[1:2], popsLast(name), countAt(c.Args, 2, 1)) }
	case "BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX":
		return func(c *Call) { c.previewPop(c.Args[1:c.argc()-1], popsLast(name), 1) }
	case "RPOPLPUSH", "BRPOPLPUSH", "LMOVE", "BLMOVE":
		return func(c *Call) { c.previewPop(c.Args[1:2], popsLast(name) || hasWord(c.Args[3:4], "RIGHT"), 1) }
	case "LMPOP", "ZMPOP":
		return func(c *Call) { c.previewMultiPop(c.Args[1:]) }
	case "BLMPOP", "BZMPOP":
		return func(c *Call) { c.previewMultiPop(c.Args[2:]) }
	case "GEORADIUS":
		return unlessStored(geoRadiusRO)
	case "GEORADIUSBYMEMBER":
		return unlessStored(geoRadiusByMemberRO)
	case "SORT", "SORT_RO":
		return unlessStored(previewSort)
	case "JSON.ARRPOP":
		return previewArrayPop
	case "XREADGROUP":
		return previewReadGroup
	case "XCLAIM", "XAUTOCLAIM":
		return previewClaim
	}
	return nil
}

func popsLast(name string) bool {
	return strings.Contains(name, "RPOP") || strings.HasSuffix(name, "MAX")
}

// countAt returns args[i] as a count, or fallback if it is missing or invalid.
func countAt(args [][]byte, i int, fallback int64) int64 {
	if i < len(args) {
		if n, ok := ParseInt(args[i]); ok && n >= 0 {
			return n
		}
	}
	return fallback
}

func unlessStored(run func(*Call)) func(*Call) {
	return func(c *Call) {
		if !hasWord(c.Args[2:], "STORE") && !hasWord(c.Args[2:], "STOREDIST") {
			run(c)
		}
	}
}

// previewSort ignores the order. For GET patterns, it assumes the average of the first elements.
func previewSort(c *Call) {
	const mostLookups = 128
	q, ok := readSortOptions(c)
	defer q.release()
	from, to := q.limits(c.countElements(c.Args[1]))
	if !ok || q.get == nil {
		c.previewPop(c.Args[1:2], false, int64(to-from))
		return
	}
	q.asIs, q.estimating, q.offset, q.count = true, true, int64(from), int64(max(mostLookups/len(q.get), 1))
	q.gather()
	var size, lookups int64
	for _, e := range q.elems {
		for _, pattern := range q.get {
			if n, known := q.resultSize(pattern, q.text[e.from:e.to]); known {
				size, lookups = size+n, lookups+1
			}
		}
	}
	c.Budget.Held += (size/max(lookups, 1) + poppedFraming) * int64(to-from) * int64(len(q.get))
}

// resultSize returns the length of what a GET pattern selects for an element. known is false if its key is busy.
func (q *sorting) resultSize(pattern, element []byte) (size int64, known bool) {
	key, _ := patternKey(pattern, element)
	if key == nil {
		key = q.c.Args[1]
	}
	known = q.c.DB.TryWithKey(key, func() {
		v, _ := q.lookup(pattern, element)
		size = int64(len(v))
	})
	return size, known
}

// countElements returns the length of a list, sorted set or set, or 0.
func (c *Call) countElements(key []byte) int {
	if l, found, ok := c.readList(key); found && ok {
		return l.Len()
	}
	if z, ok := c.readZSet(key); ok {
		return z.Len()
	}
	if s, ok := c.readSet(key); ok && s.there {
		return s.Len()
	}
	return 0
}

// previewArrayPop previews JSON.ARRPOP.
func previewArrayPop(c *Call) {
	at := int64(-1)
	if c.argc() > 3 {
		at, _ = ParseInt(c.Args[3])
	}
	c.askJSON(c.Args[1], 2, &jsonQuery{want: "array", reply: func(c *Call, d *json.Document, p json.Place) bool {
		if d.Kind(p) != '[' {
			return false
		}
		if n := d.Parts(p); n > 0 {
			c.Budget.Held += int64(d.Length(d.Part(p, min(arrayIndex(at, n), n-1))))
		}
		return true
	}})
}

// previewMultiPop previews the arguments "numkeys key [key ...] end [COUNT count]".
func (c *Call) previewMultiPop(args [][]byte) {
	if n := countAt(args, 0, 0); n < int64(len(args)) {
		options := args[1+n:]
		c.previewPop(args[1:1+n], hasWord(options, "RIGHT") || hasWord(options, "MAX"), countAt(options, 2, 1))
	}
}

// previewPop previews count elements from one end of the first key that exists.
func (c *Call) previewPop(keys [][]byte, last bool, count int64) {
	i := slices.IndexFunc(keys, func(key []byte) bool { return c.sizeOf(key) > 0 })
	if i < 0 || count == 0 {
		return
	}
	if l, found, ok := c.readList(keys[i]); found && ok {
		walk := l.Ascend(0)
		if last {
			walk = l.Descend(l.Len() - 1)
		}
		for element := range walk {
			c.Out.Bulk(element)
			if count--; count == 0 {
				break
			}
		}
	} else if z, ok := c.readZSet(keys[i]); ok && z.Len() > 0 {
		from := 0
		if last {
			from = z.Len() - 1
		}
		z.Walk(from, int(min(count, int64(z.Len()))), last, func(member []byte, _ float64) {
			c.Budget.Held += int64(len(member)) + poppedFraming + poppedScore
		})
	} else if s, ok := c.readSet(keys[i]); ok && s.there {
		total := int64(s.Len())
		c.Budget.Held += min(count, total) * (c.sizeOf(keys[i])/total + poppedFraming)
	}
}

func previewReadGroup(c *Call) {
	r := streamRead{c: c, group: true}
	if !r.options() || !r.ids() {
		return
	}
	for i, key := range r.keys {
		s, _, _ := c.peekStream(key)
		g, _ := s.Group(r.name)
		if r.fresh[i] {
			if r.claims {
				c.previewPending(s, g.EachPending(value.StreamID{}, nil), r.minIdle, r.count)
			}
			r.after[i] = g.Last
			r.read(i, key)
		} else if who, found := g.Consumer(r.consumer); found {
			from, _ := r.after[i].Next()
			c.previewPending(s, g.EachPending(from, who), 0, r.count)
		}
	}
}

// previewClaim previews XCLAIM and XAUTOCLAIM.
func previewClaim(c *Call) {
	const idleAt, firstID, defaultCount = 4, 5, 100
	s, g, ok := c.readGroup(c.Args[1], c.Args[2], errNoGroup)
	if !ok || hasWord(c.Args[firstID:], "JUSTID") {
		return
	}
	if c.Cmd.Name == "XAUTOCLAIM" {
		from, _ := c.startID(firstID)
		c.previewPending(s, g.EachPending(from, nil), countAt(c.Args, idleAt, 0), countAt(c.Args, firstID+2, defaultCount))
		return
	}
	for _, arg := range c.Args[firstID:] {
		id, _, _ := parseStreamID(arg, 0, false)
		if e, found := s.Get(id); found {
			c.replyEntry(e)
		}
	}
}

// previewPending previews the idle entries among the first count pending ones, or among all if count is 0.
func (c *Call) previewPending(s *value.Stream, pending func(func(value.StreamID, value.Pending) bool), minIdle, count int64) {
	for id, p := range pending {
		if e, found := s.Get(id); found && max(c.Now-p.Time, 0) >= minIdle {
			c.replyEntry(e)
		}
		if count--; count == 0 {
			return
		}
	}
}

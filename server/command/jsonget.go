package command

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value/json"
)

// jsonOutput is what JSON.GET is asked for.
type jsonOutput struct {
	format json.Format
	spaced bool
	paths  []jsonPathArg
	dollar bool // one path at least begins with $, so all values are in arrays
}

type jsonPathArg struct {
	text []byte
	*json.Path
}

func jsonGet(c *Call) {
	var g jsonOutput
	if !g.read(c) {
		return
	}
	d, found, ok := c.readJSON(c.Args[1])
	switch {
	case !ok:
		return
	case !found:
		c.Out.Null()
		return
	case c.isLaterJSON(d):
		return
	}
	if text, packed := d.Packed(); packed && len(g.paths) == 0 && !g.spaced {
		c.Out.Bulk(text)
		return
	}
	text, err := g.append(c, g.room(c, d), d)
	if err != "" {
		c.Out.Error(err)
		return
	}
	c.replyText(text)
}

// jsonElements is how many elements a document has at most that is read where the call runs.
const jsonElements = 16 << 10

// isLaterJSON tells whether a document is to be read elsewhere, since it takes long.
func (c *Call) isLaterJSON(d *json.Document) bool {
	c.Later = c.Brief && d.Elements() > jsonElements
	return c.Later
}

// room returns the buffer in which the reply is built: the call's scratch buffer, or a new one if the
// reply is long enough to be sent without a copy.
func (g *jsonOutput) room(c *Call, d *json.Document) []byte {
	size := d.Len()
	if size >= store.PinMin/2 && len(g.paths) > 0 {
		size = min(g.compactLen(d, size), size)
	}
	if size < store.PinMin/2 {
		return c.scratch[:0]
	}
	c.checkHeld(int64(size))
	return make([]byte, 0, size+2)
}

// replyText replies a text that was built in the buffer from room.
func (c *Call) replyText(text []byte) {
	if len(text) >= store.PinMin {
		c.bulkOwned(text)
		return
	}
	c.Out.Bulk(text)
	if cap(text) <= keptScratch {
		c.scratch = text[:0]
	}
}

func (g *jsonOutput) read(c *Call) bool {
	g.paths = c.paths[:0]
	o := c.options(2)
	for o.next() {
		switch {
		case o.is("INDENT"):
			g.format.Indent, g.spaced = o.arg(), true
		case o.is("NEWLINE"):
			g.format.Newline, g.spaced = o.arg(), true
		case o.is("SPACE"):
			g.format.Space, g.spaced = o.arg(), true
		case o.is("NOESCAPE"): // texts are UTF-8 in any case
		default:
			path, err := json.ParsePath(o.word())
			if err != nil {
				o.fail(errJSON(err))
				break
			}
			g.paths = append(g.paths, jsonPathArg{o.word(), path})
			g.dollar = g.dollar || !path.Legacy
		}
	}
	c.paths = g.paths
	return !o.failed()
}

// append appends the values asked for. A text that is much longer than the document is measured
// and reserved before it is built.
func (g *jsonOutput) append(c *Call, dst []byte, d *json.Document) (text []byte, err protocol.Error) {
	limit := int(c.settings().MaxString)
	text, err = g.appendCompact(dst, d, min(limit, d.Len()+unmetered))
	if err == ErrTooLong {
		size := g.compactLen(d, limit)
		if size > limit {
			return nil, ErrTooLong
		}
		c.reserve(size)
		text, err = g.appendCompact(make([]byte, 0, size), d, limit)
	}
	if !g.spaced || err != "" {
		return text, err
	}
	size := g.format.Len(text)
	if size > int64(limit) {
		return nil, ErrTooLong
	}
	c.reserve(int(size))
	text, fits := g.format.Append(make([]byte, 0, size), text, limit)
	return text, either(fits, "", ErrTooLong)
}

// compactLen returns about how many bytes appendCompact appends, or a number above limit.
func (g *jsonOutput) compactLen(d *json.Document, limit int) (size int) {
	for _, path := range g.paths {
		size += len(path.text) + len(`{"":[]}`)
		_ = d.Visit(path.Path, func(p json.Place) bool { // appendCompact reports the error
			size += d.Length(p) + 1
			return g.dollar && size <= limit
		})
	}
	return size
}

// appendCompact appends the values without white space.
func (g *jsonOutput) appendCompact(dst []byte, d *json.Document, limit int) (text []byte, err protocol.Error) {
	switch len(g.paths) {
	case 0:
		dst = d.Append(dst, d.Root())
	case 1:
		dst, err = appendJSON(dst, d, g.paths[0], g.dollar, limit)
	default:
		for i, path := range g.paths {
			if i > 0 {
				dst = append(dst, ',')
			} else {
				dst = append(dst, '{')
			}
			dst = append(json.Quote(dst, path.text), ':')
			if dst, err = appendJSON(dst, d, path, g.dollar, limit); err != "" {
				return nil, err
			}
		}
		dst = append(dst, '}')
	}
	return dst, err
}

// appendJSON appends the values at a path: all as an array, or the first.
func appendJSON(dst []byte, d *json.Document, path jsonPathArg, array bool, limit int) ([]byte, protocol.Error) {
	if array && path.IsRoot() && len(dst)+d.Len() <= limit {
		return append(d.Append(append(dst, '['), d.Root()), ']'), ""
	}
	n, tooLong := 0, false
	if array {
		dst = append(dst, '[')
	}
	err := d.Visit(path.Path, func(p json.Place) bool {
		if tooLong = len(dst)+d.Length(p) > limit; tooLong {
			return false
		}
		if n++; n > 1 {
			dst = append(dst, ',')
		}
		dst = d.Append(dst, p)
		return array
	})
	switch {
	case tooLong:
		return nil, ErrTooLong
	case err != nil:
		return nil, errJSON(err)
	case array:
		return append(dst, ']'), ""
	case n == 0:
		return nil, errJSONPath(path.text)
	}
	return dst, ""
}

func jsonMGet(c *Call) {
	last := c.argc() - 1
	path, ok := c.jsonPath(last)
	if !ok {
		return
	}
	g := jsonOutput{paths: []jsonPathArg{{c.Args[last], path}}, dollar: !path.Legacy}
	c.Out.Array(last - 1)
	for _, key := range c.Args[1:last] {
		v, found := c.read(key)
		if !found || v.Kind() != store.JSON {
			c.Out.Null()
			continue
		}
		it, _, _ := c.DB.ReadItem(key)
		c.json.Open(it)
		text, err := g.append(c, g.room(c, &c.json), &c.json)
		if err != "" {
			c.Out.Null()
			continue
		}
		c.replyText(text)
	}
}

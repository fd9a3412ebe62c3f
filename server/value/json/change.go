package json

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/tree"
)

// Changes of a document are noted first, each with a place found in it as it is, and then made
// all at once, from the last place to the first: so each place is still good when its turn comes.
// Of two changes one of which lies within the value that the other replaces or removes, the outer
// one counts.

type change uint8

const (
	replace change = iota // the value by text
	remove                // the value with its name
	insert                // parts into a container, before part i
	drop                  // n parts from part i on out of a container
)

type edit struct {
	Place
	what change
	i, n int
	text []byte // texts of the parts, joined by commas
}

// Replace notes that a value becomes another.
func (d *Document) Replace(p Place, text []byte) {
	d.edits = append(d.edits, edit{Place: p, what: replace, text: text})
}

// Remove notes that a part of a container goes.
func (d *Document) Remove(p Place) { d.edits = append(d.edits, edit{Place: p, what: remove}) }

// Insert notes that a container gets parts before its part i, 0 <= i <= Parts. text has n
// parts, with their names if it is an object.
func (d *Document) Insert(p Place, i, n int, text []byte) {
	d.edits = append(d.edits, edit{Place: p, what: insert, i: i, n: n, text: text})
}

// Drop notes that a container loses n parts from part i on; i+n <= Parts.
func (d *Document) Drop(p Place, i, n int) {
	if n > 0 {
		d.edits = append(d.edits, edit{Place: p, what: drop, i: i, n: n})
	}
}

// Growth is by how many bytes at most the noted changes make the text longer.
func (d *Document) Growth() (n int) {
	for i := range d.edits {
		if e := &d.edits[i]; len(e.text) > 0 {
			n += len(e.text) + 1
			if e.what == replace {
				n -= 1 + d.Length(e.Place)
			}
		}
	}
	return n
}

// TooDeep tells whether the noted changes nest containers deeper than MaxDepth.
func (d *Document) TooDeep() bool {
	for i := range d.edits {
		e := &d.edits[i]
		if len(e.text) == 0 || e.text[0] == '-' || e.text[0]-'0' <= 9 {
			continue
		}
		if n := &d.nested; len(n.text) != len(e.text) || &n.text[0] != &e.text[0] {
			*n = nested{e.text, nesting(e.text)}
		}
		depth := e.depth + d.nested.depth
		if e.what == insert {
			depth++
		}
		if depth > MaxDepth {
			return true
		}
	}
	return false
}

// Forget forgets the noted changes.
func (d *Document) Forget() {
	if d.edits = d.edits[:0]; cap(d.edits) > keptEdits {
		d.edits = nil
	}
}

// keptEdits limits the buffer that a Document keeps for the next command.
const keptEdits = 1024

// Expect allocates the buffer for n changes at once, because growing it leaves garbage.
func (d *Document) Expect(n int) { d.edits = slices.Grow(d.edits, n) }

// Apply makes the changes that were noted. The root is none that may be removed.
func (d *Document) Apply() {
	slices.SortStableFunc(d.edits, func(a, b edit) int {
		return cmp.Or(cmp.Compare(a.elem, b.elem), cmp.Compare(a.from, b.from))
	})
	for to := len(d.edits); to > 0; {
		from := to - 1
		last := &d.edits[from]
		e := d.element(last.elem)
		if e.open() {
			d.applyOpen(last, e)
			to = from
			continue
		}
		for from > 0 && d.edits[from-1].elem == last.elem {
			from--
		}
		if first := &d.edits[from]; first.what == remove && first.at == 0 {
			d.removeElements(first.elem, 1, first.in)
		} else {
			d.applyText(last.elem, first.in, e, d.edits[from:to])
		}
		to = from
	}
	d.finish()
}

// finish gives the document the form that it has by the length of its text.
func (d *Document) finish() {
	d.Forget()
	d.around = d.around[:0]
	if !d.chunked {
		return
	}
	n := d.Len()
	if n <= MaxPacked {
		d.Write(d.Append(make([]byte, 0, n), d.Root()))
		return
	}
	d.save(n)
}

// save writes the tree's header and what it is charged now.
func (d *Document) save(n int) {
	p := d.it.Payload()
	at := value.ChunkHeader
	d.tree.Append(p[at : at : at+tree.HeaderSize])
	value.Recharge(d.it, n-int(value.Charged(p)))
}

// Write makes text, which is compact and none of the document's own, the whole document.
func (d *Document) Write(text []byte) {
	if d.chunked {
		d.cut(0, d.tree.Len(), d.Len())
		d.save(0)
	}
	if len(text) <= MaxPacked {
		d.it.SetEncoding(value.Packed)
		d.chunked, d.text = false, d.it.Resize(len(text))
		copy(d.text, text)
		return
	}
	d.tree, d.last = tree.NewSequence(d.it.Memory()), lookup{}
	pieces := split(text, 0)
	d.tree.Fill(pieces.count, func(int) []byte { return pieces.next() })
	clear(d.it.Resize(value.ChunkHeader + tree.HeaderSize))
	d.it.SetEncoding(value.Chunked)
	d.chunked, d.text = true, nil
	d.save(len(text))
}

// cut takes n elements out, which are charged so many bytes.
func (d *Document) cut(elem, n, charged int) {
	d.last = lookup{}
	if n == 1 {
		d.tree.DeleteRange(elem, 1)
		return
	}
	value.FreeCut(d.it, d.tree.Cut(elem, n, make([]byte, value.ChunkHeader)), charged)
}

// adjust tells the opened containers around a change what it did to their elements and text, and
// the innermost what it did to its parts.
func (d *Document) adjust(in, elements, length, parts int) {
	for ; in >= 0; in = d.around[in].in {
		e := element(d.tree.EditAt(d.around[in].elem))
		e.add(1, parts)
		e.add(5, elements)
		e.add(9, length)
		parts = 0
	}
}

// removeElements takes n neighbours, each with its own elements, out of an opened container.
func (d *Document) removeElements(elem, n, in int) {
	length, all := 0, 0
	for range n {
		e := d.element(elem + all)
		length += e.length()
		all += e.all()
	}
	d.cut(elem, all, length)
	if left := d.element(d.around[in].elem).parts() - n; left > 0 {
		length += n // commas
	} else {
		length += n - 1
	}
	d.adjust(in, -all, -length, -n)
}

// applyOpen makes a change of an opened container.
func (d *Document) applyOpen(c *edit, e element) {
	switch c.what {
	case replace:
		named := append([]byte(nil), e[openHeader:len(e)-1]...)
		d.replaceElements(c.elem, c.in, append(named, c.text...), len(named))
	case remove:
		d.removeElements(c.elem, 1, c.in)
	case insert:
		had, in := e.parts(), d.enter(c.Place)
		elem := c.elem + e.all()
		if c.i < had {
			elem = d.partElement(c.elem, e, c.i).elem
		}
		all := d.insertParts(elem, e.object(), c.text)
		length := len(c.text)
		if had > 0 {
			length++
		}
		d.adjust(in, all, length, c.n)
	case drop:
		in := d.enter(c.Place)
		d.removeElements(d.partElement(c.elem, e, c.i).elem, c.n, in)
	}
}

// insertParts inserts the elements of parts that are joined by commas.
func (d *Document) insertParts(elem int, object bool, text []byte) (all int) {
	for at := 0; at < len(text); {
		from := at
		if object {
			from = skipString(text, at) + 1
		}
		end := skip(text, from)
		all += d.insertElements(elem+all, text[at:end], from-at)
		at = end + 1
	}
	return all
}

// replaceElements replaces a value in an opened container by text, which has its name before it.
func (d *Document) replaceElements(elem, in int, text []byte, from int) {
	old := d.element(elem)
	all, length := old.all(), old.length()
	d.cut(elem, all, length)
	d.adjust(in, d.insertElements(elem, text, from)-all, len(text)-length, 0)
}

// insertElements inserts the elements of a value, which begins at from in the text, and returns
// how many they are.
func (d *Document) insertElements(elem int, text []byte, from int) int {
	parts := split(text, from)
	d.last = lookup{}
	for i := range parts.count {
		d.tree.InsertAt(elem+i, parts.next())
	}
	return parts.count
}

// applyText makes changes within the text of one element.
func (d *Document) applyText(elem, in int, e element, edits []edit) {
	text := patch(e, edits)
	if !d.chunked {
		d.Write(text)
		return
	}
	from := 0
	if in >= 0 && d.element(d.around[in].elem).object() {
		from = skipString(text, 0) + 1
	}
	if len(text)-from <= maxLeaf || text[from] != '{' && text[from] != '[' {
		was := len(e)
		d.tree.SetAt(elem, text)
		d.last = lookup{}
		d.adjust(in, 0, len(text)-was, 0)
		return
	}
	d.replaceElements(elem, in, text, from)
}

// cut is a change of a text: the bytes [from, to) become with.
type cut struct {
	from, to int
	with     []byte
	part     bool // it takes a part out of a container
}

// cuts appends what a change does to the text of the element.
func (c *edit) cuts(e element, all []cut) []cut {
	switch c.what {
	case replace:
		return append(all, cut{c.from, c.end(e), c.text, false})
	case remove:
		return append(all, cut{c.at, c.end(e), nil, true})
	}
	w := walkText(e, c.Place)
	for range c.i {
		w.next()
	}
	if c.what == drop {
		for range c.n {
			all = append(all, cut{w.at, w.end(), nil, true})
			w.next()
		}
		return all
	}
	if w.more() {
		return append(all, cut{w.at, w.at, append(bytes.Clone(c.text), ','), false})
	}
	return append(all, cut{w.at, w.at, c.text, false})
}

// patch returns the text of an element with its changes.
func patch(e element, edits []edit) []byte {
	var all []cut
	grown := len(e)
	for i := range edits {
		all = edits[i].cuts(e, all)
		grown += len(edits[i].text) + 1
	}
	slices.SortStableFunc(all, func(a, b cut) int { return cmp.Compare(a.from, b.from) })
	out := make([]byte, 0, grown)
	at := 0
	for i := range all {
		c := &all[i]
		if c.from < at {
			continue // within what is gone
		}
		out = append(out, e[at:c.from]...)
		if last := out[max(len(out)-1, 0):]; c.from == c.to && len(last) > 0 && last[0] != '[' && last[0] != '{' && last[0] != ',' {
			out = append(out, ',') // it comes behind the last part
		}
		out = append(out, c.with...)
		at = c.to
		if !c.part {
			continue
		}
		if e[at] == ',' {
			at++ // what stands before the part now stands before the next
		} else if last := len(out) - 1; out[last] == ',' {
			out = out[:last]
		}
	}
	return append(out, e[at:]...)
}

// piece is an element to be: a part of a text.
type piece struct {
	at, to       int
	open         bool
	run          bool // several adjacent parts of one container, none of them open
	parts, below int
	size         int
}

// element returns the bytes of the element, which may lie in room until the next call.
func (p *piece) element(text []byte, room *[]byte) []byte {
	if !p.open {
		return text[p.at:p.to]
	}
	b := append((*room)[:0], openMark)
	b = binary.LittleEndian.AppendUint32(b, uint32(p.parts))
	b = binary.LittleEndian.AppendUint32(b, uint32(p.below))
	b = binary.LittleEndian.AppendUint32(b, uint32(p.size))
	*room = append(b, text[p.at:p.to]...)
	return *room
}

// division is a text divided into elements.
type division struct {
	text   []byte
	pieces []piece
	count  int // elements
	room   []byte
}

// next returns the next element, which is valid until the following call.
func (d *division) next() []byte {
	p := &d.pieces[0]
	if p.run {
		end := skip(d.text, p.at)
		if d.text[end] == ':' {
			end = skip(d.text, end+1)
		}
		if at := p.at; end < p.to {
			p.at = end + 1
			return d.text[at:end]
		}
	}
	d.pieces = d.pieces[1:]
	return p.element(d.text, &d.room)
}

// maxSinglePieces is the number of pieces from which adjacent ones are joined into runs. A run is
// scanned twice, but a piece for each element can take twenty times the memory of the text.
const maxSinglePieces = 4096

// appendLeaf appends an element that is not open.
func appendLeaf(pieces []piece, at, to int) []piece {
	if len(pieces) >= maxSinglePieces {
		if last := &pieces[len(pieces)-1]; !last.open && last.to+1 == at {
			last.to, last.run = to, true
			return pieces
		}
	}
	return append(pieces, piece{at: at, to: to})
}

// split divides the text of a value, which begins at from, into elements.
func split(text []byte, from int) division {
	var pieces []piece
	var stack [MaxDepth + 1]struct {
		piece, from, count int
	}
	depth, at, count := 0, 0, 0
	for i := from; ; {
		count++
		if c := text[i]; c == '{' || c == '[' {
			stack[depth].piece, stack[depth].from, stack[depth].count = len(pieces), i, count
			depth++
			pieces = append(pieces, piece{at: at, to: i + 1, open: true})
			i++
		} else {
			i = skip(text, i)
			pieces = appendLeaf(pieces, at, i)
			if depth > 0 {
				pieces[stack[depth-1].piece].parts++
			}
		}
		for ; depth > 0 && (text[i] == '}' || text[i] == ']'); i++ {
			depth--
			p := &pieces[stack[depth].piece]
			p.size = i + 1 - stack[depth].from
			p.below = count - stack[depth].count
			if p.size <= maxLeaf {
				pieces, count = appendLeaf(pieces[:stack[depth].piece], p.at, i+1), stack[depth].count
			}
			if depth > 0 {
				pieces[stack[depth-1].piece].parts++
			}
		}
		if depth == 0 {
			return division{text: text, pieces: pieces, count: count}
		}
		if text[i] == ',' {
			i++
		}
		at = i
		if text[stack[depth-1].from] == '{' {
			i = skipString(text, i) + 1
		}
	}
}

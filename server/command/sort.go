package command

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/radix"
)

const (
	sortByNotes    = "The keys that the BY and GET options read are not known in advance, because their names depend on the sorted elements"
	sortStoreNotes = "The destination key is the argument after the STORE keyword, so its position varies"
)

var sortCommands = []Command{
	{
		Name: "SORT", Group: "generic", Since: "1.0.0", Complexity: "O(N+M log M) where N is the number of elements to sort and M is the number of elements returned",
		Syntax:  "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE destination]",
		Summary: "Sorts a list, set or sorted set, and returns or stores the result.",
		Flags:   Write | DenyOOM | AtOnce, Categories: sortCategories, Growth: sortGrowth, Run: sortElements, Beyond: sortBeyond, Apart: sortApart,
		Keys: []KeySpec{
			{Flags: RO | Access, Index: 1, Step: 1},
			{Flags: RO | Access, Unknown: true, Notes: sortByNotes},
			{Flags: OW | Update, Unknown: true, At: sortDestination, Notes: sortStoreNotes},
		},
		Notes: []string{"The `ALPHA` option compares bytes and ignores the locale."},
	},
	{
		Name: "SORT_RO", Group: "generic", Since: "7.0.0", Complexity: "O(N+M log M) where N is the number of elements to sort and M is the number of elements returned",
		Syntax:  "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
		Summary: "Sorts the elements of a list, set or sorted set and returns the result.",
		Flags:   Read | AtOnce, Categories: sortCategories, Run: sortElements, Beyond: sortBeyond, Apart: sortApart,
		Keys: []KeySpec{
			{Flags: RO | Access, Index: 1, Step: 1},
			{Flags: RO | Access, Unknown: true, Notes: sortByNotes},
		},
	},
}

const sortCategories = CatSet | CatSortedSet | CatList | CatDangerous

func sortElements(c *Call) {
	q, ok := readSortOptions(c)
	if !ok {
		return
	}
	defer q.release()
	c.Budget.readOnly = q.store == nil
	if !q.gather() {
		return
	}
	if !q.sort() {
		c.Out.Error(ErrSortScores)
		return
	}
	if q.store != nil {
		q.storeResult()
		if q.lenient || q.alpha && q.by != nil { // with ALPHA, Redis leaves equal weights in any order
			c.keepAsRestored(q.store)
		}
		return
	}
	q.reply()
}

// sorting is one run of SORT.
type sorting struct {
	c             *Call
	by            []byte // pattern; nil: the element itself
	get           [][]byte
	store         []byte // nil: reply
	offset, count int64  // count < 0: all
	desc, alpha   bool
	asIs          bool // BY names no key: leave the order

	lenient    bool // a number was empty or began with white space, which Redis 8 rejects
	estimating bool // lookups record no access

	elems []sortable
	order []radix.Entry // the elements of the result
	text  []byte        // of elements and what they are compared by
}

var sortings = sync.Pool{New: func() any { return new(sorting) }}

// release makes small buffers available to the next SORT.
func (q *sorting) release() {
	if cap(q.elems)*sortableSize+cap(q.text) <= coverStep {
		*q = sorting{elems: q.elems[:0], order: q.order[:0], text: q.text[:0]}
		sortings.Put(q)
	}
}

// sortable is an element: where its bytes and its key stand in text.
type sortable struct {
	from, to       int
	keyFrom, keyTo int
}

// keyless reports whether BY found nothing. Such an element sorts first, or as the number 0.
func (e *sortable) keyless() bool { return e.keyFrom < 0 }

func readSortOptions(c *Call) (*sorting, bool) {
	q := sortings.Get().(*sorting)
	q.c, q.count = c, -1
	o := c.options(2)
	for o.next() {
		switch {
		case o.is("ASC"):
			q.desc = false
		case o.is("DESC"):
			q.desc = true
		case o.is("ALPHA"):
			q.alpha = true
		case o.is("LIMIT") && o.pos+2 < len(c.Args):
			q.offset = o.int()
			q.count = o.int()
		case o.is("STORE") && o.more() && c.Cmd.Is(Write):
			q.store = o.arg()
		case o.is("BY") && o.more():
			q.by = o.arg()
			q.asIs = bytes.IndexByte(q.by, '*') < 0
		case o.is("GET") && o.more():
			q.get = append(q.get, o.arg())
		default:
			o.fail(ErrSyntax)
		}
	}
	return q, !o.failed()
}

// gather copies the elements that may be in the result. Not ok: the key holds
// something else, and the error is replied.
func (q *sorting) gather() (ok bool) {
	c := q.c
	v, found := q.find(c.Args[1])
	if !found {
		c.Notify(NotifyKeyMiss, "keymiss", c.Args[1])
		return true
	}
	switch it := c.DB.ItemOf(v); v.Kind() {
	case store.List:
		l := value.OpenList(it, c.settings().list())
		from, to := q.window(l.Len())
		walk := l.Ascend(from)
		if q.asIs && q.desc {
			walk = l.Descend(l.Len() - 1 - from)
		}
		q.take(walk, to-from)
	case store.Set:
		s := value.OpenSet(it, c.settings().set())
		if q.asIs && (q.store != nil || c.Scripted) {
			q.asIs, q.alpha, q.by = false, true, nil // a set has no order of its own to rely on
		}
		from, to := q.window(s.Len())
		q.take(skipping(s.Each, from), to-from)
	case store.ZSet:
		z := value.OpenZSet(it, c.settings().zset())
		q.takeRanked(&z)
	default:
		c.Out.Error(ErrWrongType)
		return false
	}
	return true
}

// window is the range of elements of which the result is made: all if they are
// to be sorted, else what LIMIT says.
func (q *sorting) window(n int) (from, to int) {
	if !q.asIs {
		return 0, n
	}
	return q.limits(n)
}

func (q *sorting) limits(n int) (from, to int) {
	from = int(min(max(q.offset, 0), int64(n)))
	if q.count >= 0 {
		return from, int(min(int64(from)+min(q.count, int64(n)), int64(n)))
	}
	return from, n
}

func (q *sorting) take(elements func(func([]byte) bool), n int) {
	if n == 0 {
		return
	}
	q.c.reserve(n * sortableSize)
	q.growText(elements, n)
	q.elems, q.order = slices.Grow(q.elems, n), slices.Grow(q.order, n)
	elements(func(e []byte) bool {
		at := len(q.text)
		q.keep(e)
		q.order = append(q.order, radix.Entry{Index: len(q.elems)})
		q.elems = append(q.elems, sortable{from: at, to: len(q.text), keyFrom: at, keyTo: len(q.text)})
		return len(q.elems) < n
	})
}

// growText makes room for the first n elements if they are many, because growing in steps leaves twice their size as garbage.
func (q *sorting) growText(elements func(func([]byte) bool), n int) {
	const many = 1024
	if n < many {
		return
	}
	size, left := len(q.text), n
	elements(func(e []byte) bool {
		size, left = size+len(e), left-1
		return left > 0
	})
	if size > cap(q.text) {
		q.c.reserve(size)
		q.text = append(make([]byte, 0, size), q.text...)
	}
}

// sortableSize is the size of a sortable and its radix.Entry in bytes.
const sortableSize = 48

// keep appends b to the text.
func (q *sorting) keep(b []byte) {
	if need := len(q.text) + len(b); need > cap(q.text) {
		size := max(need+need/2, 256)
		q.c.reserve(size - cap(q.text)/2) // the old buffer remains until it is collected
		q.text = append(make([]byte, 0, size), q.text...)
	}
	q.text = append(q.text, b...)
}

// find looks up a key.
func (q *sorting) find(key []byte) (store.Value, bool) {
	if q.estimating {
		return q.c.DB.Peek(key)
	}
	return q.c.DB.Get(key)
}

// skipping leaves out the first n.
func skipping(elements func(func([]byte) bool), n int) func(func([]byte) bool) {
	return func(yield func([]byte) bool) {
		left := n
		elements(func(e []byte) bool {
			left--
			return left >= 0 || yield(e)
		})
	}
}

// takeRanked takes the members of a sorted set, in its order or backwards.
func (q *sorting) takeRanked(z *value.ZSet) {
	from, to := q.window(z.Len())
	walk := z.Ascend(from)
	if q.asIs && q.desc {
		walk = z.Descend(z.Len() - 1 - from)
	}
	q.take(func(yield func([]byte) bool) {
		walk(func(m []byte, _ float64) bool { return yield(m) })
	}, to-from)
}

// sort puts the elements in order and cuts them to LIMIT; false: a key is no number.
func (q *sorting) sort() bool {
	if q.asIs {
		return true
	}
	for i := range q.elems {
		score, ok := q.rate(&q.elems[i])
		if !ok {
			return false
		}
		q.setKey(i, radix.FloatKey(score))
	}
	if q.alpha {
		q.setAlphaKeys()
	}
	tie := func(i, j int) int { // equal elements keep their order
		a, b := &q.elems[i], &q.elems[j]
		return cmp.Or(q.compare(a, b), cmp.Compare(a.from, b.from))
	}
	if q.alpha && q.by != nil && slices.ContainsFunc(q.elems, func(e sortable) bool { return e.from == e.to }) {
		// An empty element can tie with its successor. Their order then depends on the algorithm,
		// which must be the same on replicas of every release.
		slices.SortFunc(q.order, func(a, b radix.Entry) int { return tie(a.Index, b.Index) })
	} else {
		radix.Sort(q.order, tie)
	}
	from, to := q.limits(len(q.order))
	q.order = append(q.order[:0], q.order[from:to]...)
	return true
}

func (q *sorting) setKey(i int, key uint64) {
	if q.desc {
		key = ^key
	}
	q.order[i].Key = key
}

// setAlphaKeys uses the eight bytes after the common prefix of all compared strings as radix keys.
func (q *sorting) setAlphaKeys() {
	var common []byte
	for i := range q.elems {
		text := q.keyText(&q.elems[i])
		if i == 0 {
			common = text
		}
		n := 0
		for n < len(common) && n < len(text) && common[n] == text[n] {
			n++
		}
		common = common[:n]
	}
	for i := range q.elems {
		var head [8]byte
		copy(head[:], q.keyText(&q.elems[i])[len(common):])
		q.setKey(i, binary.BigEndian.Uint64(head[:]))
	}
}

func (q *sorting) keyText(e *sortable) []byte {
	if e.keyless() {
		return nil
	}
	return q.text[e.keyFrom:e.keyTo]
}

// rate finds what an element is compared by.
func (q *sorting) rate(e *sortable) (score float64, ok bool) {
	key := q.text[e.from:e.to]
	if q.by != nil {
		v, found := q.lookup(q.by, key)
		if !found {
			e.keyFrom = -1
			return 0, true
		}
		key = v
	}
	if !q.alpha {
		q.lenient = q.lenient || len(key) == 0 || key[0] <= ' '
		return sortScore(key)
	}
	if q.by != nil {
		e.keyFrom = len(q.text)
		q.keep(key)
		e.keyTo = len(q.text)
	}
	return 0, true
}

// sortScore reads a number as C's strtod does: blanks may stand before it, and
// nothing at all is 0.
func sortScore(b []byte) (float64, bool) {
	if n, ok := smallInt(b); ok {
		return float64(n), true
	}
	text := strings.TrimLeft(string(b), " \t\n\v\f\r")
	if text == "" {
		return 0, len(b) == 0
	}
	if strings.Contains(text, "_") {
		return 0, false
	}
	digits := strings.TrimLeft(text, "+-")
	if strings.HasPrefix(digits, "0x") || strings.HasPrefix(digits, "0X") {
		if !strings.ContainsAny(digits, "pP") {
			text += "p0"
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil && !math.IsNaN(f)
}

// compare orders two elements with equal scores.
func (q *sorting) compare(a, b *sortable) int {
	n := 0
	switch {
	case !q.alpha:
		n = bytes.Compare(q.text[a.from:a.to], q.text[b.from:b.to])
	case a.keyless() || b.keyless():
		n = cmp.Compare(truthOf(b.keyless()), truthOf(a.keyless()))
	default:
		n = bytes.Compare(q.text[a.keyFrom:a.keyTo], q.text[b.keyFrom:b.keyTo])
	}
	if q.desc {
		return -n
	}
	return n
}

func truthOf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// lookup returns what a pattern names for an element: the element itself for "#",
// else the string at the key that has the element in place of the first *, or the
// field of the hash there. It ends at the next lookup.
func (q *sorting) lookup(pattern, element []byte) ([]byte, bool) {
	if string(pattern) == "#" {
		return element, true
	}
	key, field := patternKey(pattern, element)
	if key == nil {
		return nil, false
	}
	if len(field) > 0 {
		return q.lookupField(key, field)
	}
	v, found := q.find(key)
	if !found || v.Kind() != store.String {
		return nil, false
	}
	return v.Bytes(), true
}

func (q *sorting) lookupField(key, field []byte) ([]byte, bool) {
	v, found := q.find(key)
	if !found || v.Kind() != store.Hash {
		return nil, false
	}
	f, ok := q.c.openHash(key, q.c.DB.ItemOf(v), true).get(field)
	return f.Value, ok
}

// results yields what the result consists of; found is false for a null.
func (q *sorting) results(yield func(v []byte, found bool)) {
	for _, o := range q.order {
		e := &q.elems[o.Index]
		element := q.text[e.from:e.to]
		if q.get == nil {
			yield(element, true)
		}
		for _, pattern := range q.get {
			yield(q.lookup(pattern, element))
		}
	}
}

// size is the number of results.
func (q *sorting) size() int { return len(q.order) * max(len(q.get), 1) }

func (q *sorting) reply() {
	q.c.Out.Array(q.size())
	q.results(func(v []byte, found bool) {
		if !found {
			q.c.reserve(len("$-1\r\n")) // the reply meter sees only strings
			q.c.Out.Null()
			return
		}
		q.c.Out.Bulk(v)
	})
}

// storeResult stores the result as a list, in which a null is an empty string.
func (q *sorting) storeResult() {
	c := q.c
	n := q.size()
	c.Out.Int(int64(n))
	if n == 0 {
		if c.DB.Delete(q.store) {
			c.Notify(NotifyGeneric, "del", q.store)
		}
		return
	}
	it := c.DB.Scratch(q.store, store.List, store.ListPack)
	own := *it // lookups may use up the view's items
	var l value.ListBuilder
	l.Begin(&own, c.settings().list())
	q.results(func(v []byte, _ bool) { l.Add(v) })
	l.Flush()
	c.replaces(q.store, store.List)
	c.DB.Adopt(q.store, &own)
	c.Notify(NotifyList, "sortstore", q.store)
}

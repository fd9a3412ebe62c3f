package command

import (
	"bytes"
	"math"
	"slices"

	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/json"
)

// The implementations of Command.Growth. For invalid arguments they return 0, so that the handler
// reports the error.

// smallValue is the size below which a result is not worth estimating.
const smallValue = 16 << 10

// tinyValue is the size below which even the sum of many results is not worth estimating.
const tinyValue = 1 << 10

// sizeOf returns the size of a key, or 0 if it does not exist.
func (c *Call) sizeOf(key []byte) int64 {
	if v, found := c.DB.Peek(key); found {
		return v.Size()
	}
	return 0
}

// sizeOfSource is sizeOf for a key that determines the size of the result.
func (c *Call) sizeOfSource(key []byte) int64 {
	size := c.sizeOf(key)
	c.Budget.missing = c.Budget.missing || size == 0
	return size
}

// peekSource opens a collection of the given kind without recording an access.
func (c *Call) peekSource(key []byte, kind store.Kind) (it *store.Item, size int64) {
	v, found := c.DB.Peek(key)
	if !found || v.Kind() != kind {
		c.Budget.missing = true
		return nil, 0
	}
	return c.DB.ItemOf(v), v.Size()
}

// stringGrowth returns the growth of the first key if its string is extended to size bytes.
func (c *Call) stringGrowth(size int64) int64 {
	if size < tinyValue || size < smallValue && !c.Budget.forecast || size > c.settings().MaxString {
		return 0
	}
	v, found := c.DB.Peek(c.Args[1])
	if found && v.Kind() != store.String {
		c.Budget.missing = size >= smallValue
		return 0
	}
	return size - int64(lenOf(v, found))
}

// appendGrowth is 0 unless the string outgrows the node, because the argument is charged already.
func appendGrowth(c *Call) int64 {
	n := int64(len(c.Args[2]))
	if c.sizeOf(c.Args[1])+n <= reserve.LargestValue.Of(c.Budget.Node.MaxMemory()) {
		return 0
	}
	return n
}

func setRangeGrowth(c *Call) int64 {
	offset, ok := ParseInt(c.Args[2])
	if !ok || offset < 0 || len(c.Args[3]) == 0 {
		return 0
	}
	return c.stringGrowth(offset + int64(len(c.Args[3])))
}

func setBitGrowth(c *Call) int64 {
	offset, _ := c.bitOffset(c.Args[2], 0)
	if bit, ok := ParseInt(c.Args[3]); !ok || bit&^1 != 0 {
		return 0
	}
	return c.stringGrowth(int64(offset/8) + 1)
}

func bitfieldGrowth(c *Call) int64 {
	_, size, _ := c.fieldOps()
	return c.stringGrowth(min(int64(size), c.settings().MaxString))
}

func bitOpGrowth(c *Call) (size int64) {
	if _, ok := parseBitOperation(c.Args[1]); !ok {
		return 0
	}
	for _, key := range c.Args[3:] {
		if v, found := c.DB.Peek(key); found && v.Kind() != store.String {
			return 0
		}
		size = max(size, c.sizeOfSource(key))
	}
	return size - c.sizeOf(c.Args[2])
}

func copyGrowth(c *Call) int64 {
	to, replace, ok := readCopyOptions(c)
	if !ok {
		return 0
	}
	size := c.sizeOfSource(c.Args[1])
	switch old, taken := to.Peek(c.Args[2]); {
	case !taken:
		return size
	case replace:
		return size - old.Size()
	}
	return 0
}

// restoreGrowth counts the bytes that decompression adds to the payload.
func restoreGrowth(c *Call) int64 {
	r, ok := readRestoreOptions(c)
	old := c.sizeOf(c.Args[1])
	if !ok || old > 0 && !r.replace {
		return 0
	}
	p, err := rdb.Open(c.Args[3])
	if err != nil {
		return 0
	}
	limit := c.Budget.Limit(1)
	size, complete := p.Expansion(int(min(limit, math.MaxInt)))
	if !complete {
		panic(overBudget{ErrWorkingMemory(limit)})
	}
	return size - old
}

// bloomGrowth estimates the blocks that BF.MADD and BF.INSERT allocate.
func bloomGrowth(c *Call) int64 {
	items := c.argc() - 2
	if items*value.BloomBlockSize < largeWrite {
		return 0
	}
	if it, _ := c.peekSource(c.Args[1], store.Bloom); it != nil {
		b := value.OpenBloom(it)
		return b.Growth(items)
	}
	if c.Cmd.Name != "BF.INSERT" {
		return 0
	}
	with, create, _, ok := readBloomInsert(c)
	if !ok || !create {
		return 0
	}
	return with.Growth(items)
}

// jsonGrowth is for commands of the form "key path value...".
func jsonGrowth(c *Call) int64 {
	if c.argc() < 4 {
		return 0
	}
	size := 0
	for _, a := range c.Args[3:] {
		size += len(a)
	}
	return c.jsonGrowthAt(c.Args[1], c.Args[2], size, c.Cmd.Name == "JSON.SET")
}

// jsonEditGrowth is for commands of the form "key [path ...]" that need only temporary memory.
func jsonEditGrowth(c *Call) int64 {
	if c.argc() < 3 {
		return 0
	}
	return c.jsonGrowthAt(c.Args[1], c.Args[2], 0, false)
}

func jsonMSetGrowth(c *Call) (size int64) {
	for i := 1; i+2 < c.argc(); i += 3 {
		size += c.jsonGrowthAt(c.Args[i], c.Args[i+1], len(c.Args[i+2]), true)
	}
	return size
}

// perJSONChange is the temporary memory of one changed place of a document.
const perJSONChange = 256

// jsonGrowthAt returns the growth of a document if size bytes are written to every match of a path.
func (c *Call) jsonGrowthAt(key, pathText []byte, size int, replaces bool) (growth int64) {
	if !bytes.ContainsAny(pathText, "*[") && !bytes.Contains(pathText, []byte("..")) {
		return 0 // a single match, whatever the document
	}
	path, err := json.ParsePath(pathText)
	if err != nil || path.Definite() {
		return 0
	}
	it, _ := c.peekSource(key, store.JSON)
	c.Budget.missing = true // any earlier write can multiply the matches
	if it == nil {
		return 0
	}
	c.json.Open(it)
	_ = c.json.Visit(path, func(p json.Place) bool { // the handler reports the error
		c.foresee(perJSONChange)
		if growth += int64(size); replaces {
			growth -= int64(c.json.Length(p))
		}
		return true
	})
	if growth > c.settings().MaxString && replaces {
		return 0
	}
	c.countTemporary(int(max(growth, 0))) // the new text is built before it is stored
	return growth
}

func setStoreGrowth(op zsetOp) func(*Call) int64 {
	return func(c *Call) int64 { return c.combinedSize(op, c.Args[2:]) - c.sizeOf(c.Args[1]) }
}

func zsetStoreGrowth(op zsetOp) func(*Call) int64 {
	return func(c *Call) int64 {
		q, ok := c.readZSetQuery(2, op, false)
		if !ok {
			return 0
		}
		return c.combinedSize(op, q.keys) - c.sizeOf(c.Args[1])
	}
}

// combinedSize estimates the size of a union, intersection or difference by sampling members.
func (c *Call) combinedSize(op zsetOp, keys [][]byte) (size int64) {
	var total int64
	for _, key := range keys {
		total += c.sizeOfSource(key)
	}
	if total < smallValue {
		return 0
	}
	sources := make([]*zsource, len(keys))
	for i, key := range keys {
		sources[i] = new(zsource)
		if v, found := c.DB.Peek(key); found && (v.Kind() == store.Set || v.Kind() == store.ZSet) {
			sources[i].open(c, v)
			if v.Kind() == store.Set && c.Cmd.Group == "sorted-set" { // it stores each member and score up to twice
				sources[i].size = 2 * (v.Size() + 8*int64(sources[i].len()))
			}
		} else if found {
			return 0
		}
	}
	switch op {
	case zsetInter:
		sortBySize(sources)
		return sources[0].sizeWhere(sources[1:], true)
	case zsetDiff:
		return sources[0].sizeWhere(sources[1:], false)
	}
	if len(sources) > maxSampledSources {
		return c.sizeOfKeys() - c.sizeOf(c.Args[1]) // assume that they are disjoint
	}
	for i, s := range sources {
		size += s.sizeWhere(sources[:i], false)
	}
	return size
}

const (
	// maxSampledSources limits the sampling of a union, which is quadratic in its sources.
	maxSampledSources = 256
	// A source is sampled at every sampleStep-th member, and at about maxSamples members at most.
	sampleStep = 16
	maxSamples = 128
)

// sizeWhere estimates the size of the members that are in all of others (present) or in none.
func (s *zsource) sizeWhere(others []*zsource, present bool) int64 {
	var sampled, kept int64
	for i, step := 0, max(s.len()/maxSamples, sampleStep)|1; i < s.len(); i += step {
		var m []byte
		if s.zset != nil {
			m, _ = s.zset.At(i)
		} else {
			m = s.set.At(i)
		}
		sampled++
		if !slices.ContainsFunc(others, func(o *zsource) bool { _, has := o.score(m); return has != present }) {
			kept++
		}
	}
	return s.size * kept / max(sampled, 1)
}

func zrangeStoreGrowth(c *Call) int64 {
	var q rangeQuery
	it, size := c.peekSource(c.Args[2], store.ZSet)
	if size < smallValue || !q.read(c, 2, false, true) {
		return 0
	}
	s := c.openZSet(c.Args[2], it, true)
	_, n := q.window(s)
	return size/int64(s.Len())*int64(n) - c.sizeOf(c.Args[1])
}

// geoGrowth runs the search of a command that may store its result, without storing it.
func geoGrowth(source int) func(*Call) int64 {
	return func(c *Call) int64 {
		if len(c.Cmd.KeysOf(c.Args, nil)) < 2 || c.sizeOfSource(c.Args[source]) < largeWrite {
			return 0
		}
		var growth int64
		c.geoEstimate = &growth
		defer func() { c.geoEstimate = nil }()
		c.Cmd.Run(c)
		return growth
	}
}

// sortGrowth runs SORT up to the point where it would store its result.
func sortGrowth(c *Call) (size int64) {
	q, ok := readSortOptions(c)
	defer q.release()
	if !ok || q.store == nil || q.get == nil && c.sizeOfSource(c.Args[1]) < largeWrite {
		return 0
	}
	q.estimating = true
	if !q.gather() || (q.offset > 0 || q.count >= 0) && !q.sort() {
		return 0
	}
	const perElement = 2
	if size = int64(q.size()) * perElement; size < c.Budget.Node.MaxMemory() {
		q.results(func(v []byte, _ bool) { size += int64(len(v)) })
	}
	return size - c.sizeOf(q.store)
}

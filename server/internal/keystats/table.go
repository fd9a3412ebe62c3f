package keystats

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/keyname"
)

const (
	rowsPerDepth  = 256 // detected prefixes that a table keeps at each depth
	admitEvery    = 31  // see ofKey
	admitSize     = 64 << 10
	prefixesShown = 32    // detected prefixes of a database in a report
	dominantShare = 0.9   // of all keys; such a prefix is split into the prefixes below it
	minSplitShare = 0.01  // weight that a prefix needs to be split from its parent
	minShownShare = 0.001 // weight that a prefix needs if there are too many to show
)

type row struct {
	activity.PrefixStats
	unread idSample
}

func (r *row) add(o *activity.PrefixStats) {
	r.Keys += o.Keys
	r.Bytes += o.Bytes
	r.Protected += o.Protected
	r.RecordBytes += o.RecordBytes
	r.ValueBytes += o.ValueBytes
	r.NoTTL += o.NoTTL
	r.NeverRead += o.NeverRead
	r.Hits += o.Hits
	r.Misses += o.Misses
	r.Quota += o.Quota
	r.Evicted += o.Evicted
	r.Expired += o.Expired
	r.Refused += o.Refused
	r.Policy = cmp.Or(r.Policy, o.Policy)
}

// weight returns the largest of the row's shares of keys, bytes, reads and removals.
func (r *row) weight(total *row) float64 {
	return max(float64(r.Keys)/float64(max(total.Keys, 1)), float64(r.Bytes)/float64(max(total.Bytes, 1)),
		(r.Hits+r.Misses)/max(total.Hits+total.Misses, 1), float64(r.Evicted+r.Expired)/float64(max(total.Evicted+total.Expired, 1)))
}

// table holds statistics for a limited number of prefixes. When a depth is full, its lighter half is folded
// into the parents, so the totals stay exact. Prefixes with a rule are never folded.
type table struct {
	rows      map[string]*row
	atDepth   [maxDepth + 1]int // rows without a rule
	newcomers [maxDepth + 1]int
	free      []*row
	masked    [maxPrefixLen + 1]byte // buffer for prefixOf
}

// ofKey returns the row in which a key of some size counts. It is valid until the next row is added.
//
// Keys such as "user:alice:name" each have their own prefix, and a row for each would slow a scan down
// severalfold. A depth that is half full therefore admits only some newcomers. A common prefix soon gets in.
func (t *table) ofKey(key []byte, size int64) *row {
	for prefix := prefixOf(t.masked[:], key); ; prefix = parentOf(prefix) {
		if r := t.rows[string(prefix)]; r != nil {
			return r
		}
		depth := depthOf(prefix)
		if t.newcomers[depth]++; t.atDepth[depth] < rowsPerDepth/2 || t.newcomers[depth]%admitEvery == 0 || size >= admitSize {
			return t.insert(string(prefix))
		}
	}
}

func (t *table) row(prefix string, rule bool) *row {
	r := t.rows[prefix]
	if r == nil {
		r = t.insert(prefix)
	}
	if rule && !r.Rule {
		r.Rule = true
		t.atDepth[depthOf(prefix)]--
	}
	return r
}

func (t *table) insert(prefix string) (r *row) {
	depth := depthOf(prefix)
	if t.atDepth[depth] >= rowsPerDepth {
		for _, light := range t.ranked(depth, depth)[rowsPerDepth/2:] {
			t.fold(light)
		}
	}
	if n := len(t.free); n > 0 {
		r, t.free = t.free[n-1], t.free[:n-1]
	} else {
		r = new(row)
	}
	r.Prefix, t.rows[prefix] = prefix, r
	t.atDepth[depth]++
	return r
}

func (t *table) remove(r *row) {
	delete(t.rows, r.Prefix)
	t.atDepth[depthOf(r.Prefix)]--
	*r = row{}
	t.free = append(t.free, r)
}

// fold moves a row's statistics to its parent.
func (t *table) fold(r *row) {
	parent := t.row(parentOf(r.Prefix), false)
	parent.add(&r.PrefixStats)
	parent.unread.merge(&r.unread, t.sampleLimit())
	t.remove(r)
}

func (t *table) total() *row {
	sum := new(row)
	for _, r := range t.rows { // order: a sum
		if !r.Rule {
			sum.add(&r.PrefixStats)
		}
	}
	return sum
}

// ranked returns the detected prefixes in a range of depths, heaviest first.
func (t *table) ranked(from, to int) []*row {
	list := make([]*row, 0, len(t.rows))
	for _, r := range t.rows { // order: sorted below
		if depth := depthOf(r.Prefix); !r.Rule && from <= depth && depth <= to {
			list = append(list, r)
		}
	}
	total := t.total()
	slices.SortFunc(list, func(a, b *row) int {
		return cmp.Or(cmp.Compare(b.weight(total), a.weight(total)), cmp.Compare(a.Prefix, b.Prefix))
	})
	return list
}

// summarize folds the table into the prefixes that a report shows.
func (t *table) summarize() {
	total, below := t.total(), map[string]int64{}
	for _, r := range t.ranked(1, maxDepth) {
		for p := r.Prefix; p != ""; p = parentOf(p) {
			below[p] += r.Keys
		}
	}
	dominant := func(prefix string) bool { return float64(below[prefix]) > dominantShare*float64(total.Keys) }
	for depth := maxDepth; depth > 1; depth-- {
		for _, r := range t.ranked(depth, depth) {
			parent := parentOf(r.Prefix)
			split := dominant(parent) || keyname.LeadLen(parent) == len(parent)
			if endsWithVersion([]byte(r.Prefix)) { // the number is an ID unless nearly all keys share it
				split = dominant(r.Prefix)
			}
			if !split || r.Keys+r.Evicted+r.Expired == 1 || r.weight(total) < minSplitShare {
				t.fold(r)
			}
		}
	}
	list := t.ranked(1, maxDepth)
	if len(list) <= prefixesShown {
		return
	}
	for i, r := range list {
		if i >= prefixesShown || r.weight(total) < minShownShare {
			t.ancestor(r.Prefix).add(&r.PrefixStats)
			t.remove(r)
		}
	}
}

// ancestor returns the closest existing row above a prefix, or the row of all other keys.
func (t *table) ancestor(prefix string) *row {
	for prefix = parentOf(prefix); prefix != "" && t.rows[prefix] == nil; {
		prefix = parentOf(prefix)
	}
	return t.row(prefix, false)
}

// tables has the table of each database, and that of the prefixes with a rule under activity.AllDatabases.
type tables map[int]*table

func (ts *tables) in(db int) *table {
	t := (*ts)[db]
	if t == nil {
		if *ts == nil {
			*ts = tables{}
		}
		t = &table{rows: map[string]*row{}}
		(*ts)[db] = t
	}
	return t
}

func (ts *tables) rule(prefix string) *row { return ts.in(activity.AllDatabases).row(prefix, true) }

// list returns all rows by size, with the rows of all other keys last.
func (ts *tables) list() []activity.PrefixStats {
	list := []activity.PrefixStats{}
	for db, t := range *ts { // order: sorted below
		for _, r := range t.rows { // order: sorted below
			list = append(list, r.PrefixStats)
			list[len(list)-1].DB = db
		}
	}
	slices.SortFunc(list, func(a, b activity.PrefixStats) int {
		named := cmp.Compare(min(len(b.Prefix), 1), min(len(a.Prefix), 1))
		return cmp.Or(named, cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.DB, b.DB))
	})
	return list
}

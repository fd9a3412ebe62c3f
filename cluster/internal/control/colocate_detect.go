package control

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file chooses the prefixes to colocate. See "Policy" in cluster/SPLIT.md.

const (
	// A prefix is the bulk of the data if it holds more than 1/bulkShare of at least SubstantialBytes.
	bulkShare = 4
	// All colocated keys together may hold 1/totalShare of a dataset of any size, because a small one will grow.
	totalShare = 2
	// namespaceBytes is the size from which a wide prefix can be recognized as the namespace of unrelated keys.
	namespaceBytes = 1 << 20
	// minOpenPrefix is the length below which a rule without a final separator is likely to match other words.
	// The rule for the tag {c} would match "cache:".
	minOpenPrefix = 3
	// maxStrayKeys is how many unrelated keys, such as "config", the rule for a short name may take along.
	maxStrayKeys = 9
)

// SkippedPrefix is a prefix that transactions use, but that is not proposed.
type SkippedPrefix struct {
	Prefix string `json:"prefix"` // empty for keys without a common prefix
	Why    string `json:"why"`
	Busy   bool   `json:"busy"` // its transactions prevent an automatic split
}

// prefixChooser selects rules from a history.
type prefixChooser struct {
	history meta.History
	present *layout.Rules
	dataset int64 // bytes
	budget  int64 // bytes that may still move
	measure func(*layout.Rules) (map[string]replicas.KeySize, error)

	namespaces []string // the prefixes that have an eviction rule, although they may have no keys yet

	colocated int64 // bytes under the present and the chosen rules

	chosen  []string
	skipped []SkippedPrefix
}

// choose prefers wide prefixes, which also cover the keys that the samples have missed.
func (c *prefixChooser) choose() error {
	var short, narrow, wide []string
	used := slices.Concat(slices.Collect(maps.Keys(c.history.Used)), slices.Collect(maps.Keys(c.history.Busy)))
	slices.Sort(used)
	for _, prefix := range slices.Compact(used) {
		switch {
		case prefix == "" || c.present.Match([]byte(prefix)):
		case isTooShort(prefix): // as a candidate, it would hide the longer prefixes that begin with it
			short = append(short, prefix)
		default:
			narrow, wide = append(narrow, prefix), append(wide, layout.WidePrefix(prefix))
		}
	}
	if c.history.Used[""]+c.history.Busy[""] > 0 && !slices.Contains(c.present.Words(), "*") {
		c.skipped = append(c.skipped, SkippedPrefix{Why: "they are in a cache database, or have no common prefix", Busy: c.history.Busy[""] > 0})
	}
	defer c.skipBursts()
	if len(wide)+len(short) == 0 {
		return nil
	}
	if err := c.measurePresent(); err != nil {
		return err
	}
	wide, wideSizes, err := c.bySize(wide)
	if err != nil {
		return err
	}
	narrow, narrowSizes, err := c.bySize(slices.DeleteFunc(narrow, func(p string) bool { return slices.Contains(wide, p) }))
	if err != nil {
		return err
	}
	for _, prefix := range wide {
		parts := slices.DeleteFunc(slices.Clone(narrow), func(p string) bool { return !strings.HasPrefix(p, prefix) })
		c.chooseWithin(prefix, wideSizes[prefix], parts, narrowSizes)
	}
	if err := c.chooseIndexes(); err != nil {
		return err
	}
	err = c.chooseShort(short)
	slices.Sort(c.chosen)
	return err
}

func isTooShort(prefix string) bool { return len(prefix) < minOpenPrefix && layout.EndsInWord(prefix) }

// chooseShort adds the short names that match no other group of keys. They are usually hash tags that transactions
// combine. If a busy one is skipped, rules for the others would not help, so they are skipped too.
func (c *prefixChooser) chooseShort(names []string) error {
	sizes, clashes := map[string]replicas.KeySize{}, map[string]bool{}
	for length := minOpenPrefix - 1; length > 0; length-- {
		same := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return len(name) != length })
		own := slices.Concat(c.chosen, slices.DeleteFunc(slices.Clone(names), func(name string) bool { return len(name) <= length }))
		measured, err := c.measureWithout(same, own)
		if err != nil {
			return err
		}
		for _, name := range same {
			isForeign := func(prefix string) bool { return extends(prefix, name) && !startsWithAny(prefix, own) }
			sizes[name] = measured[name]
			clashes[name] = measured[name].Unrelated > maxStrayKeys || slices.ContainsFunc(c.namespaces, isForeign)
		}
	}

	useless := slices.ContainsFunc(names, func(name string) bool { return clashes[name] && c.history.Busy[name] > 0 })
	for _, name := range names {
		coversClash := slices.ContainsFunc(names, func(other string) bool { return clashes[other] && strings.HasPrefix(other, name) })
		if useless || coversClash {
			why := "rules for such short names would also match unrelated keys"
			c.skipped = append(c.skipped, SkippedPrefix{Prefix: name, Why: why, Busy: c.history.Busy[name] > 0})
		} else {
			c.decide(name, sizes[name])
		}
	}
	return nil
}

// measureWithout measures names, apart from the keys that begin with one of the longer prefixes.
func (c *prefixChooser) measureWithout(names, longer []string) (map[string]replicas.KeySize, error) {
	words := slices.Clone(names)
	for _, prefix := range longer {
		if startsWithAny(prefix, names) {
			words = append(words, "!"+prefix)
		}
	}
	_, sizes, err := c.bySize(words)
	return sizes, err
}

func extends(prefix, name string) bool { return prefix != name && strings.HasPrefix(prefix, name) }

func startsWithAny(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// skipBursts reports the busy prefixes that were not considered, in case they are more than a bulk load.
func (c *prefixChooser) skipBursts() {
	for _, prefix := range slices.Sorted(maps.Keys(c.history.Bursts)) {
		covers := func(other string) bool { return other != "" && strings.HasPrefix(prefix, other) }
		listed := slices.ContainsFunc(c.chosen, covers) || slices.ContainsFunc(c.skipped, func(x SkippedPrefix) bool { return covers(x.Prefix) })
		if prefix != "" && !listed && !c.present.Match([]byte(prefix)) {
			c.skipped = append(c.skipped, SkippedPrefix{Prefix: prefix, Why: "they have only been used in a burst"})
		}
	}
}

// measurePresent sets colocated to the size of the keys that the present rules match.
func (c *prefixChooser) measurePresent() error {
	if c.present == nil {
		return nil
	}
	_, others, err := c.bySize([]string{"*"})
	c.colocated = max(c.dataset-others["*"].Bytes, 0)
	return err
}

// chooseIndexes adds the plural of a chosen prefix if it matches a single key. Sidekiq and Resque update "queues" in
// the pipeline that pushes to "queue:NAME", which is not a transaction but would need a second commit.
func (c *prefixChooser) chooseIndexes() error {
	var plurals []string
	for _, prefix := range c.chosen {
		if name, ok := strings.CutSuffix(prefix, ":"); ok && !isTooShort(name+"s") && !slices.Contains(c.chosen, name+"s") {
			plurals = append(plurals, name+"s")
		}
	}
	plurals, sizes, err := c.bySize(plurals)
	for _, plural := range plurals {
		if size := sizes[plural]; size.Keys == 1 && c.objection(plural, size) == "" {
			c.decide(plural, size)
		}
	}
	return err
}

// chooseWithin decides between a wide prefix and its narrow parts.
func (c *prefixChooser) chooseWithin(wide string, size replicas.KeySize, parts []string, sizes map[string]replicas.KeySize) {
	unrelated := size.Bytes
	for _, part := range parts {
		unrelated -= sizes[part].Bytes
	}
	used, why := c.history.Used[wide] > 0, c.objection(wide, size)
	namespace := !used && unrelated > max(size.Bytes/2, c.dataset/bulkShare, namespaceBytes)
	if why == "" && !namespace || c.history.Busy[wide] > 0 {
		c.decide(wide, size)
		return
	}
	if used {
		c.skipped = append(c.skipped, SkippedPrefix{Prefix: wide, Why: why})
	}
	for _, part := range parts {
		c.decide(part, sizes[part])
	}
}

func (c *prefixChooser) decide(prefix string, size replicas.KeySize) {
	if why := c.objection(prefix, size); why != "" {
		c.skipped = append(c.skipped, SkippedPrefix{prefix, why, anyWithin(c.history.Busy, prefix)})
		return
	}
	c.chosen, c.budget, c.colocated = append(c.chosen, prefix), c.budget-size.Bytes, c.colocated+size.Bytes
}

// objection returns the reason not to colocate a prefix, or "".
func (c *prefixChooser) objection(prefix string, size replicas.KeySize) string {
	bytes := size.Bytes
	excepted := slices.ContainsFunc(c.present.Words(), func(rule string) bool {
		return strings.HasPrefix("!"+prefix, rule) || strings.HasPrefix(rule, "!"+prefix)
	})
	switch {
	case excepted:
		return "the rules make an exception for them"
	case size.Cached > bytes/bulkShare: // a rule applies to all databases, and a cache grows until memory is full
		return "cached keys have the same prefix"
	case c.dataset >= status.SubstantialBytes && bytes > c.dataset/bulkShare:
		return "they are more than a quarter of the data"
	case c.dataset == 0:
		return "the cluster is empty, so their share of the data is unknown"
	case bytes > 0 && c.colocated+bytes > c.dataset/totalShare:
		return "most of the data would be colocated"
	case anyWithin(c.history.Routed, prefix):
		return "clients of the cluster port use them"
	case bytes > c.budget:
		return "the move would exceed cluster-max-write"
	case len(c.present.Words())+len(c.chosen) >= layout.MaxRules:
		return "the cluster has too many rules"
	}
	return ""
}

func anyWithin(recent meta.RecentPrefixes, prefix string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(recent)), func(p string) bool { return strings.HasPrefix(p, prefix) })
}

// bySize drops the prefixes that a shorter one covers, measures the others, and returns the smallest first.
func (c *prefixChooser) bySize(prefixes []string) ([]string, map[string]replicas.KeySize, error) {
	slices.Sort(prefixes)
	rules, err := layout.ParseRules(slices.Compact(prefixes)...)
	if rules == nil {
		return nil, nil, err
	}
	sizes, err := c.measure(rules)
	prefixes = rules.Words()
	slices.SortStableFunc(prefixes, func(a, b string) int { return cmp.Compare(sizes[a].Bytes, sizes[b].Bytes) })
	return prefixes, sizes, err
}

package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
)

// evictionState is everything that decides which keys may be evicted.
type evictionState struct {
	policy string
	rules  evictRules
	cache  []int // the databases without a disk, in which no prefix rule protects a key
}

// evicts reports whether a key may be evicted.
func (s evictionState) evicts(key string, class activity.KeyClass) bool {
	if slices.Contains(s.cache, class.DB) {
		return true
	}

	var rules []retention.Rule
	for _, r := range s.rules { // order: the longest prefix decides
		rules = append(rules, retention.Rule{Prefix: r.name, Policy: r.policy, HasQuota: r.quota != ""})
	}

	policy := cmp.Or(retention.RuleFor(rules, class.DB, key).Policy, s.policy)
	switch retention.Scope(policy) {
	case retention.ValuesOnly:
		return class.HasTTL || !class.Collection && !class.Integer
	case "volatile":
		return class.HasTTL
	}
	return retention.EvictsValues(policy)
}

// evictionPreview counts each key of the cluster once, by the effect of a change.
type evictionPreview struct {
	BecomesEvictable cluster.KeySize `json:"becomes_evictable"`
	BecomesProtected cluster.KeySize `json:"becomes_protected"`
	StaysEvictable   cluster.KeySize `json:"stays_evictable"`
	StaysProtected   cluster.KeySize `json:"stays_protected"`

	Emptied []int `json:"emptied_databases,omitempty"` // because they change their kind

	keys, protected map[int]int64 // by database; protected before or after the change
}

func previewEviction(all *configNodes, before, after evictionState) (*evictionPreview, error) {
	// A key matches the same rules as its longest prefix in either state, so that prefix stands for the key.
	names := maps.Clone(before.rules)
	maps.Copy(names, after.rules)
	prefixes := slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool {
		_, isDatabase := retention.RuleDatabase(name)
		return isDatabase
	})
	classes, err := all.census(prefixes)
	if err != nil {
		return nil, err
	}

	p := &evictionPreview{keys: map[int]int64{}, protected: map[int]int64{}}
	for _, class := range classes {
		var key string
		if class.Prefix >= 0 && class.Prefix < len(prefixes) {
			key = prefixes[class.Prefix]
		}

		sum := &p.StaysProtected
		switch was, is := before.evicts(key, class), after.evicts(key, class); {
		case was && is:
			sum = &p.StaysEvictable
		case was:
			sum = &p.BecomesProtected
		case is:
			sum = &p.BecomesEvictable
		}
		*sum = sum.Plus(cluster.KeySize{Keys: class.Keys, Bytes: class.Bytes})
		if p.keys[class.DB] += class.Keys; sum != &p.StaysEvictable {
			p.protected[class.DB] += class.Keys
		}
	}
	return p, nil
}

// census runs NODE CENSUS on the reachable nodes. It fails unless every partition is counted.
func (c *configNodes) census(prefixes []string) ([]activity.KeyClass, error) {
	partitions := map[int][]activity.KeyClass{}
	for _, n := range c.nodes {
		if n.conn == nil {
			continue
		}

		r, err := n.conn.askFor(scanPatience, append([]string{"NODE", "CENSUS"}, prefixes...)...)
		if err == nil {
			err = json.Unmarshal(r.Str, &partitions) // a partition whose leader has changed replaces its earlier count
		}
		if err != nil {
			return nil, n.named(err)
		}
	}

	count := c.status.Count + cmp.Or(c.status.Cache, new(cluster.CacheStatus)).Count
	if missing := count - len(partitions); missing > 0 {
		return nil, fmt.Errorf("cannot count the keys of %d of %d partitions, because their leaders are unreachable or changing; repeat the command", missing, count)
	}
	return slices.Concat(slices.Collect(maps.Values(partitions))...), nil
}

// writeRules lists the rules and the global policy. If after is not nil, a second column shows the result of a change.
func writeRules(w io.Writer, before evictionState, after *evictionState) error {
	t := table(w)
	row := func(keys, old, next string) {
		if after != nil {
			old += "\t" + next
		}
		fmt.Fprintf(t, "%s\t%s\n", keys, old)
	}
	next := cmp.Or(after, &before)

	row("KEYS", "NOW", "AFTERWARDS")
	names := maps.Clone(before.rules)
	maps.Copy(names, next.rules)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		keys := `prefix "` + activity.Text(name) + `"`
		if db, ok := retention.RuleDatabase(name); ok {
			keys = fmt.Sprint("database ", db)
		}
		row(keys, before.describe(name), next.describe(name))
	}
	row("all others", before.policy, next.policy)
	return t.Flush()
}

func (s evictionState) describe(name string) string {
	r, ok := s.rules[name]
	if !ok {
		return "no rule"
	}

	parts := []string{cmp.Or(r.policy, "no policy")}
	if r.quota != "" {
		parts = append(parts, "quota "+r.quota)
	}
	if db, ok := retention.RuleDatabase(name); ok && slices.Contains(s.cache, db) {
		parts = append(parts, "no disk")
	}
	return strings.Join(parts, ", ")
}

func (p *evictionPreview) write(w io.Writer, changes bool) {
	line := func(label string, s cluster.KeySize) {
		fmt.Fprintf(w, "%-18s %s, %s\n", label, keysText(s.Keys), size(s.Bytes))
	}

	fmt.Fprintln(w)
	if !changes {
		line("evictable", p.StaysEvictable)
		line("protected", p.StaysProtected)
		return
	}

	line("becomes evictable", p.BecomesEvictable)
	line("becomes protected", p.BecomesProtected)
	line("stays evictable", p.StaysEvictable)
	line("stays protected", p.StaysProtected)
	if p.BecomesProtected.Keys > 0 {
		fmt.Fprintln(w, "\nKeys that become protected keep their memory until they expire or are deleted. If they fill it, writes fail with OOM.")
	}
}

package control

import (
	"cmp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

func TestChoosePrefixes(t *testing.T) {
	recent := func(prefixes string) meta.RecentPrefixes {
		all := meta.RecentPrefixes{}
		for prefix := range strings.FieldsSeq(prefixes) {
			all[prefix] = 1
		}
		return all
	}
	type mebibytes map[string]int64
	for name, tc := range map[string]struct {
		used, routed, rules string
		busy                string // the same as used if it is empty
		namespaces          string
		keys                mebibytes
		chosen, skipped     string
	}{
		"wide prefixes":   {used: "bull:mail: queue:a queues", keys: mebibytes{"page:1": 1}, chosen: "bull: queue: queues"},
		"index key":       {used: "job: queue:a", keys: mebibytes{"queues": 0, "page:1": 1}, chosen: "job: queue: queues"},
		"bulk":            {used: "item: tag:", keys: mebibytes{"item:1": 30}, chosen: "tag:", skipped: "item:"},
		"small dataset":   {used: "job:", keys: mebibytes{"job:1": 4, "page:1": 5}, chosen: "job:"},
		"young cache":     {used: "cache:", keys: mebibytes{"cache:1": 5, "other": 1}, skipped: "cache:"},
		"empty cache":     {used: "cache:", skipped: "cache:"},
		"most in sum":     {used: "a: b: c:", keys: mebibytes{"a:1": 4, "b:1": 5, "c:1": 6, "d:1": 9}, chosen: "a: b:", skipped: "c:"},
		"most with rules": {used: "b:", rules: "a:", keys: mebibytes{"a:1": 9, "b:1": 5, "c:1": 10}, skipped: "b:"},
		"namespace":       {used: "app:job:", keys: mebibytes{"app:page:1": 5}, chosen: "app:job:"},
		"cluster port":    {used: "app:job: cart:", routed: "app:page: cart:", keys: mebibytes{"page:1": 1}, chosen: "app:job:", skipped: "cart:"},
		"too large":       {used: "a: b:", keys: mebibytes{"a:1": 50, "b:1": 20, "c:1": 900}, chosen: "b:", skipped: "a:"},
		"cache database":  {used: "app:job: :1:", keys: mebibytes{"app:cached": 1, ":1:cached": 1, "other": 9}, chosen: "app:job:", skipped: ":1:"},
		"short tags":      {used: "b bull: c: c", keys: mebibytes{"cache:*": 1, "page:1": 9}, chosen: "bull: c:", skipped: "bc"},
		"harmless tags":   {used: "a b bull: c", keys: mebibytes{"{a}*": 1, "config": 1, "bull:*": 1, "page:1": 9}, chosen: "a b bull: c"},
		"only short tags": {used: "a b", keys: mebibytes{"x:{a}": 1, "page:1": 9}, chosen: "a b"},
		"nested tags":     {used: "a ab", keys: mebibytes{"{a}*": 1, "{ab}*": 1, "page:1": 9}, chosen: "a ab"},
		"nested clash":    {used: "a ab", keys: mebibytes{"about:*": 1, "page:1": 9}, skipped: "aab"},
		"versioned keys":  {used: "v", keys: mebibytes{"v1:page:*": 1, "page:1": 9}, skipped: "v"},
		"occasional tag":  {used: "c x y", busy: "x y", keys: mebibytes{"cache:*": 1, "page:1": 9}, chosen: "x y"},
		"protected queue": {used: "b bull:", namespaces: "bull:", keys: mebibytes{"page:1": 9}, chosen: "b bull:"},
		"tag of the bulk": {used: "a", keys: mebibytes{"x:{a}": 30, "page:1": 9}, skipped: "a"},
		"future cache":    {used: "b c", namespaces: "cache:", keys: mebibytes{"page:1": 9}, skipped: "bc"},
		"exception":       {used: "cache: job:", rules: "* !cache:", skipped: "cache:"},
	} {
		c := prefixChooser{history: meta.History{Used: recent(tc.used), Busy: recent(cmp.Or(tc.busy, tc.used)), Routed: recent(tc.routed)}, budget: 64 << 20}
		c.present, _ = layout.ParseRules(tc.rules)
		c.namespaces = strings.Fields(tc.namespaces)
		for _, size := range tc.keys {
			c.dataset += size << 20
		}
		c.measure = func(r *layout.Rules) (map[string]replicas.KeySize, error) {
			sizes := map[string]replicas.KeySize{}
			for key, size := range tc.keys {
				if rule := r.RuleOf([]byte(key)); !c.present.Match([]byte(key)) {
					one := replicas.KeySize{Keys: 1, Bytes: size << 20, Cached: int64(strings.Count(key, "cached")) * size << 20}
					if strings.HasSuffix(key, "*") { // it stands for many keys
						one.Keys = 100
					}
					if layout.IsUnrelated(rule, []byte(key)) {
						one.Unrelated = one.Keys
					}
					sizes[rule] = sizes[rule].Plus(one)
				}
			}
			return sizes, nil
		}
		err, skipped := c.choose(), ""
		for _, x := range c.skipped {
			if x.Busy {
				skipped += x.Prefix
			}
		}
		if err != nil || strings.Join(c.chosen, " ") != tc.chosen || skipped != tc.skipped {
			t.Errorf("%s: chose %q and skipped %+v: %v", name, c.chosen, c.skipped, err)
		}
	}
}

func TestBurstIsReportedButNotProposed(t *testing.T) {
	c := prefixChooser{history: meta.History{Bursts: meta.RecentPrefixes{"item:": 1}}}
	if err := c.choose(); err != nil || c.chosen != nil || len(c.skipped) != 1 || c.skipped[0].Busy {
		t.Errorf("chose %q and skipped %+v: %v", c.chosen, c.skipped, err)
	}
}

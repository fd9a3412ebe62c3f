// Package retention compares how well two servers keep their keys, so that a tool can warn before it copies data.
package retention

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Settings are the eviction and persistence settings of a server. An empty field is unknown.
type Settings struct {
	Policy     string `json:"maxmemory_policy,omitempty"`
	Unlimited  bool   `json:"unlimited,omitempty"` // maxmemory is 0
	AppendOnly string `json:"appendonly,omitempty"`
	Fsync      string `json:"appendfsync,omitempty"`
	Snapshots  string `json:"snapshots,omitempty"` // a result of Snapshots

	// CacheDatabases never reach a disk or a backup, and no rule protects their keys.
	CacheDatabases []int `json:"cache_databases,omitempty"`

	Rules []Rule `json:"-"` // a backup stores them separately
}

// Rule is the rule of a prefix, or of a database if Prefix comes from DatabaseRule. An empty Policy selects that of the server.
type Rule struct {
	Prefix, Policy string
	HasQuota       bool
}

// These values are ordered from the weakest to the strongest.
var (
	fsyncOrder    = []string{"no", "everysec", "always"}
	snapshotOrder = []string{"never", "only at shutdown", "periodically"}
	scopeOrder    = []string{"allkeys", ValuesOnly, "volatile", "noeviction"}
)

// Snapshots describes when a server saves, given whether it has a save schedule and belongs to a cached cluster.
func Snapshots(scheduled, clustered bool) string {
	switch {
	case !scheduled:
		return snapshotOrder[0]
	case clustered:
		return snapshotOrder[1]
	}
	return snapshotOrder[2]
}

func weaker(order []string, a, b string) bool {
	i := slices.Index(order, a)
	return i >= 0 && i < slices.Index(order, b)
}

// otherDatabases stands for all databases that have no rule.
const otherDatabases = -1

// RuleFor returns the rule that decides whether a key can be evicted, or the zero Rule. In a database with a
// rule, prefixes without a policy or quota do not count. If that rule has a quota and noeviction, no prefix counts.
func RuleFor(rules []Rule, db int, key string) (rule Rule) {
	ofDatabase := slices.IndexFunc(rules, func(r Rule) bool { return r.Prefix == DatabaseRule(db) })
	if ofDatabase >= 0 && rules[ofDatabase].HasQuota && rules[ofDatabase].Policy == "noeviction" {
		return rules[ofDatabase]
	}
	for _, r := range rules {
		_, isDatabase := RuleDatabase(r.Prefix)
		ignored := isDatabase || ofDatabase >= 0 && r.Policy == "" && !r.HasQuota
		if !ignored && strings.HasPrefix(key, r.Prefix) && len(r.Prefix) > len(rule.Prefix) {
			rule = r
		}
	}

	if rule.Prefix == "" && ofDatabase >= 0 {
		return rules[ofDatabase]
	}
	return rule
}

// scope returns the Scope of the policy that applies to a key.
func (s Settings) scope(db int, key string) string {
	if slices.Contains(s.CacheDatabases, db) {
		return "allkeys"
	}
	rule := RuleFor(s.Rules, db, key)
	if s.Unlimited && !rule.HasQuota {
		return "noeviction"
	}
	return Scope(cmp.Or(rule.Policy, s.Policy))
}

const unknownSettings = "does not report its eviction and persistence settings. Check them yourself, or allow the user to run INFO."

// Warnings returns a sentence, to follow the words "the target", for each way in which it is weaker than the source.
// If prefixes are given, only their keys count. A source with unknown settings is assumed to keep all keys on disk.
func Warnings(source, target Settings, prefixes ...string) []string {
	if target.Policy == "" && target.AppendOnly == "" {
		return []string{unknownSettings}
	}
	list := []string{evictionWarning(source, target, prefixes), cacheWarning(source, target, prefixes), persistenceWarning(source, target)}
	return slices.DeleteFunc(list, func(text string) bool { return text == "" })
}

// Exposes reports whether a change of one server's settings makes any keys evictable, now or once it has a memory limit.
func Exposes(before, after Settings) bool {
	now := evictionWarning(before, after, nil) != ""
	before.Unlimited, after.Unlimited = false, false
	return now || evictionWarning(before, after, nil) != ""
}

// cases returns the prefixes and databases in which the copied keys may be treated differently.
func cases(source, target Settings, copied []string) (prefixes []string, databases []int) {
	if len(copied) == 0 {
		copied = []string{""}
	}
	prefixes = slices.Clone(copied)
	for _, r := range slices.Concat(source.Rules, target.Rules) {
		if db, ok := RuleDatabase(r.Prefix); ok {
			databases = append(databases, db)
		} else if slices.ContainsFunc(copied, func(p string) bool { return strings.HasPrefix(r.Prefix, p) }) {
			prefixes = append(prefixes, r.Prefix)
		}
	}
	slices.Sort(prefixes)
	slices.Sort(databases)
	return slices.Compact(prefixes), slices.Compact(databases)
}

// cacheWarning names the target's cache databases in which the source protects some keys.
func cacheWarning(source, target Settings, copied []string) string {
	prefixes, _ := cases(source, target, copied)
	exposed := slices.DeleteFunc(slices.Clone(target.CacheDatabases), func(db int) bool {
		return !slices.ContainsFunc(prefixes, func(p string) bool { return source.scope(db, p) != "allkeys" })
	})
	if len(exposed) == 0 {
		return ""
	}
	return describeCache(exposed)
}

func describeCache(databases []int) string {
	return fmt.Sprintf("keeps %s as a cache without a disk. Any key there can be evicted or lost, whatever its prefix, so keep jobs, locks and sessions in another database.", NameDatabases(databases))
}

func evictionWarning(source, target Settings, copied []string) string {
	prefixes, databases := cases(source, target, copied)

	exposes := func(db int, prefix string) bool {
		return weaker(scopeOrder, target.scope(db, prefix), cmp.Or(source.scope(db, prefix), "noeviction"))
	}
	var exposed []string
	for _, prefix := range prefixes {
		switch {
		case !exposes(otherDatabases, prefix):
		case prefix == "":
			exposed = append(exposed, "maxmemory-policy "+target.Policy)
		default:
			exposed = append(exposed, fmt.Sprintf("prefix %q", prefix))
		}
	}
	for _, db := range databases {
		if !slices.Contains(target.CacheDatabases, db) && slices.ContainsFunc(prefixes, func(p string) bool { return exposes(db, p) && !exposes(otherDatabases, p) }) {
			exposed = append(exposed, fmt.Sprintf("database %d", db))
		}
	}

	if len(exposed) == 0 {
		return ""
	}
	return describeExposed(source, strings.Join(exposed, ", "))
}

func describeExposed(source Settings, keys string) string {
	verb := "keeps"
	if source.Policy == "" {
		verb = "may have kept"
	}
	return fmt.Sprintf("can evict keys that the source %s (%s). If they include jobs, locks or sessions, give them the policy noeviction.", verb, keys)
}

func persistenceWarning(source, target Settings) string {
	const advice = " To keep all writes across a restart, set appendonly yes."
	switch {
	case target.AppendOnly != "no":
		if source.AppendOnly == "yes" && weaker(fsyncOrder, target.Fsync, source.Fsync) {
			return fmt.Sprintf("has appendfsync %s, but the source has %s. A power cut can lose more writes.", target.Fsync, source.Fsync)
		}
	case source.AppendOnly == "yes":
		return "has appendonly no, but the source has appendonly yes." + advice
	case source.AppendOnly == "", source.Snapshots == "" && target.Snapshots == snapshotOrder[0]:
		return "has appendonly no, and the source may have stored its keys on disk." + advice
	case weaker(snapshotOrder, target.Snapshots, source.Snapshots):
		return fmt.Sprintf("has appendonly no, and saves fewer snapshots (%s) than the source (%s).", target.Snapshots, source.Snapshots) + advice
	}
	return ""
}

package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/cachedserver/cached/internal/retention"
)

// Evict is a value of the evict setting: empty, EvictAll, EvictNone, or sorted prefixes separated by commas.
type Evict string

// The values of Evict that are not prefixes.
const (
	EvictAll  Evict = "all"
	EvictNone Evict = "none"
)

const (
	maxEvictPrefixes = 30
	maxPrefixBytes   = 256 // the limit of PREFIX SET
)

// EvictPolicy is the policy of the rules that evict and evict-db create.
const EvictPolicy = retention.Adaptive

// ParseEvict parses "all", "none", or prefixes that are separated by commas or white space.
func ParseEvict(text string) (Evict, error) {
	words := evictItems(text)
	if len(words) == 0 || len(words) > maxEvictPrefixes {
		return "", fmt.Errorf("the list has %d items; specify all, none, or 1 to %d key prefixes", len(words), maxEvictPrefixes)
	}
	for _, word := range words {
		lower := strings.ToLower(word)
		switch keyword := Evict(lower) == EvictAll || Evict(lower) == EvictNone; {
		case keyword && len(words) == 1:
			return Evict(lower), nil
		case keyword:
			return "", fmt.Errorf("%q cannot be combined with other values", word)
		case slices.Contains(policies, lower), slices.Contains([]string{"yes", "no", "true", "false", "on", "off"}, lower), strings.HasPrefix(word, "--"):
			return "", fmt.Errorf("%q does not look like a key prefix; specify all, none or prefixes", word)
		case strings.Contains(word, "*") || word[0] == '!':
			return "", fmt.Errorf("%q is a pattern; specify only the text that the keys start with", word)
		case isDatabaseRule(word):
			return "", fmt.Errorf("%q is the name of a database's rule; list databases in evict-db", word)
		case len(word) > maxPrefixBytes:
			return "", fmt.Errorf("the prefix %.20q... is longer than %d bytes", word, maxPrefixBytes)
		case !utf8.ValidString(word) || strings.ContainsFunc(word, func(r rune) bool { return r == '"' || !unicode.IsPrint(r) }):
			return "", fmt.Errorf("%q contains a double quote or an unprintable character; use PREFIX SET for such a prefix", word)
		}
	}
	slices.Sort(words)
	return Evict(strings.Join(slices.Compact(words), ",")), nil
}

func evictItems(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '\ufeff' || unicode.IsSpace(r) })
}

// Prefixes returns the prefixes that e lists.
func (e Evict) Prefixes() []string {
	if e == "" || e == EvictAll || e == EvictNone {
		return nil
	}
	return strings.Split(string(e), ",")
}

// With returns the value that e has beside the evict-db setting. Choosing a database protects all other keys.
func (e Evict) With(dbs EvictDB) Evict {
	if e == "" && dbs != "" {
		return EvictNone
	}
	return e
}

// Defaults returns the settings whose defaults e changes.
func (e Evict) Defaults() []Pair {
	if e == "" || e == EvictAll {
		return nil
	}
	return []Pair{{"maxmemory-policy", "noeviction"}, {"appendonly", "yes"}, {"port-mode", "standalone"}}
}

// Evict returns the evict setting, or EvictNone if only evict-db is set.
func (c *Config) Evict() Evict { return Evict(c.String("evict")).With(c.EvictDB()) }

// applyEvictDefaults assigns the defaults of e to the settings that no source has set. They rank as
// lines of the file, because a line that is saved there overrides them. The caller holds mu or owns c.
func (c *Config) applyEvictDefaults(e Evict) {
	defaults := e.Defaults()
	if e == EvictAll { // a pure cache stores nothing
		defaults = []Pair{{"save", ""}}
	}
	for _, p := range defaults {
		if c.Ref(p.Name).from == fromDefault {
			c.assign("the evict setting", "", p.Name, []string{p.Value}, fromFile)
		}
	}

	switch policy := c.Ref("maxmemory-policy"); {
	case policy.from != fromDefault:
	case e == EvictAll:
		c.assign("the evict setting", "", policy.set.Name, []string{retention.ValuesFirst}, fromFile)
	case c.author.redis != "": // Redis's default applies to Redis's file
		c.assign(c.author.redis, "", policy.set.Name, []string{"noeviction"}, fromFile)
	}
}

type evictKind struct{ Kind }

func (k evictKind) parse(words []string, in env) (*Value, error) {
	text := strings.Join(words, ",")
	e, err := ParseEvict(text)
	if err != nil && text != "" {
		return nil, err
	}
	return k.Kind.parse([]string{string(e)}, in)
}

func evictNeeds(v view) Faults {
	if len(Evict(v.string("evict")).Prefixes()) == 0 || v.bool("cluster-enabled") || v.string("join") != "" {
		return nil
	}
	return Faults{v.fault("evict", "only a cluster node accepts prefixes", "set cluster-enabled yes, or set evict none and add the prefixes with PREFIX SET")}
}

func evictCautions(v view) []string {
	e, dbs, policy := Evict(v.string("evict")), EvictDB(v.string("evict-db")), v.string("maxmemory-policy")
	if e.With(dbs).Defaults() == nil || policy == "noeviction" {
		return nil
	}

	line := "evict " + string(e)
	if dbs != "" {
		line = "evict-db " + string(dbs)
	}
	return []string{fmt.Sprintf("maxmemory-policy %s overrides %s, so jobs, locks and sessions can be evicted: set maxmemory-policy noeviction", policy, line)}
}

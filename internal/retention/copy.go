package retention

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

// Copy watches the keys that a tool copies, and warns about those that become evictable or protected.
// It is safe for concurrent use.
type Copy struct {
	Source, Target Settings // a source with unknown settings is assumed to keep all keys

	// Warn receives each warning once, as a sentence to follow the words "the target".
	Warn func(text string)

	mu        sync.Mutex // guards the fields below
	warned    map[change]bool
	evictable bool
}

// Key describes a copied key.
type Key struct {
	From, To         int // databases
	Name             string
	IsString, HasTTL bool
	IsInteger        bool // it is a string that holds an integer
}

// change identifies the keys that one warning covers.
type change struct {
	db        int    // of the target
	rule      string // of the target, or else of the source
	evictable bool
}

// evictedIn reports whether a policy with the given Scope may evict the key.
func (k Key) evictedIn(scope string) bool {
	return scope == "allkeys" || scope == "volatile" && k.HasTTL || scope == ValuesOnly && (k.HasTTL || k.IsString && !k.IsInteger)
}

// See notes a copied key.
func (c *Copy) See(k Key) {
	scope := c.Target.scope(k.To, k.Name)
	was, is := k.evictedIn(c.Source.scope(k.From, k.Name)), k.evictedIn(scope)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictable = c.evictable || is || scope == ""
	if was == is || scope == "" || !is && c.Target.Unlimited {
		return
	}
	ch := change{db: k.To, evictable: is}
	if !slices.Contains(c.Target.CacheDatabases, k.To) {
		ch.rule = cmp.Or(RuleFor(c.Target.Rules, k.To, k.Name).Prefix, RuleFor(c.Source.Rules, k.From, k.Name).Prefix)
	}
	if c.warned[ch] {
		return
	}
	if c.warned == nil {
		c.warned = map[change]bool{}
	}
	c.warned[ch] = true
	c.Warn(c.describe(ch))
}

func (c *Copy) describe(ch change) string {
	keys := fmt.Sprintf("database %d", ch.db)
	if _, ofDatabase := RuleDatabase(ch.rule); ch.rule != "" && !ofDatabase {
		keys = fmt.Sprintf("prefix %q in %s", ch.rule, keys)
	}
	switch {
	case !ch.evictable:
		return fmt.Sprintf("never evicts keys that the source can evict (%s). If they are a cache, copy them to a cache database, or they can fill the memory and make writes fail.", keys)
	case slices.Contains(c.Target.CacheDatabases, ch.db):
		return describeCache([]int{ch.db})
	}
	return describeExposed(c.Source, keys)
}

// Evictable reports whether the target may evict any of the keys seen so far.
func (c *Copy) Evictable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.evictable
}

// Caches reports whether the operator has marked a key as part of a cache, by its database or by a rule.
func (s Settings) Caches(db int, key string) bool {
	return slices.Contains(s.CacheDatabases, db) || !slices.Contains([]string{"", "noeviction"}, RuleFor(s.Rules, db, key).Policy)
}

// Protects reports whether a database is known to keep the keys that no prefix rule covers.
func (s Settings) Protects(db int) bool { return s.scope(db, "") == "noeviction" }

// DiskWarning returns a sentence, to follow the words "the target", if it persists keys less safely than the source.
// If databases of the target are given, only they count.
func DiskWarning(source, target Settings, databases []int) string {
	switch {
	case target.Policy == "" && target.AppendOnly == "":
		return unknownSettings
	case len(databases) > 0 && !slices.ContainsFunc(databases, func(db int) bool { return !slices.Contains(target.CacheDatabases, db) }):
		return ""
	}
	return persistenceWarning(source, target)
}

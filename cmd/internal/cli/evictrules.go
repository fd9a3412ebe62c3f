package cli

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/config"
)

// evictRule is a prefix rule or a database rule.
type evictRule struct {
	name, policy, quota string
	others              string // the options of PREFIX SET that do not affect eviction
}

// evictRules maps names to rules.
type evictRules map[string]evictRule

func (a *asked) evictRules() (evictRules, error) {
	list, err := a.ask("PREFIX", "LIST")
	if err != nil {
		return nil, err
	}

	rules := evictRules{}
	for _, row := range list.Elems {
		var r evictRule
		for i := 0; i+1 < len(row.Elems); i += 2 {
			switch field, value := string(row.Elems[i].Str), row.Elems[i+1]; {
			case field == "prefix":
				r.name = string(value.Str)
			case field == "policy":
				r.policy = string(value.Str)
			case field == "quota":
				r.quota = string(value.Str)
			case field == "level" && len(value.Str) > 0:
				r.others += " LEVEL " + strings.Replace(string(value.Str), ":", " ", 1)
			case slices.Contains([]string{"ttl", "stale", "iferror"}, field) && value.Int > 0:
				r.others += " " + strings.ToUpper(field) + " " + strconv.FormatInt(value.Int, 10)
			}
		}
		rules[r.name] = r
	}
	return rules, nil
}

// options returns the arguments of PREFIX SET that follow the name.
func (r evictRule) options() []string {
	words := strings.Fields(r.others)
	if r.quota != "" {
		words = append(words, "QUOTA", r.quota)
	}
	if r.policy != "" {
		words = append(words, "POLICY", r.policy)
	}
	return words
}

// command returns the command that sets the rule, or that deletes it if it has no options.
func (r evictRule) command() []string {
	if len(r.options()) == 0 {
		return retention.RuleCommand(r.name, "DEL")
	}
	return retention.RuleCommand(r.name, "SET "+strings.Join(r.options(), " "))
}

func (r evictRule) evictsAll() bool { return retention.Scope(r.policy) == "allkeys" }

// changesFor returns the rules that must change so that only the chosen keys are evictable under noeviction.
// It leaves alone the rules that protect keys, and those that refine a chosen prefix.
func (rules evictRules) changesFor(c evictChoice, keepQuotas bool) (grants, withdrawals []evictRule) {
	chosen := c.prefixes.Prefixes()
	for _, db := range c.databases.Numbers() {
		chosen = append(chosen, retention.DatabaseRule(db))
	}

	for _, name := range chosen {
		r := rules[name]
		r.name = name
		if !r.evictsAll() {
			r.policy = config.EvictPolicy
		}
		if !keepQuotas {
			r.quota = ""
		}
		if r != rules[name] {
			grants = append(grants, r)
		}
	}

	for name, r := range rules { // order: sorted below
		_, isDatabase := retention.RuleDatabase(name)
		refines := !isDatabase && slices.ContainsFunc(c.prefixes.Prefixes(), func(p string) bool { return strings.HasPrefix(name, p) })
		if evictionScope(cmp.Or(r.policy, "noeviction")) > 0 && !refines && !slices.Contains(chosen, name) {
			// The quota goes too, because it would refuse the writes of protected keys.
			withdrawals = append(withdrawals, evictRule{name: name, others: r.others})
		}
	}
	slices.SortFunc(withdrawals, func(a, b evictRule) int { return strings.Compare(a.name, b.name) })
	return grants, withdrawals
}

// choice returns the values of evict and evict-db that describe the rules. It omits prefixes that evict cannot express.
func (rules evictRules) choice() evictChoice {
	var prefixes, databases []string
	for name, r := range rules { // order: the parsers sort
		db, isDatabase := retention.RuleDatabase(name)
		parsed, _ := config.ParseEvict(name)
		switch {
		case !r.evictsAll():
		case isDatabase:
			databases = append(databases, strconv.Itoa(db))
		case slices.Equal(parsed.Prefixes(), []string{name}):
			prefixes = append(prefixes, name)
		}
	}

	// An empty list is an error, and yields the empty value.
	var c evictChoice
	c.prefixes, _ = config.ParseEvict(strings.Join(prefixes, ","))
	c.databases, _ = config.ParseEvictDB(strings.Join(databases, ","))
	return c
}

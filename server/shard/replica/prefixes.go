package replica

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// What is said of prefixes is part of each partition's state, for fills depend on it, and
// goes there as any write that is about all keys. A partition that is made anew, empty, has
// heard none of it, nor has one that had no leader when something was said. So the cluster
// keeps it, too, as it keeps its settings (SetRules), and whoever leads a partition tells
// it what it lacks: before anything else when its leadership begins, and then every second.

// Rule is what was said last of a prefix: see command.SaidOf.
type Rule struct{ Prefix, Said string }

// SetRules tells what holds in the cluster, by prefix.
func (s *Shared) SetRules(rules []Rule) { s.rules.Store(&rules) }

// storedRules are the rules that a partition's state has. Those of an earlier life of the
// partition go on in it.
func (r *Replica) storedRules() (rules []Rule) {
	for _, p := range r.host.Keyspace.PrefixesIn(r.p) {
		rules = append(rules, Rule{p.Name, command.SaidOf(&p)})
	}
	return rules
}

// missingRules is what a partition has to be told; nil: nothing.
func (r *Replica) missingRules(rules []Rule) (b *Request) {
	have := r.storedRules()
	for _, rule := range rules {
		i, there := slices.BinarySearchFunc(have, rule, byPrefix)
		if there && have[i].Said == rule.Said || !there && rule.Said == command.PrefixDropped {
			continue
		}
		if b == nil {
			b = &Request{Batch: wire.Batch{Flags: wire.FlagWrites}, Done: func(error) {}}
		}
		b.Add(command.SayPrefix(rule.Prefix, rule.Said))
	}
	return b
}

func byPrefix(a, b Rule) int { return strings.Compare(a.Prefix, b.Prefix) }

// SyncRules makes a leader log the rules that its partition has lacked since the previous call; newer ones are
// probably on their way. It adds the partition's rules that the cluster does not know to unknown.
func (r *Replica) SyncRules(unknown []Rule) []Rule {
	rules, lacked := r.shared.rules.Load(), r.pendingRules
	if r.pendingRules = nil; rules == nil || !r.Leads() {
		return unknown
	}
	for _, rule := range r.storedRules() {
		if _, known := slices.BinarySearchFunc(*rules, rule, byPrefix); !known && !slices.Contains(unknown, rule) {
			unknown = append(unknown, rule)
		}
	}
	if b := r.missingRules(*rules); b != nil && lacked == rules {
		r.push(b, false)
	} else if b != nil {
		r.pendingRules = rules
	}
	return unknown
}

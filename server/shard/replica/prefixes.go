package replica

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Prefix rules are replicated state of each partition, because fills depend on them. A recreated partition lacks them,
// and so does one that had no leader when they changed. The cluster's metadata therefore holds them too, and a leader
// logs the missing rules at the start of its term and then every second.

// Rule is the current configuration of a prefix, as encoded by command.SaidOf.
type Rule struct{ Prefix, Said string }

// SetRules sets the cluster's rules, which must be sorted by prefix.
func (s *Shared) SetRules(rules []Rule) { s.rules.Store(&rules) }

// ParseRules returns the rules that are in force, without the deleted ones.
func ParseRules(rules []Rule) (live []store.Prefix) {
	for _, rule := range rules {
		if rule.Said == command.PrefixDropped {
			continue
		}
		if p, err := command.ReadPrefix(command.SayPrefix(rule.Prefix, rule.Said)); err == nil {
			live = append(live, p)
		}
	}
	return live
}

// storedRules returns the partition's rules, including those from an earlier epoch.
func (r *Replica) storedRules() (rules []Rule) {
	for _, p := range r.host.Keyspace.PrefixesIn(r.p) {
		rules = append(rules, Rule{p.Name, command.SaidOf(&p)})
	}
	return rules
}

// missingRules returns a request that logs the rules that the partition lacks, or nil.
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
		b.Detach() // nobody recycles the request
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

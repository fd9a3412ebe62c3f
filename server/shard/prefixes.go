package shard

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

// ruleEvery is after how many ticks a leader looks whether its partitions have all rules.
const ruleEvery = 10

// SetRules tells what holds in the cluster, by prefix.
func (l *Log) SetRules(rules []Rule) { l.rules.Store(&rules) }

// holds are the rules that a partition's state has. Those of an earlier life of the
// partition go on in it.
func (pt *partition) holds() (rules []Rule) {
	for _, p := range pt.log.host.Keyspace.PrefixesIn(pt.p) {
		rules = append(rules, Rule{p.Name, command.SaidOf(&p)})
	}
	return rules
}

// lacking is what a partition has to be told; nil: nothing.
func (pt *partition) lacking(rules []Rule) (b *batch) {
	have := pt.holds()
	for _, r := range rules {
		i, there := slices.BinarySearchFunc(have, r, byPrefix)
		if there && have[i].Said == r.Said || !there && r.Said == command.PrefixDropped {
			continue
		}
		if b == nil {
			b = newBatch()
			b.p, b.Flags = pt.p, wire.FlagWrites
			b.done = func(b *batch, _ error) { b.free() }
		}
		b.Add(command.SayPrefix(r.Prefix, r.Said))
	}
	return b
}

func byPrefix(a, b Rule) int { return strings.Compare(a.Prefix, b.Prefix) }

// sendMissingRules has partitions that we lead told what they have lacked for a while: what has just
// been said is on its way to them. Prefixes that the cluster knows nothing of, since its
// nodes were of an older release when they were made, are shown to it.
func (l *Log) sendMissingRules() {
	rules := l.rules.Load()
	if rules == nil {
		return
	}
	var unknown []Rule
	for p := range l.parts {
		pt := l.parts[p]
		if !pt.Leads() {
			pt.lacked = nil
			continue
		}
		for _, r := range pt.holds() {
			if _, known := slices.BinarySearchFunc(*rules, r, byPrefix); !known && !slices.Contains(unknown, r) {
				unknown = append(unknown, r)
			}
		}
		b := pt.lacking(*rules)
		switch {
		case b == nil:
			pt.lacked = nil
		case pt.lacked != rules:
			pt.lacked = rules
			b.free()
		default:
			pt.lacked = nil
			pt.push(b, true)
		}
	}
	l.groupCommit.soon()
	if len(unknown) > 0 && l.o.Unknown != nil {
		l.o.Unknown(unknown)
	}
}

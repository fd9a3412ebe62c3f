package writerules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/tests/internal/commandgen"
)

const (
	ruleSetup         = "setup"
	ruleApplied       = "applied"
	ruleACL           = "ACL"
	ruleKeyACL        = "key-ACL"
	ruleMemory        = "maxmemory"
	ruleQuota         = "quota"
	ruleWatch         = "WATCH"
	ruleTracking      = "tracking"
	ruleEvents        = "events"
	ruleSameEvents    = "same-events"
	ruleLeases        = "leases"
	ruleInvalidations = "INVALIDATIONS"
	ruleSlowlog       = "SLOWLOG"
	ruleDurability    = "append-only"
)

type failure struct {
	*trial
	rule, message string
}

// expect counts a check, and records a failure unless ok is set.
func (d *deployment) expect(tr *trial, rule string, ok bool, format string, args ...any) {
	if tr.exempt(rule) {
		return
	}
	d.checks[rule]++
	if !ok {
		d.failures = append(d.failures, failure{tr, rule, fmt.Sprintf(format, args...)})
	}
}

// report lists the first failures of each rule, and prints a minimal sequence for the very first.
func (d *deployment) report() {
	const maxPerRule = 12
	commands := map[string][]string{}
	for _, f := range d.failures {
		if listed := commands[f.rule]; len(listed) < maxPerRule && !slices.Contains(listed, f.name) {
			commands[f.rule] = append(listed, f.name)
			d.t.Errorf("%s: %.40q (%d nodes, %v): %s", f.rule, f.call, d.Size(), f.path, f.message)
		}
	}
	if count := len(d.failures); count > 0 {
		f := d.shrink(d.failures[0])
		var lines strings.Builder
		for _, args := range slices.Concat(f.setupCalls(), f.request()) {
			fmt.Fprintf(&lines, "%q\n", args)
		}
		d.t.Errorf("%d checks failed. Minimal sequence for %s (%v):\n%s%s", count, f.rule, f.path, &lines, f.message)
	}
}

// shrink removes the setup calls that a failure does not need.
func (d *deployment) shrink(f failure) failure {
	if f.rule == ruleApplied || f.rule == ruleSameEvents || f.is("blocking") { // the expected result depends on the setup
		return f
	}
	commandgen.Shrink(f.setup, func(setup []call) bool {
		s := *f.scenario
		s.setup, d.failures = setup, nil
		d.settle()
		if groups := d.run([]*trial{d.newTrial(&s, f.path, 0)}); f.rule == ruleDurability {
			d.checkDurability(groups)
		}
		i := slices.IndexFunc(d.failures, func(g failure) bool { return g.rule == f.rule })
		if i >= 0 {
			f = d.failures[i]
		}
		return i >= 0
	})
	return f
}

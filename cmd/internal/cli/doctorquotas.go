package cli

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/config"
)

// In 0.7.0, the evict setting gave each of its prefixes an equal part of this quota.
const (
	oldEvictPercent  = 60
	oldEvictPrefixes = 30 // at most
)

// oldQuotas names the quotas that the evict setting of 0.7.0 created. They are no warning, because
// the cluster works as it did before its upgrade. policy is the value of maxmemory-policy.
func (d *diagnosis) oldQuotas(all *configNodes, policy string) {
	if all.status == nil || all.status.State == "down" { // PREFIX LIST needs a leader
		return
	}

	var evict []string
	for _, n := range all.nodes {
		settings, _ := n.settings() // the configuration checks report a failure
		for _, o := range settings {
			if o.Name == "evict" {
				evict = append(evict, config.Evict(o.Value).Prefixes()...)
			}
		}
	}
	isOld := func(r evictRule) bool { return slices.Contains(evict, r.name) && r.hasOldQuota() }

	// cached eviction sets the complete choice, so it is suggested only if it would change nothing else.
	rules, _ := all.entry.evictRules() // a user without the permission gets no finding
	grants, withdrawals := rules.changesFor(rules.choice(), false)
	exact := policy == "noeviction" && len(withdrawals) == 0 && !slices.ContainsFunc(grants, func(r evictRule) bool { return !isOld(rules[r.name]) })

	for _, name := range slices.Sorted(maps.Keys(rules)) {
		r := rules[name]
		if !isOld(r) {
			continue
		}

		f := finding{Level: levelOK, About: aboutEviction}
		f.What = fmt.Sprintf("%s has a quota of %s, as the evict setting of release 0.7.0 set it, so its keys cannot use all free memory", ruleSubject(name), r.quota)
		switch {
		case all.status.Feature < meta.FeatureRelease11:
			f.Remedy = "keep the quota until all nodes are upgraded, because older releases need the free memory for bursts of jobs"
		case exact:
			f.Remedy = "to remove the quota, run " + d.commands.Suggest(rules.choice().command()...)
		default:
			r.quota = ""
			f.Remedy = "to remove the quota, send PREFIX SET " + strconv.Quote(name) + " " + strings.Join(r.options(), " ")
		}
		d.Findings = append(d.Findings, f)
	}
}

// hasOldQuota accepts the share of any number of prefixes, because the setting may have changed since.
func (r evictRule) hasOldQuota() bool {
	for n := 1; n <= oldEvictPrefixes; n++ {
		if r.quota == fmt.Sprint(oldEvictPercent/n, "%") {
			return r.policy == config.EvictPolicy
		}
	}
	return false
}

// command returns the arguments of cached that make this choice, which must have prefixes.
func (c evictChoice) command() []string {
	args := []string{"eviction", "--evict", shellWord(string(c.prefixes))}
	if c.databases != "" {
		args = append(args, "--evict-db", shellWord(string(c.databases)))
	}
	return args
}

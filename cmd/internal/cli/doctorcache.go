package cli

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/retention"
)

// cacheOnDisk recommends moving the evictable databases to the cache partitions.
func (d *diagnosis) cacheOnDisk(all *configNodes) {
	if all.status == nil || all.status.Feature < meta.FeatureRelease12 {
		return
	}
	rules, err := all.entry.evictRules()
	info, infoErr := all.entry.info("memory")
	if err != nil || infoErr != nil || retention.ServerPolicy(info) != "noeviction" { // the command would change the policy
		return
	}

	choice := rules.choice()
	command := []string{"eviction", "--evict-db", string(choice.databases)}
	if choice.prefixes != "" {
		command = append(command, "--evict", string(choice.prefixes))
	}
	if grants, _ := rules.changesFor(choice, false); len(grants) > 0 {
		command = append(command, "--keep-quotas")
	}
	if _, withdrawals := rules.changesFor(choice, true); len(withdrawals) > 0 { // the command would delete rules
		return
	}
	for _, db := range choice.databases.Numbers() {
		if db != 0 && !slices.Contains(cacheDatabases(all.status), db) {
			d.warn(aboutEviction, "run "+d.commands.Suggest(command...)+" at a quiet time, because the database then starts empty",
				"database %d holds cached data, but is stored like durable data, which costs memory, CPU and disk writes", db)
		}
	}
}

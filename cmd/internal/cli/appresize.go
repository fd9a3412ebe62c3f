package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/command"
)

func newAppResizeCommand() *cobra.Command {
	var c appChange
	return c.subcommand(&cobra.Command{
		Use:   "resize NAME SIZE",
		Short: "Change the quota of an application's state",
		Long: `Change the quota of the database that holds an application's jobs, sessions and locks. SIZE is a
number of bytes for one replica, such as 500mb, or a percentage of each node's maxmemory, such as 20%.
A lower quota deletes no key. While the state exceeds it, only reads, pops and deletions succeed.`,
		Example: "  cached app resize shop 500mb",
		Args:    cobra.ExactArgs(2),
	}, func(args []string) error {
		if err := c.mustExist(); err != nil {
			return err
		}
		if err := checkQuota(args[0]); err != nil {
			return err
		}
		if err := c.setQuota(args[0]); err != nil {
			return err
		}
		c.finish("resized")
		fmt.Fprintf(c.std.out, "The state of %s has a quota of %s.\n", c.name, args[0])
		return nil
	})
}

func checkQuota(quota string) error {
	rule, err := command.ReadPrefix([][]byte{[]byte("PREFIX"), []byte("SET"), []byte("p"), []byte("QUOTA"), []byte(quota)})
	if err != nil || !rule.Governed() {
		return usageError(fmt.Sprintf("invalid quota %q: specify a whole number above 0 with a unit, such as 500mb, or a percentage, such as 20%%", quota))
	}
	return nil
}

// setQuota sets the rule of the state database, and warns if the quota cannot do its job.
func (c *appChange) setQuota(quota string) error {
	rule := evictRule{name: retention.DatabaseRule(c.app.StateDB()), policy: "noeviction", quota: quota}
	if _, err := c.a.askFor(scanPatience, rule.command()...); err != nil {
		return err
	}

	totals, warnings, err := c.a.databaseTotals()
	if err != nil || len(warnings) > 0 {
		return err
	}
	switch state := totals[c.app.StateDB()]; {
	case state.Quota == 0:
		c.warn("a percentage sets no limit, because maxmemory is 0. Use a size in bytes")
	case state.Bytes > state.Quota:
		c.warn("the state already has %s, so writes to it fail until it is smaller than %s", size(state.Bytes), size(state.Quota))
	}

	var promised int64
	for _, d := range totals { // order: a sum
		if d.Policy == "noeviction" {
			promised += d.Quota
		}
	}
	if memory := c.all.memoryPerReplica(); memory > 0 && float64(promised) > overview.MaxProtected*float64(memory) {
		c.warn("the quotas add up to %s of about %s. If the applications use them, they displace the caches, and writes of all applications can fail. Raise maxmemory, or lower some quotas",
			size(promised), size(memory))
	}
	return nil
}

// memoryPerReplica returns the sum of maxmemory, divided by the replicas of the durable data. It is 0 without a limit.
func (c *configNodes) memoryPerReplica() (bytes int64) {
	for _, n := range c.nodes {
		bytes += n.vitals.MemoryMax
	}
	switch s := c.status; {
	case s == nil:
		return bytes
	case s.Count == 1: // more nodes add no room
		return bytes / int64(len(c.nodes))
	default:
		return bytes / int64(max(min(s.Copies, len(c.nodes)), 1))
	}
}

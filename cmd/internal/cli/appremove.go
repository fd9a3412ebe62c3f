package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
)

func newAppRemoveCommand() *cobra.Command {
	var c appChange
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Delete an application with all of its keys",
		Long: `Delete the keys and rules of an application's two databases, its functions, and then its user, which
closes its connections. The command asks for confirmation. If it is interrupted, run it again.`,
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	return c.subcommand(cmd, func([]string) error {
		if err := c.confirmRemoval(); err != nil {
			return err
		}
		if err := c.delete(); err != nil {
			return fmt.Errorf("%w\nThe removal may be incomplete. Run the command again to finish it", err)
		}
		c.finish("removed")
		fmt.Fprintf(c.std.out, "The application %s was removed.\n", c.name)
		return c.settleUser(c.name)
	})
}

func (c *appChange) confirmRemoval() error {
	if err := cmp.Or(c.mustExist(), c.needAllNodes()); err != nil {
		return err
	}
	apps, err := c.a.applications()
	if err != nil {
		return err
	}
	for _, other := range apps {
		if other.Name != c.name && slices.ContainsFunc(other.Databases, func(db int) bool { return slices.Contains(c.app.Databases, db) }) {
			return fmt.Errorf("the application %s uses the same databases. To delete only the user, send ACL DELUSER %s", other.Name, c.name)
		}
	}
	totals, _, err := c.a.databaseTotals()
	if err != nil {
		return err
	}

	state, cache := c.app.StateDB(), c.app.CacheDB()
	fmt.Fprintf(c.std.out, "This deletes the user %s, %s of state in database %d, and %s in the cache database %d.\n",
		c.name, keysText(totals[state].Keys), state, keysText(totals[cache].Keys), cache)
	if err := c.confirm(c.name); err != nil {
		return fmt.Errorf("%w; to skip the confirmation, add --yes", err)
	}
	return nil
}

func (c *appChange) delete() error {
	// Open connections must stop writing on every node before the flush.
	if err := c.setUser("off", "resetpass", "clearselectors", "-@all"); err != nil {
		return err
	}
	if err := c.settleUser(c.name); err != nil {
		return err
	}
	if err := c.setKind("DURABLE"); err != nil {
		return err
	}

	libraries, err := load.ReadLibraries(c.a.ask)
	if err != nil {
		return err
	}
	var commands [][]string
	for name := range libraries { // order: the deletions are independent
		if strings.HasPrefix(name, c.name+"/") {
			commands = append(commands, []string{"FUNCTION", "DELETE", name})
		}
	}
	for _, db := range c.app.Databases {
		commands = append(commands, []string{"SELECT", strconv.Itoa(db)}, []string{"FLUSHDB"})
	}
	for _, db := range c.app.Databases {
		commands = append(commands, evictRule{name: retention.DatabaseRule(db)}.command())
	}
	for _, words := range append(commands, []string{"SELECT", "0"}, []string{"ACL", "DELUSER", c.name}) {
		if _, err := c.a.askFor(scanPatience, words...); err != nil {
			return err
		}
	}
	return nil
}

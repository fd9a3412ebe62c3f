package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
)

const (
	// defaultAppQuota keeps the state of the seven applications that fit into 16 databases within overview.MaxProtected.
	defaultAppQuota = "10%"
	// firstAppDatabase skips the databases that the manual gives to the user app.
	firstAppDatabase = 2
)

func newAppAddCommand() *cobra.Command {
	var c appChange
	var quota string
	var numbers []string
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Create the user and the two databases of an application",
		Long: `Create a user with a random password, a database for jobs, sessions and locks, and a cache
database, and print the two URLs. The server keeps only a hash of the password. The user can reach
no other database, and knows its own as 0 and 1. Its channels are separate from those of other
applications.

The first database has a quota, and its keys are never evicted. The cache shares the free memory
with the other caches. If the application exists, the command adds whatever it lacks, and keeps its
password. A cache that is still on disk then starts empty.`,
		Example: `  cached app add shop
  cached app add billing --quota 500mb --output json`,
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&quota, "quota", "", "`size` of the state, in bytes or as a percentage of maxmemory (default "+defaultAppQuota+")")
	cmd.Flags().StringSliceVar(&numbers, "db", nil, "`numbers` of two empty databases, in ascending order (default: the first unused ones from 2)")
	return c.subcommand(cmd, func([]string) error {
		var databases []int
		for _, text := range numbers {
			databases = append(databases, int(number(text)))
		}
		switch {
		case !namespace.Valid(c.name) || strings.HasPrefix(c.name, "-"):
			return usageError("the name must have 1 to 64 characters, which can be a-z, 0-9, _, . and -, and must not begin with -")
		case databases != nil && (len(databases) != 2 || databases[0] < firstAppDatabase || databases[0] >= databases[1]):
			return usageError("--db needs two numbers above 1 in ascending order, such as 2,3")
		case c.app.Name != "" && !c.app.IsApplication():
			return fmt.Errorf("the user %s exists, and is not an application; choose another name", c.name)
		case c.app.Name != "" && databases != nil && !slices.Equal(databases, c.app.Databases):
			return fmt.Errorf("the application %s exists, and has %s", c.name, retention.NameDatabases(c.app.Databases))
		}
		if err := checkQuota(cmp.Or(quota, defaultAppQuota)); err != nil {
			return err
		}
		if err := c.needAllNodes(); err != nil {
			return err
		}
		if c.app.Name == "" {
			if err := c.reserve(databases); err != nil {
				return err
			}
		}
		if err := c.complete(quota); err != nil {
			return fmt.Errorf("%w\nThe application is incomplete. Run the command again to finish it, or run %s", err, c.command("app", "remove", c.name))
		}
		return nil
	})
}

// databaseUses explains why each database is unavailable to the application. idle lists the others with recent
// requests, because they may hold a queue that is empty right now.
func (c *appChange) databaseUses() (uses map[int]string, idle map[int]bool, err error) {
	totals, warnings, err := c.a.databaseTotals()
	if err == nil && len(warnings) > 0 {
		err = errors.New("cannot tell which databases are free. " + warnings[0])
	}
	users, usersErr := c.a.users()
	rules, rulesErr := c.a.evictRules()

	uses, idle = map[int]string{}, map[int]bool{}
	for db, d := range totals { // order: fills maps
		if idle[db] = d.Recent.Requests > 0; d.Keys > 0 {
			uses[db] = "has " + keysText(d.Keys)
		}
	}
	for name := range rules { // order: fills a map
		if db, ok := retention.RuleDatabase(name); ok {
			uses[db] = "has a rule"
		}
	}
	for _, u := range slices.DeleteFunc(users, func(u load.User) bool { return u.Name == c.name }) {
		for _, db := range u.Databases {
			uses[db] = "belongs to the user " + u.Name
		}
	}
	return uses, idle, cmp.Or(err, usersErr, rulesErr)
}

// chooseDatabases returns the first two unused databases.
func chooseDatabases(count int, uses map[int]string, idle map[int]bool) ([]int, error) {
	var free, empty []int
	for db := firstAppDatabase; db < count; db++ {
		if uses[db] != "" {
			continue
		}
		if empty = append(empty, db); !idle[db] {
			free = append(free, db)
		}
	}

	switch {
	case len(free) >= 2:
		return free[:2], nil
	case len(empty) >= 2:
		return nil, fmt.Errorf("the empty databases have had requests in the last minute. If no client uses them any more, add --db %d,%d", empty[0], empty[1])
	}
	return nil, fmt.Errorf("fewer than two of the %d databases are free. Remove an application, or raise the setting databases and restart the nodes", count)
}

// databaseCount returns the number of databases that all nodes have. They differ during the restarts that raise it.
func (c *configNodes) databaseCount() (int, error) {
	count := math.MaxInt
	for _, n := range c.nodes {
		setting, err := n.conn.ask("CONFIG", "GET", "databases")
		if err != nil || len(setting.Elems) != 2 {
			return 0, cmp.Or(err, fmt.Errorf("%s does not report the setting databases", n.name))
		}
		count = min(count, int(number(string(setting.Elems[1].Str))))
	}
	return count, nil
}

// reserve creates a disabled user for the given databases, or for unused ones if that is nil.
func (c *appChange) reserve(databases []int) error {
	count, err := c.all.databaseCount()
	if err != nil {
		return err
	}
	uses, idle, err := c.databaseUses()
	if err == nil && databases == nil {
		databases, err = chooseDatabases(count, uses, idle)
	}
	check := func() error {
		for _, db := range databases {
			if db >= count {
				return fmt.Errorf("database %d does not exist, because the databases are numbered from 0 to %d", db, count-1)
			} else if uses[db] != "" {
				return fmt.Errorf("database %d %s; nothing was changed", db, uses[db])
			}
		}
		return nil
	}
	if err := cmp.Or(err, check()); err != nil {
		return err
	}

	if err := c.setUser(strings.Fields("off " + acl.ApplicationRules(c.name, databases[0], databases[1]))...); err != nil {
		return err
	}
	uses, _, err = c.databaseUses() // another client may have taken them meanwhile
	if err := cmp.Or(err, check()); err != nil {
		_, undoErr := c.a.ask("ACL", "DELUSER", c.name)
		return errors.Join(err, undoErr)
	}
	c.app = load.User{Name: c.name, Namespace: c.name, Databases: databases}
	return nil
}

// complete gives the user whatever it lacks. The password comes last, so no client can write before the rules exist.
func (c *appChange) complete(quota string) error {
	rules, err := c.a.evictRules()
	if err != nil {
		return err
	}
	if cache := retention.DatabaseRule(c.app.CacheDB()); !rules[cache].evictsAll() {
		if _, err := c.a.askFor(scanPatience, evictRule{name: cache, policy: config.EvictPolicy}.command()...); err != nil {
			return err
		}
	}
	quota = cmp.Or(quota, rules[retention.DatabaseRule(c.app.StateDB())].quota, defaultAppQuota)
	if err := c.setQuota(quota); err != nil {
		return err
	}
	if err := c.setKind("CACHE"); err != nil {
		return err
	}
	if err := c.confineSharedUser(); err != nil {
		return err
	}

	state, password := "unchanged", ""
	if len(c.app.Hashes) == 0 && !c.app.Has("nopass") {
		state = "added"
		password, err = c.addPassword(strings.Fields("reset on " + acl.ApplicationRules(c.name, c.app.StateDB(), c.app.CacheDB()))...)
		if err != nil {
			return err
		}
	}
	fmt.Fprintf(c.std.out, "The application %s has database %d for its state, with a quota of %s, and database %d for its cache.\n",
		c.name, c.app.StateDB(), quota, c.app.CacheDB())
	c.finish(state)
	c.writeURLs(password)
	c.warnOfExposure()
	return c.settleUser(c.name)
}

// warnOfExposure reports the settings of the server that undermine an application.
func (c *appChange) warnOfExposure() {
	if retention.Read(c.a.ask).AppendOnly == "no" {
		lost := "jobs and sessions"
		if c.all.status == nil { // a standalone node stores its rules with its keys
			lost = "jobs, sessions and the quota"
		}
		c.warn("the server has appendonly no, so a crash can lose %s. To keep them, run %s", lost, c.command("config", "set", "appendonly", "yes"))
	}
	users, _ := c.a.users() // the application is complete without this check
	for _, u := range users {
		if u.ReachesAllDatabases() && u.Has("on") && u.Has("nopass") {
			c.warn("the user %s needs no password, and can reach the databases of all applications", u.Name)
		}
	}
	totals, _, _ := c.a.databaseTotals()
	for _, p := range c.a.missingQuotas(totals) {
		c.warn("%s. To prevent that, %s", p.What, p.Remedy)
	}
}

// confineSharedUser keeps the user app out of the applications' databases, if it has been created without freedbs.
func (c *appChange) confineSharedUser() error {
	const name = acl.SharedUser
	if u, err := c.a.user(name); err != nil || !u.ReachesAllDatabases() {
		return err
	}
	if _, err := c.a.ask("ACL", "SETUSER", name, "freedbs"); err != nil {
		return err
	}
	fmt.Fprintf(c.std.out, "The user %s now has the rule freedbs, so it cannot reach the databases of applications, or run SCRIPT FLUSH and SCRIPT KILL.\n", name)
	return c.settleUser(name)
}

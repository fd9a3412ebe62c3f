package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

// An application is an ACL user whose namespace is its own name, and who may use exactly two databases. The lower one
// holds its state, and the higher one its cache. Nothing else records it. The user is created first and deleted last, so
// it reserves the databases, and an interrupted command can be repeated.

// userPatience is how long a node may take to apply a change of a user.
const userPatience = 5 * time.Second

func newAppCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "app",
		Short: "Add, list, resize and remove the applications that share a cluster",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newAppAddCommand(), newAppListCommand(), newAppResizeCommand(), newAppPasswordCommand(), newAppRemoveCommand())
	return cmd
}

// aclUser is a line of ACL LIST, without its selectors in parentheses.
type aclUser struct {
	line            string
	name, namespace string
	hashes          []string // of its passwords, oldest first
	databases       []int    // nil unless it has db=
	rules           []string
}

func parseUser(line string) (u aclUser) {
	own, _, _ := strings.Cut(line, " (")
	words := strings.Fields(own)
	if len(words) < 2 {
		return u
	}

	u.line, u.name, u.rules = line, words[1], words[2:]
	for _, word := range u.rules {
		if hash, ok := strings.CutPrefix(word, "#"); ok {
			u.hashes = append(u.hashes, hash)
		} else if name, ok := strings.CutPrefix(word, "namespace="); ok {
			u.namespace = name
		} else if list, ok := strings.CutPrefix(word, "db="); ok {
			u.databases = slices.Sorted(slices.Values(config.EvictDB(list).Numbers()))
		}
	}
	return u
}

func (u aclUser) isApplication() bool { return u.namespace == u.name && len(u.databases) == 2 }
func (u aclUser) stateDB() int        { return u.databases[0] }
func (u aclUser) cacheDB() int        { return u.databases[1] }

func (a *asked) users() (list []aclUser, err error) {
	r, err := a.ask("ACL", "LIST")
	for _, line := range r.Elems {
		list = append(list, parseUser(string(line.Str)))
	}
	return list, err
}

// user returns the zero aclUser if there is none with that name.
func (a *asked) user(name string) (aclUser, error) {
	users, err := a.users()
	if i := slices.IndexFunc(users, func(u aclUser) bool { return u.name == name }); i >= 0 {
		return users[i], nil
	}
	return aclUser{}, err
}

func (a *asked) applications() ([]aclUser, error) {
	users, err := a.users()
	return slices.DeleteFunc(users, func(u aclUser) bool { return !u.isApplication() }), err
}

// databaseTotals describes each database of the whole cluster. The warnings say why it is incomplete.
func (a *asked) databaseTotals() (totals map[int]activity.DatabaseStats, warnings []string, err error) {
	r, err := askKeys(a, []string{"DATABASES"})
	if err != nil {
		return nil, nil, err
	}
	totals = map[int]activity.DatabaseStats{}
	for _, d := range r.Databases {
		totals[d.DB] = d
	}
	return totals, r.Warnings, nil
}

// appChange is one run of a subcommand that changes an application.
type appChange struct {
	change
	name string
	a    *asked
	all  *configNodes
	app  aclUser // zero if it does not exist
}

// appOutcome is the result of an appChange.
type appOutcome struct {
	Name     string `json:"name"`
	StateDB  int    `json:"state_db"`
	CacheDB  int    `json:"cache_db"`
	Password string `json:"password,omitempty"` // only if it is new
	StateURL string `json:"state_url,omitempty"`
	CacheURL string `json:"cache_url,omitempty"`
}

// subcommand completes a subcommand whose first argument is the application's name.
func (c *appChange) subcommand(cmd *cobra.Command, do func(args []string) error) *cobra.Command {
	c.output = addOutput(cmd.Flags(), "text", "json")
	c.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c.name = args[0]
		return c.run(func(*change) error { return c.connect(func() error { return do(args[1:]) }) })(cmd, nil)
	}
	return cmd
}

func (c *appChange) connect(do func() error) (err error) {
	if c.pass, err = c.password(); err != nil { // only once, because the file may be a pipe
		return err
	}
	if c.a, err = c.dial(); err != nil {
		return err
	}
	defer c.a.close()
	if c.all, err = c.a.configNodes(nil); err != nil {
		return err
	}
	defer c.all.close()
	if c.app, err = c.a.user(c.name); err != nil {
		return err
	}
	return do()
}

func (c *appChange) mustExist() error {
	if !c.app.isApplication() {
		return fmt.Errorf("there is no application %q; to list them, run %s", c.name, c.command("app", "list"))
	}
	return nil
}

func (c *appChange) finish(state string) {
	c.outcome.State, c.outcome.App = state, &appOutcome{Name: c.name, StateDB: c.app.stateDB(), CacheDB: c.app.cacheDB()}
}

func (c *appChange) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.outcome.Warnings = append(c.outcome.Warnings, text)
	fmt.Fprintln(c.std.err, "warning:", text)
}

func (c *appChange) setUser(rules ...string) error {
	_, err := c.a.ask(append([]string{"ACL", "SETUSER", c.name}, rules...)...)
	return err
}

func (c *appChange) setKind(kind string) error {
	if c.all.status == nil {
		return nil
	}
	return c.retry(switchPatience, func() error {
		_, err := c.a.askFor(scanPatience, "NODE", "SETKIND", kind, strconv.Itoa(c.app.cacheDB()))
		return err
	})
}

// settleUser waits until each node has the changed user, and updates the files that would otherwise contradict it.
// A cluster stores its users, so only a standalone node needs the user in its file.
func (c *appChange) settleUser() error {
	want, err := c.a.user(c.name)
	if err != nil {
		return err
	}
	for _, n := range c.all.nodes {
		if n.conn == nil {
			continue
		}
		for began := time.Now(); time.Since(began) < userPatience; time.Sleep(20 * time.Millisecond) {
			if got, err := n.conn.user(c.name); err != nil || got.line == want.line {
				break
			}
		}

		outdated := func(o config.Override) bool { return o.User == c.name && !o.Routine }
		if c.all.status != nil && (n.readRestart() != nil || !slices.ContainsFunc(n.restart.Overrides, outdated)) {
			continue
		}
		if err := n.saveUsers(); err != nil && c.all.status == nil {
			c.warn("a restart will undo the change of the user %s, because the node cannot save its users: %v", c.name, err)
		} else if err != nil {
			c.warn("the file of %s has an outdated line for the user %s, which the cluster overrides: %v", n.name, c.name, err)
		}
	}
	return nil
}

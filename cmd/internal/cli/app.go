package cli

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

// An application is an ACL user that passes load.User.IsApplication. Nothing else records it. The user is created first
// and deleted last, so it reserves the databases, and an interrupted command can be repeated.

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

func (a *asked) users() (list []load.User, err error) {
	r, err := a.ask("ACL", "LIST")
	for _, line := range r.Elems {
		list = append(list, load.ParseUser(string(line.Str)))
	}
	return list, err
}

// user returns the zero value if there is none with that name.
func (a *asked) user(name string) (load.User, error) {
	users, err := a.users()
	if i := slices.IndexFunc(users, func(u load.User) bool { return u.Name == name }); i >= 0 {
		return users[i], nil
	}
	return load.User{}, err
}

func (a *asked) applications() ([]load.User, error) {
	users, err := a.users()
	return slices.DeleteFunc(users, func(u load.User) bool { return !u.IsApplication() }), err
}

// databaseTotals describes each database of the whole cluster. The warnings say why it is incomplete.
func (a *asked) databaseTotals() (totals map[int]activity.DatabaseStats, warnings []string, err error) {
	r, err := askKeys(a, []string{"DATABASES"})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the statistics of the databases, which need an operator and upgraded nodes: %w", err)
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
	app  load.User // zero if it does not exist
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
	if !c.app.IsApplication() {
		return fmt.Errorf("there is no application %q; to list them, run %s", c.name, c.command("app", "list"))
	}
	return nil
}

// needAllNodes refuses a change that would stop halfway, because a database changes its kind only if all nodes take part.
func (c *appChange) needAllNodes() error {
	for _, n := range c.all.nodes {
		if n.conn == nil {
			return fmt.Errorf("%s is unreachable, and all nodes must be running; nothing was changed", n.name)
		}
	}
	return nil
}

func (c *appChange) finish(state string) {
	c.outcome.State, c.outcome.App = state, &appOutcome{Name: c.name, StateDB: c.app.StateDB(), CacheDB: c.app.CacheDB()}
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
		_, err := c.a.askFor(scanPatience, "NODE", "SETKIND", kind, strconv.Itoa(c.app.CacheDB()))
		return err
	})
}

// settleUser waits until each node has the changed user, and updates the files that would otherwise contradict it.
// A cluster stores its users, so only a standalone node needs the user in its file.
func (c *appChange) settleUser(name string) error {
	want, err := c.a.user(name)
	if err != nil {
		return err
	}
	for _, n := range c.all.nodes {
		if n.conn == nil {
			continue
		}
		for began := time.Now(); time.Since(began) < userPatience; time.Sleep(20 * time.Millisecond) {
			if got, err := n.conn.user(name); err != nil || got.Line == want.Line {
				break
			}
		}

		outdated := func(o config.Override) bool { return o.User == name && !o.Routine }
		if c.all.status != nil && (n.readRestart() != nil || !slices.ContainsFunc(n.restart.Overrides, outdated)) {
			continue
		}
		if err := load.SaveUsers(n.conn.ask); err != nil && c.all.status == nil {
			c.warn("a restart will undo the change of the user %s, because the node cannot save its users: %v", name, err)
		} else if err != nil {
			c.warn("the file of %s has an outdated line for the user %s, which the cluster overrides: %v", n.name, name, err)
		}
	}
	return nil
}

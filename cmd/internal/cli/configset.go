package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

func newConfigSetCommand() *cobra.Command {
	var c configSet
	cmd := &cobra.Command{
		Use:   "set SETTING VALUE [SETTING VALUE ...]",
		Short: "Change settings on all nodes, and save them",
		Long: `Validate the values on all nodes, apply them, and save them in each node's configuration file.
If a flag, an environment variable or a read-only file would undo the change at a restart, the
output says what to edit, and the exit code is still 0. The command asks for confirmation
before a change that may evict keys.

A setting that needs a restart, such as appendonly in a cluster, is only saved, and the output
lists the nodes to restart. The change is rolled back if a node fails to apply it, or if it
prevents you from opening a new connection.

Nothing changes if a node finds a value invalid or is unreachable.
Quote a value that contains spaces. Put -- before the settings if a value starts with a dash.`,
		Example: `  cached config set maxmemory 2gb
  cached config set maxmemory 4gb --node n3
  cached config set --dry-run -- slowlog-log-slower-than -1`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || len(args)%2 != 0 {
				return errors.New("each setting needs exactly one value; quote a value that contains spaces")
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&c.only, "node", nil, "change only these `nodes` (id or host:port, separated by commas)")
	f.BoolVar(&c.partial, "partial", false, "skip nodes that are unreachable")
	f.BoolVar(&c.dryRun, "dry-run", false, "validate and show the change, but do not apply it")
	f.BoolVar(&c.allowLockout, "allow-lockout", false, "keep the change even if you can no longer connect with the same options")
	f.BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c.pairs = args
		return c.run(func(*change) error { return c.set() })(cmd, nil)
	}
	return cmd
}

// configSet is one run of cached config set.
type configSet struct {
	change
	pairs, only     []string
	partial, dryRun bool
	allowLockout    bool

	plans    []*nodePlan
	rollback []func() error // undoes the steps so far, if called in reverse order
}

// nodePlan is the change on one node, and its result.
type nodePlan struct {
	Node string `json:"node"`
	config.Preview
	Eviction string   `json:"eviction,omitempty"`
	Saved    bool     `json:"saved"` // the values survive a restart
	Fixes    []string `json:"fixes,omitempty"`

	NeedsRestart bool `json:"needs_restart,omitempty"`

	node *configNode
}

func (c *configSet) set() error {
	password, err := c.password() // only once, because the file may be a pipe
	if err != nil {
		return err
	}
	t := c.target
	t.pass = password
	a, err := t.dial()
	if err != nil {
		return err
	}
	defer a.close()
	all, err := a.configNodes(c.only)
	if err != nil {
		return err
	}
	defer all.close()
	if err := c.validate(all); err != nil {
		return fmt.Errorf("no changes were made:\n%w", err)
	}
	c.outcome.State, c.outcome.Nodes = "unchanged", c.plans
	if err := c.writePlans(); err != nil || c.dryRun {
		return err
	}
	if slices.ContainsFunc(c.plans, func(p *nodePlan) bool { return p.Eviction != "" }) {
		if err := c.confirm("evict"); err != nil {
			return fmt.Errorf("%w; to skip the confirmation, add --yes", err)
		}
	}
	if err := c.apply(); err != nil {
		return err
	}
	c.outcome.State = "applied"
	fmt.Fprintln(c.std.out)
	for _, p := range c.plans {
		fmt.Fprintf(c.std.out, "%s: %s\n", p.Node, activity.Text(p.save()))
		for _, fix := range p.Fixes {
			fmt.Fprintf(c.std.out, "  fix: %s\n", activity.Text(fix))
		}
	}
	c.writeRestarts(all.status != nil)
	return nil
}

// validate has every node check the values, and fills in the plans.
func (c *configSet) validate(all *configNodes) error {
	var invalid, unavailable []error
	for _, n := range all.nodes {
		if n.err != nil {
			unavailable = append(unavailable, fmt.Errorf("  %s: %w", n.name, n.err))
			c.outcome.Skipped = append(c.outcome.Skipped, n.name)
			continue
		}
		p := &nodePlan{Node: n.name, node: n}
		var err error
		if p.Preview, err = n.preview(c.pairs); err != nil {
			invalid = append(invalid, fmt.Errorf("  %s: %w", n.name, err))
		}
		if restartLosesKeys(p.Steps, all.status) {
			p.Warnings = append(p.Warnings, "the restart may lose this node's keys, because they have no other replica. Take a backup first, and restore it afterwards")
		}
		p.Eviction = evictionRisk(p.Steps, n.vitals, all.status)
		c.plans = append(c.plans, p)
	}
	switch {
	case len(invalid) > 0 || len(c.plans) == 0:
		return cmp.Or(errors.Join(slices.Concat(invalid, unavailable)...), errors.New("  the cluster has no members"))
	case len(unavailable) > 0 && !c.partial:
		return fmt.Errorf("%w\nTo change only the other nodes, add --partial", errors.Join(unavailable...))
	case len(unavailable) > 0:
		fmt.Fprintf(c.std.out, "These nodes are skipped, and keep their per-node settings:\n%v\n\n", errors.Join(unavailable...))
	}
	for _, step := range c.plans[0].Steps {
		if step.Shared && len(c.only) > 0 {
			return fmt.Errorf("  all nodes share %s: omit --node", step.Name)
		}
	}
	return nil
}

func (c *configSet) writePlans() error {
	t := table(c.std.out)
	fmt.Fprintln(t, "NODE\tSETTING\tOLD\tNEW")
	for _, p := range c.plans {
		for _, s := range p.Steps {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", p.Node, s.Name, orDash(s.Old), orDash(s.New))
		}
	}
	for _, p := range c.plans {
		for _, warning := range append([]string{p.Eviction}, p.Warnings...) {
			if warning != "" {
				fmt.Fprintf(t, "warning: %s: %s\n", p.Node, activity.Text(warning))
			}
		}
	}
	return t.Flush()
}

// writeRestarts names the nodes that must restart for the change to take effect.
func (c *configSet) writeRestarts(clustered bool) {
	var names []string
	for _, p := range c.plans {
		if p.NeedsRestart {
			names = append(names, p.Node)
		}
	}
	if len(names) == 0 {
		return
	}
	c.outcome.State = "restart required"
	fmt.Fprintf(c.std.out, "\nTo finish the change, restart %s.\n", strings.Join(names, ", "))
	if clustered {
		fmt.Fprintln(c.std.out, "Restart one node at a time, and wait until it is ready before you stop the next.")
	}
}

// restartLosesKeys reports whether the restart that the steps require would discard the only replica of some keys.
func restartLosesKeys(steps []config.Step, s *cluster.Status) bool {
	return s != nil && min(s.Copies, len(s.Nodes)) == 1 &&
		slices.ContainsFunc(steps, func(step config.Step) bool { return step.Name == "appendonly" && step.Differs })
}

// save writes the settings to the node's file, checks whether a restart would keep them, and returns a summary.
func (p *nodePlan) save() string {
	n := p.node
	command := []string{"NODE", "CONFIG", "SAVE"}
	for _, s := range p.Steps {
		command = append(command, s.Name)
	}
	var saveErr error
	if n.restart.File != "" {
		_, saveErr = n.conn.ask(command...)
	}
	if err := n.readRestart(); err != nil {
		p.Fixes = []string{"repeat the command"}
		return fmt.Sprintf("applied, but possibly not saved: %v", err)
	}
	if n.restart.Invalid != "" {
		p.Fixes = []string{"correct " + n.restart.Invalid + ", then repeat the command"}
		return "applied, but a restart would fail because the configuration is invalid"
	}
	for _, d := range n.restart.Changes {
		if i := slices.IndexFunc(p.Steps, func(s config.Step) bool { return s.Name == d.Name && !s.Restart }); i >= 0 {
			p.Fixes = append(p.Fixes, cmp.Or(n.overrideFix(d), fileFix(n.restart.File, p.Steps[i].Line, d, saveErr)))
		}
	}
	switch p.Saved = len(p.Fixes) == 0; {
	case !p.Saved:
		return "applied, but a restart would undo the change"
	case p.NeedsRestart:
		return "saved in " + n.restart.File + "; restart required"
	case n.restart.File != "" && saveErr == nil:
		return "applied, and saved in " + n.restart.File
	}
	return "applied; a restart keeps the change"
}

func fileFix(file, lines string, d config.Drift, saveErr error) string {
	if d.From != "default" {
		file = d.From
	}
	fix := fmt.Sprintf("write `%s` in %s", strings.ReplaceAll(lines, "\n", "` and `"), file)
	if saveErr != nil {
		fix += fmt.Sprintf(" (%s)", strings.TrimSpace(strings.TrimPrefix(saveErr.Error(), "ERR")))
	}
	return fix
}

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster/remedy"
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

Nothing changes if a node finds a value invalid, is unreachable, or runs release 0.4.0 or older.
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
	f.BoolVar(&c.partial, "partial", false, "skip nodes that are unreachable or run an older release")
	f.BoolVar(&c.dryRun, "dry-run", false, "validate and show the change, but do not apply it")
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

	plans []*nodePlan
	own   []string // the pairs that the cluster does not share
}

// nodePlan is the change on one node, and its result.
type nodePlan struct {
	Node string `json:"node"`
	config.Preview
	Eviction string   `json:"eviction,omitempty"`
	Saved    bool     `json:"saved"` // the values survive a restart
	Fixes    []string `json:"fixes,omitempty"`

	node *configNode
}

func (c *configSet) set() error {
	a, err := c.dial()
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
		fmt.Fprintf(c.std.out, "%s: %s\n", p.Node, p.save())
		for _, fix := range p.Fixes {
			fmt.Fprintf(c.std.out, "  fix: %s\n", fix)
		}
	}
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
		if err := n.conn.view(&p.Preview, append([]string{"NODE", "CONFIG", "CHECK"}, c.pairs...)...); err != nil {
			invalid = append(invalid, fmt.Errorf("  %s: %w", n.name, err))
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
	for i, step := range c.plans[0].Steps {
		switch pair := c.pairs[2*i : 2*i+2]; {
		case !step.Shared:
			c.own = append(c.own, pair...)
		case len(c.only) > 0:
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
				fmt.Fprintf(t, "warning: %s: %s\n", p.Node, warning)
			}
		}
	}
	return t.Flush()
}

// apply raises memory limits before it changes shared settings, and lowers them afterwards. No key is
// therefore evicted under a combination of limit and policy that the user did not ask for.
func (c *configSet) apply() error {
	var raising, lowering []*nodePlan
	for _, p := range c.plans {
		if v := p.node.vitals; config.LowerLimit(limitAfter(p.Steps, v), v.MemoryMax) {
			lowering = append(lowering, p)
		} else {
			raising = append(raising, p)
		}
	}
	var changed []string
	for i, p := range slices.Concat(raising, lowering) {
		pairs := c.own
		if i == max(len(raising)-1, 0) { // this node orders its own limit and the shared settings
			pairs = c.pairs
		}
		if len(pairs) == 0 {
			continue
		}
		switch _, err := p.node.conn.ask(append([]string{"CONFIG", "SET"}, pairs...)...); {
		case err != nil && len(changed) > 0:
			return remedy.Errorf("%s: %w\nThe change took effect on %s, but was not saved. Fix the cause and repeat the command. To see the current values, run %s",
				p.Node, err, strings.Join(changed, ", "), remedy.Cached("config", "diff"))
		case err != nil:
			return fmt.Errorf("%s: %w", p.Node, err)
		}
		changed = append(changed, p.Node)
	}
	return nil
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
		if i := slices.IndexFunc(p.Steps, func(s config.Step) bool { return s.Name == d.Name }); i >= 0 {
			p.Fixes = append(p.Fixes, cmp.Or(n.overrideFix(d), fileFix(n.restart.File, p.Steps[i].Line, d, saveErr)))
		}
	}
	switch p.Saved = len(p.Fixes) == 0; {
	case !p.Saved:
		return "applied, but a restart would undo the change"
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

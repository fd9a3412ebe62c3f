package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

func newConfigDiffCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "diff",
		Short: "Show settings that differ between nodes, or that a restart would change",
		Long: `Compare the settings of all nodes with each other, and with the values that each node would load
from its file, environment and flags at a restart. Secrets are masked, so the comparison between
nodes shows only whether they are set. Also list the configured settings and ACL users that are
overridden, for example by the cluster metadata.

The exit code is 0 if nothing differs, 4 if something does, and 1 if a node could not be checked.`,
		Args: cobra.NoArgs,
	}
	withIdentity := cmd.Flags().Bool("all", false, "also compare names, addresses and paths between nodes")
	output := addOutput(cmd.Flags(), "table", "json")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		a, err := t.dial()
		if err != nil {
			return err
		}
		defer a.close()
		all, err := a.configNodes(nil)
		if err != nil {
			return err
		}
		defer all.close()
		d := all.diff(*withIdentity)
		return cmp.Or(output.print(cmd.OutOrStdout(), d), d.exit())
	}
	return cmd
}

// identitySetting matches the settings that are expected to differ between nodes.
var identitySetting = regexp.MustCompile(`(^|-)(port|bind|dir)$|file$|filename$|announce|^advertise|^(node-id|zone|join|include|unixsocket|cluster-enabled|bootstrap-expect|partitions)$`)

// seedsRules reports whether a setting only creates the first eviction rules. The cluster stores the rules, and
// the defaults that depend on the setting are compared under their own names.
func seedsRules(name string) bool { return name == "evict" || name == "evict-db" }

type configDiff struct {
	Between   map[string]map[string]string `json:"between_nodes"` // values by setting and node
	Restart   []restartFinding             `json:"restart"`
	Unchecked map[string]string            `json:"unchecked"` // reasons by node

	Overridden []overrideFinding `json:"overridden"`
}

// overrideFinding is a configured setting or user that is not in effect.
type overrideFinding struct {
	Node string `json:"node"`
	config.Override
	What   string `json:"what"`
	Remedy string `json:"remedy"`
}

func (n *configNode) overrideFindings(command func(...string) string) (list []overrideFinding) {
	for _, o := range n.restart.Overrides {
		list = append(list, overrideFinding{n.name, o, n.name + ": " + o.Problem(), o.Fix(command)})
	}
	return list
}

// restartFinding is a setting that a restart would change, or an error that would prevent the restart.
type restartFinding struct {
	Node          string `json:"node"`
	*config.Drift        // nil for an error
	What          string `json:"what"`
	Remedy        string `json:"remedy"`
}

func (c *configNodes) diff(withIdentity bool) *configDiff {
	d := &configDiff{map[string]map[string]string{}, []restartFinding{}, map[string]string{}, []overrideFinding{}}
	for _, n := range c.nodes {
		settings, err := n.settings()
		n.err = cmp.Or(err, n.err)
		if n.err != nil {
			d.Unchecked[n.name] = n.err.Error()
		}
		d.Restart = append(d.Restart, n.restartFindings()...)
		d.Overridden = append(d.Overridden, n.overrideFindings(c.entry.target.command)...)
		for _, o := range settings {
			if d.Between[o.Name] == nil {
				d.Between[o.Name] = map[string]string{}
			}
			d.Between[o.Name][n.name] = o.Value
		}
	}
	maps.DeleteFunc(d.Between, func(name string, values map[string]string) bool {
		return len(slices.Compact(slices.Sorted(maps.Values(values)))) == 1 || seedsRules(name) || !withIdentity && identitySetting.MatchString(name)
	})
	return d
}

func (n *configNode) restartFindings() (list []restartFinding) {
	if where := n.restart.Invalid; where != "" {
		return []restartFinding{{n.name, nil, "a restart of " + n.name + " would fail because its configuration is invalid",
			"correct " + where + "; cached check-config on the node's machine explains the errors"}}
	}
	for _, d := range n.restart.Changes {
		if seedsRules(d.Name) {
			continue
		}
		what := fmt.Sprintf("a restart of %s would change %s from %s to %s (%s)", n.name, d.Name, cmp.Or(d.Value, `""`), cmp.Or(d.Next, `""`), d.From)
		if d.Staged {
			list = append(list, restartFinding{n.name, &d, what, "to finish the change, restart the node; in a cluster, restart one node at a time"})
			continue
		}
		if d.Name == "appendonly" || d.Name == "dir" {
			what += ", so the node may not load its current data"
		}
		file := d.From
		if file == "default" {
			file = n.restart.File
		}
		list = append(list, restartFinding{n.name, &d, what, "to keep the current value, " + cmp.Or(n.overrideFix(d), "set it in "+file)})
	}
	return list
}

func (d *configDiff) exit() error {
	switch {
	case len(d.Unchecked) > 0:
		return exitStatus(exitFailed)
	case len(d.Between)+len(d.Restart) > 0, slices.ContainsFunc(d.Overridden, func(f overrideFinding) bool { return !f.Routine }):
		return exitStatus(exitDegraded)
	}
	return nil
}

func (d *configDiff) writeTable(w io.Writer, _ style) error {
	t := table(w)
	if d.exit() == nil {
		fmt.Fprintln(t, "No setting differs between nodes, and a restart would change none.")
	}
	if len(d.Between) > 0 {
		fmt.Fprintln(t, "SETTING\tNODE\tVALUE")
	}
	for _, name := range slices.Sorted(maps.Keys(d.Between)) {
		for _, node := range slices.Sorted(maps.Keys(d.Between[name])) {
			fmt.Fprintf(t, "%s\t%s\t%s\n", name, node, orDash(d.Between[name][node]))
		}
	}
	for _, f := range d.Restart {
		fmt.Fprintf(t, "warning: %s\n  fix: %s\n", activity.Text(f.What), activity.Text(f.Remedy))
	}
	for _, f := range d.Overridden {
		level := "warning"
		if f.Routine {
			level = "note"
		}
		fmt.Fprintf(t, "%s: %s\n  fix: %s\n", level, activity.Text(f.What), activity.Text(f.Remedy))
	}
	for _, node := range slices.Sorted(maps.Keys(d.Unchecked)) {
		fmt.Fprintf(t, "not checked: %s: %s\n", node, activity.Text(d.Unchecked[node]))
	}
	return t.Flush()
}

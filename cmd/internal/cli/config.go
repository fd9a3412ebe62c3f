package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

func newConfigCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Inspect, compare and change settings",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newConfigShowCommand(), newConfigSetCommand(), newConfigDiffCommand(), newConfigSaveUsersCommand())
	return cmd
}

func newConfigShowCommand() *cobra.Command {
	var t target
	var all bool
	cmd := &cobra.Command{
		Use:   "show [SETTING ...] [-- FILE --SETTING VALUE ...]",
		Short: "Show the value and source of each setting",
		Long: `Show the non-default settings of a running node, with the source of each value. A source is a
line in a file, an environment variable, a flag, CONFIG SET, or the cluster. When CONFIG SET
changes a setting for all nodes, its source is the cluster. Secrets are masked.

SETTING is a setting name or a prefix of one. To inspect a configuration without a running
node, pass the arguments of cached serve after --.`,
		Example: `  cached config show
  cached config show maxmemory tls
  cached config show --all --output json
  cached config show -- /etc/cached/cached.conf --port 7000`,
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if cmd.ArgsLenAtDash() >= 0 {
			return completeSettings(cmd, args, word)
		}
		names, _ := completeSettings(cmd, nil, "--"+word)
		for i := range names {
			names[i] = strings.TrimPrefix(names[i], "--")
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	f := cmd.Flags()
	f.BoolVar(&all, "all", false, "include settings that have their default value")
	output := addOutput(f, "table", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var list origins
		names := args
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			names = args[:dash]
			list, err = originsOf(args[dash:], cmd.InOrStdin())
		} else {
			list, err = t.origins()
		}
		if err != nil {
			return err
		}
		return output.print(cmd.OutOrStdout(), list.only(names, all))
	}
	return cmd
}

type origins []config.Origin

// originsOf reads a command line of serve.
func originsOf(args []string, stdin io.Reader) (origins, error) {
	c := config.New()
	if err := c.Load(args, os.Environ(), stdin); err != nil {
		return nil, err //nolint:wrapcheck // each fault says where it is
	}
	return c.Origins(), nil
}

// origins asks a running node.
func (t *target) origins() (list origins, err error) {
	a, err := t.dial()
	if err != nil {
		return nil, err
	}
	defer a.close()
	return list, a.view(&list, "NODE", "CONFIG")
}

// only are the settings whose names begin with one of some, or all that were changed.
func (l origins) only(names []string, all bool) origins {
	chosen := origins{}
	for _, o := range l {
		wanted := len(names) == 0 && (all || o.Changed() || o.From != "default")
		for _, name := range names {
			wanted = wanted || strings.HasPrefix(o.Name, strings.ToLower(name))
		}
		if wanted {
			chosen = append(chosen, o)
		}
	}
	return chosen
}

func (l origins) writeTable(w io.Writer, _ style) error {
	t := table(w)
	fmt.Fprintln(t, "SETTING\tVALUE\tFROM\tDEFAULT")
	for _, o := range l {
		standard := ""
		if o.Changed() {
			standard = orDash(o.Default)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", o.Name, orDash(o.Value), activity.Text(o.From), standard)
	}
	return t.Flush()
}

package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/cachedserver/cached/server/config"
)

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [SUBCOMMAND | all]",
		Short: "Show help for a subcommand, or list the main settings (\"help all\" lists them all)",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			all := len(args) > 0 && strings.TrimPrefix(args[0], "--") == "all"
			if len(args) == 0 || all {
				writeOverview(cmd.OutOrStdout(), cmd.Root(), all)
				return nil
			}
			for _, c := range cmd.Root().Commands() {
				if c.Name() == args[0] {
					return c.Help()
				}
			}
			return usageError(fmt.Sprintf("unknown subcommand %q", args[0]))
		},
	}
}

// writeOverview lists the subcommands and the server's settings.
func writeOverview(w io.Writer, root *cobra.Command, all bool) {
	fmt.Fprint(w, "cached is a distributed in-memory cache that speaks the Redis protocol.\n\n")
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			fmt.Fprintf(w, "  cached %-14s %s\n", c.Name(), c.Short)
		}
	}
	fmt.Fprint(w, "\nRun cached SUBCOMMAND --help for details. Without a subcommand, cached runs the server.\n")
	fmt.Fprint(w, config.Usage(width(w), all))
}

// tools are the subcommands that do something, in the place of those that only hold others.
func tools(root *cobra.Command) (list []*cobra.Command) {
	for _, c := range root.Commands() {
		switch {
		case c.HasSubCommands():
			list = append(list, tools(c)...)
		case c.IsAvailableCommand():
			list = append(list, c)
		}
	}
	return list
}

// writeHelp is what --help shows.
func writeHelp(cmd *cobra.Command, _ []string) {
	if !cmd.HasParent() {
		writeOverview(cmd.OutOrStdout(), cmd, false)
		return
	}
	writeUsage(cmd.OutOrStdout(), cmd)
}

func writeUsage(w io.Writer, cmd *cobra.Command) {
	fmt.Fprintf(w, "usage: %s\n", cmd.UseLine())
	fmt.Fprintf(w, "\n%s\n", explanation(cmd))
	for _, c := range cmd.Commands() {
		fmt.Fprintf(w, "\n  %-20s %s", c.CommandPath(), c.Short)
	}
	if cmd.HasSubCommands() {
		fmt.Fprintln(w)
	}
	if cmd.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n%s\n", strings.Trim(cmd.Example, "\n"))
	}
	own, connection := pflag.NewFlagSet("", 0), pflag.NewFlagSet("", 0)
	own.SortFlags, connection.SortFlags = false, false
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Annotations[ofConnection] != nil {
			connection.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	})
	if own.HasAvailableFlags() {
		fmt.Fprintf(w, "\nFlags:\n%s", own.FlagUsagesWrapped(width(w)))
	}
	if connection.HasAvailableFlags() {
		fmt.Fprintf(w, "\nConnection:\n%s\nIf no flag, URL or profile gives a password, the subcommand reads the variable CACHED_PASSWORD.\nIf that is empty, it reads REDISCLI_AUTH, the variable that redis-cli uses.\n", connection.FlagUsagesWrapped(width(w)))
	}
}

// explanation is the long text of a subcommand, or a sentence of the short one.
func explanation(cmd *cobra.Command) string {
	if cmd.Long != "" {
		return strings.TrimSpace(cmd.Long)
	}
	return cmd.Short + "."
}

// width is the number of columns of a terminal, or what reads well elsewhere.
func width(out io.Writer) int {
	const readable = 100
	if f, ok := out.(*os.File); ok {
		if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 0 {
			return min(w, readable)
		}
	}
	return readable
}

package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

func newPrepareStopCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "prepare-stop",
		Short: "Prepare the cluster for stopping all of its nodes",
		Long: `Announce that you are about to stop all nodes. Each node then exits on SIGTERM without
transferring leadership or waiting for quorum. The announcement applies to each node until it restarts.
The command itself stops no node. It warns if the nodes differ in persistence.`,
		Args: cobra.NoArgs,
		RunE: c.run((*change).prepareStop),
	}
	f := cmd.Flags()
	f.BoolVar(&c.undo, "undo", false, "cancel the announcement")
	c.output = addOutput(f, "text", "json")
	c.addFlags(f)
	return cmd
}

func (c *change) prepareStop() error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	words, state := []string{"NODE", "PREPARESTOP"}, "prepared"
	text := "Stop all nodes now, in any order. The keys survive only if the nodes use appendonly yes or save."
	if c.undo {
		words, state = append(words, "UNDO"), "canceled"
		text = "Canceled. Nodes will again transfer leadership and wait for quorum before they exit."
	}
	if _, err := a.ask(words...); err != nil {
		if isStandalone(err) {
			return fmt.Errorf("%s is a standalone node and needs no preparation. Stop it with SIGTERM or SHUTDOWN", a.addr)
		}
		return err
	}
	c.outcome.State = state
	if !c.undo {
		c.outcome.Warnings = a.fullStopWarnings()
	}
	for _, warning := range c.outcome.Warnings {
		fmt.Fprintf(c.std.out, "warning: %s\n", warning)
		text = "If you accept this risk, stop all nodes now, in any order."
	}
	fmt.Fprintln(c.std.out, text)
	return nil
}

// fullStopWarnings returns the reasons why stopping all nodes may lose keys unexpectedly.
func (a *asked) fullStopWarnings() (warnings []string) {
	s, err := a.status()
	if err != nil {
		return []string{fmt.Sprintf("cannot check the persistence of the nodes: %v", err)}
	}
	if mixed := s.MixedPersistence(); mixed != "" {
		warnings = append(warnings, mixed+". To keep them, first run "+a.target.command("prepare-stop", "--undo")+"\nNext, "+persistenceRemedy(a.target.command))
	}
	if names := unreachableNodes(s); len(names) > 0 {
		warnings = append(warnings, "cannot check the persistence of these unreachable nodes: "+strings.Join(names, ", "))
	}
	return warnings
}

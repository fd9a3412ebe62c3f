package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/load"
)

func newConfigSaveUsersCommand() *cobra.Command {
	var c change
	cmd := &cobra.Command{
		Use:   "save-users",
		Short: "Write the ACL users in effect to each node's file",
		Long: `Replace the users in each node's configuration file, or in its aclfile, with the users in effect.
Run it after ACL SETUSER or ACL DELUSER, so that no file keeps a revoked password.

The exit code is 1 if a node could not save its users. The other nodes still save theirs.`,
		Args: cobra.NoArgs,
		RunE: c.run((*change).saveUsers),
	}
	c.output = addOutput(cmd.Flags(), "text", "json")
	c.addFlags(cmd.Flags())
	return cmd
}

func (c *change) saveUsers() error {
	a, err := c.dial()
	if err != nil {
		return err
	}
	defer a.close()
	all, err := a.configNodes(nil)
	if err != nil {
		return err
	}
	defer all.close()
	var failures []error
	for _, n := range all.nodes {
		if err := load.SaveUsers(n.conn.ask); err != nil {
			failures = append(failures, fmt.Errorf("%s did not save its users: %w", n.name, err))
		} else {
			fmt.Fprintf(c.std.out, "%s: saved\n", n.name)
		}
	}
	c.outcome.State = "saved"
	return errors.Join(failures...)
}

package cli

import (
	"fmt"
	"io"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"

	"github.com/spf13/cobra"
)

func newSecretCommand() *cobra.Command {
	var t target
	var fresh, rotate bool
	var output *choice
	cmd := &cobra.Command{
		Use:   "secret --new | --rotate",
		Short: "Generate or rotate the cluster secret",
		Long:  "Generate or rotate the secret that cluster nodes use to authenticate each other. See\ndocs/operate/security.md.",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case fresh == rotate:
				return usageError("specify either --new or --rotate")
			case fresh:
				return output.print(cmd.OutOrStdout(), newSecret{secret.New().Text()})
			}
			outliveReader()
			if err := rotateSecret(&t); err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), outcome{State: "rotating", text: "secret rotation started; run " + t.command("status") + " to see which nodes have not received the new secret yet"})
		},
	}
	f := cmd.Flags()
	f.BoolVar(&fresh, "new", false, "print a new secret to use as cluster-secret on all nodes")
	f.BoolVar(&rotate, "rotate", false, "rotate the cluster's automatically generated secret")
	output = addOutput(f, "text", "json")
	t.addFlags(f)
	return cmd
}

type newSecret struct {
	Secret string `json:"secret"`
}

// writeTable writes nothing else, for the use in scripts.
func (s newSecret) writeTable(w io.Writer, _ style) error {
	_, err := fmt.Fprintln(w, s.Secret)
	return err
}

func rotateSecret(t *target) error {
	node, err := t.dial()
	if err != nil {
		return err
	}
	_, err = node.ask("NODE", "ROTATESECRET")
	return errtext.Join(err, node.conn.Close())
}
